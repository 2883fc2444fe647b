package pd

import (
	"time"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/version"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// Events holds the topics on which PD members publish. The topics of the embedded Bus describe PD's
// Raft group as if it were a region with one store per member.
type Events struct {
	event.Bus
	// RegionHeartbeat is published when the PD leader receives a region heartbeat.
	RegionHeartbeat event.Topic[event.RegionReported]
	// TookOver is published when a member becomes the leader, with its view of the cluster.
	// Unfinished operators of the previous leader are dropped.
	TookOver event.Topic[TookOver]
	// SettingsChanged is published when the leader stores the settings of the cluster, or starts to
	// use other ones.
	SettingsChanged event.Topic[SettingsChanged]
	// StoreChanged is published when the leader changes the state of a store.
	StoreChanged event.Topic[StoreChanged]
	// StoreHeartbeat is published when the leader accepts a store heartbeat.
	StoreHeartbeat event.Topic[StoreHeartbeat]
	// LivenessReset is published when a store registers for the first time, and when a member
	// restarts the heartbeat timeouts of all stores.
	LivenessReset event.Topic[LivenessReset]
	// Paused is published when a member notices that it did not run for a while.
	Paused event.Topic[Paused]
	// RegionHandled is published when the leader has accepted or rejected the state of a region.
	RegionHandled event.Topic[RegionHandled]
	// Dispatched is published when the leader has chosen the response to a region heartbeat.
	Dispatched event.Topic[Dispatched]
	// Scheduled is published on each tick, when the leader has started all operators that it can.
	Scheduled event.Topic[Scheduled]
	// OperatorStarted is published when the leader accepts an operator.
	OperatorStarted event.Topic[OperatorStarted]
	// OperatorEnded is published with an operator's outcome, but not for the operators that a
	// deposed leader drops.
	OperatorEnded event.Topic[OperatorEnded]
	// OperatorRequested is published when the leader has handled a request about an operator.
	OperatorRequested event.Topic[OperatorRequested]
}

// Source identifies the member that publishes an event, and its state.
type Source struct {
	Member world.NodeID
	// Now is the time on the member's clock.
	Now world.Time
	// Cluster is the member's view. It must not be modified, and is valid only during the callback.
	Cluster *core.Cluster
}

// TookOver reports a new leader.
type TookOver struct {
	Source
	// Config is the leader's configuration, with the settings of the cluster that it has loaded.
	Config Config
	// Version is the cluster version, or 0 during a rebuild.
	Version version.Version
	// Pauses holds the durations of the stored pauses, by scheduler. It must not be modified.
	Pauses map[string]time.Duration
}

// SettingsChanged reports the settings of the cluster that a leader uses from now on.
type SettingsChanged struct {
	Source
	Settings Settings
	// Version is the cluster version.
	Version version.Version
	// Request is the request that has caused the change, or nil.
	Request *ordealpb.PolicyRequest
}

// StoreChanged reports the new administrative state of a store.
type StoreChanged struct {
	Source
	Store core.StoreInfo
	// Failed is true if a running recovery names the store as failed.
	Failed bool
}

// StoreHeartbeat reports the content of a store heartbeat.
type StoreHeartbeat struct {
	Source
	Stats *pdpb.StoreStats
}

// LivenessReset reports that the silence of a store counts from now on.
type LivenessReset struct {
	Source
	// Store is the store that has registered, or 0 for all stores.
	Store uint64
}

// Paused reports a time that does not count toward the heartbeat timeouts of stores.
type Paused struct {
	Source
	Duration time.Duration
}

// RegionHandled reports the outcome of a region heartbeat. The first region of a cluster is
// reported as a heartbeat without a leader.
type RegionHandled struct {
	Source
	Heartbeat *pdpb.RegionHeartbeatRequest
	// Progress holds the reports that accompanied the heartbeat.
	Progress []*ordealpb.PeerProgress
	// Err is the reason for a rejection, or nil.
	Err error
}

// Dispatched reports the response to an accepted region heartbeat.
type Dispatched struct {
	Source
	Region uint64
	// Stores holds the states of the stores on which the response is based.
	Stores []core.StoreInfo
	// Command is the command for the region's leader, or nil.
	Command *pdpb.RegionHeartbeatResponse
}

// Scheduled reports that the leader has no further operator to start.
type Scheduled struct {
	Source
	// Stores holds the states of the stores on which the decisions were based.
	Stores []core.StoreInfo
}

// OperatorStarted is published when an operator is accepted.
type OperatorStarted struct {
	// Member is the PD leader that accepted the operator.
	Member   world.NodeID
	Operator *schedule.Operator
	// Input is the input of the next scheduling decision. It is valid only during the callback.
	Input schedule.Input
}

// OperatorEnded is published when an operator finishes, expires or is canceled.
type OperatorEnded struct {
	Member world.NodeID
	schedule.OperatorRecord
	// Cluster is the member's view, as in Source.
	Cluster *core.Cluster
}

// OperatorRequested reports an administrator's request to start, cancel or show an operator.
type OperatorRequested struct {
	Source
	Request *ordealpb.OperatorRequest
	// Response is nil if the request has failed.
	Response *ordealpb.OperatorResponse
	// Err is the reason for the failure, or nil.
	Err error
}
