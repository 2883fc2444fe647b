package pd

import (
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/version"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/raft"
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
	// SettingsChanged is published when the leader stores the settings of the cluster, or starts to use
	// other ones.
	SettingsChanged event.Topic[SettingsChanged]
	// StoreChanged is published when the leader changes the state of a store.
	StoreChanged event.Topic[StoreChanged]
	// StoreHeartbeat is published when the leader accepts a store heartbeat.
	StoreHeartbeat event.Topic[StoreHeartbeat]
	// Paused is published when a member notices that it did not run for a while.
	Paused event.Topic[Paused]
	// RegionHandled is published when the leader has accepted or rejected the state of a region.
	RegionHandled event.Topic[RegionHandled]
	// Dispatched is published when the leader has chosen the response to a region heartbeat.
	Dispatched event.Topic[Dispatched]
	// OperatorStarted is published when the leader accepts an operator.
	OperatorStarted event.Topic[OperatorStarted]
	// OperatorEnded is published with an operator's outcome, but not for the operators that a
	// deposed leader drops.
	OperatorEnded event.Topic[OperatorEnded]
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
	// Rules are the placement rules in effect.
	Rules schedule.Rules
	// Command is the command for the region's leader, or nil.
	Command *pdpb.RegionHeartbeatResponse
	// RepairPaused is true if the policy holds a pause of the replica checker, even an expired one.
	RepairPaused bool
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
}

// source returns the Source of the member's events.
func (m *Member) source() Source { return Source{Member: m.rep.id(), Now: m.now, Cluster: m.cluster} }

// publishStoreChanged publishes the new state of a store.
func (m *Member) publishStoreChanged(s core.StoreInfo) {
	failed := m.recovery.attempt != 0 && slices.Contains(m.recovery.failed, s.ID())
	event.Publish(&m.cfg.Events.StoreChanged, StoreChanged{Source: m.source(), Store: s, Failed: failed})
}

// publishSettings publishes the settings in effect. req may be nil.
func (m *Member) publishSettings(req *ordealpb.PolicyRequest) {
	event.Publish(&m.cfg.Events.SettingsChanged, SettingsChanged{
		Source:   m.source(),
		Settings: m.cfg.Settings,
		Version:  m.leaderVersion(),
		Request:  req,
	})
}

// publishDispatched publishes the command for a region, which may be nil.
func (m *Member) publishDispatched(snap *core.Snapshot, region uint64, cmd *pdpb.RegionHeartbeatResponse) {
	event.Publish(&m.cfg.Events.Dispatched, Dispatched{
		Source:       m.source(),
		Region:       region,
		Stores:       snap.Stores(),
		Rules:        m.cfg.Rules,
		Command:      cmd,
		RepairPaused: m.pauses[string(schedule.KindReplica)] > 0,
	})
}

// id returns the node ID that identifies the member in events.
func (r *replica) id() world.NodeID { return world.NodeID(r.self) }

// groupRegion represents the Raft group with the given members as a region.
func groupRegion(list *ordealpb.PDMembers) *metapb.Region {
	r := &metapb.Region{Id: GroupID, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1 + list.GetVersion(), Version: 1}}
	for _, member := range list.GetMembers() {
		p := &metapb.Peer{Id: member.GetId(), StoreId: member.GetId()}
		if member.GetLearner() {
			p.Role = metapb.PeerRole_Learner
		}
		r.Peers = append(r.Peers, p)
	}
	return r
}

// publishStart publishes the member's initial state. The most recent member lists may have been
// lost in a crash.
func (r *replica) publishStart() {
	if r.fenced {
		event.Publish(&r.cfg.Events.Fenced, event.Fenced{Store: r.id()})
		return
	}
	if r.isWaiting() {
		// A founder starts when it is admitted. A joining member has no replica until then.
		if r.isEmpty() {
			event.Publish(&r.cfg.Events.Loaded, event.Loaded{Store: r.id()})
		}
		return
	}
	h := r.group.HardState()
	event.Publish(&r.cfg.Events.Started, event.Started{
		Store:   r.id(),
		Region:  &metapb.Region{Id: GroupID},
		Applied: r.applied.Index,
		Term:    h.Term,
		Vote:    h.Vote,
		Commit:  h.Commit,
	})
	if len(r.members.GetMembers()) > 0 {
		event.Publish(&r.cfg.Events.RegionChanged, event.RegionChanged{Store: r.id(), Region: groupRegion(r.members)})
	}
}

// publishReady publishes the events for a Ready: the group's writes and this member's election.
func (r *replica) publishReady(rd *raft.Ready) {
	events := r.cfg.Events
	if rd.Snapshot != nil {
		event.Publish(&events.SnapshotApplied, event.SnapshotApplied{
			Store:  r.id(),
			Region: groupRegion(r.members),
			Index:  r.applied.Index,
			Term:   r.applied.Term,
		})
	}
	if event.HasSubscribers(&events.Appended) {
		for _, e := range rd.Appended {
			event.Publish(&events.Appended, event.Appended{
				Store:  r.id(),
				Region: GroupID,
				Index:  e.GetIndex(),
				Term:   e.GetTerm(),
				Hash:   xxhash.Sum64(e.GetData()),
			})
		}
	}
	for _, e := range rd.Appended {
		if event.HasSubscribers(&events.ConfChangeProposed) && raft.IsConfChange(e) && r.group.IsLeader() {
			w, _ := decodeEntry(e)
			event.Publish(&events.ConfChangeProposed, event.ConfChangeProposed{
				Store:         r.id(),
				Before:        groupRegion(r.members),
				After:         groupRegion(membersIn(w)),
				Index:         e.GetIndex(),
				Term:          e.GetTerm(),
				Applied:       r.applied.Index,
				PromoteLagMax: promoteLagMax,
			})
		}
	}
	if rd.HardStateChanged {
		h := r.group.HardState()
		event.Publish(&events.HardState, event.HardState{
			Store:  r.id(),
			Region: GroupID,
			Term:   h.Term,
			Vote:   h.Vote,
			Commit: h.Commit,
		})
	}
	if rd.LeaderChanged && r.group.IsLeader() {
		event.Publish(&events.Elected, event.Elected{Store: r.id(), Region: GroupID, Term: r.group.Term()})
	} else if rd.LeaderChanged {
		event.Publish(&events.LeaderChanged, event.LeaderChanged{Store: r.id(), Region: GroupID, Term: r.group.Term()})
	}
}

// publishLeaderMessage publishes an event if m, which the member is about to step, comes from a
// current leader.
func (r *replica) publishLeaderMessage(m *raft.Message) {
	kind := raft.KindOf(m)
	if kind != raft.KindOther && kind != raft.KindVote && m.GetTerm() >= r.group.Term() {
		event.Publish(&r.cfg.Events.LeaderMessage, event.LeaderMessage{Store: r.id(), Region: GroupID, Term: m.GetTerm()})
	}
}
