package apiclient

import (
	"time"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/simrpc"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/internal/kv/event"
	"ordeal/world/sim"
)

const (
	// apiCallTimeout is the timeout of one call.
	apiCallTimeout = 300 * time.Millisecond
	// farFuture exceeds every version and peer ID of a run, and is not the cluster's ID.
	farFuture = 1 << 30
)

// Env connects a client to a run. No field may be nil.
type Env struct {
	// World is the simulator in which Cluster runs.
	World *sim.World
	// Cluster is the cluster under test.
	Cluster *clustersim.Sim
	// StoreEvents is the bus on which the cluster's stores publish their events.
	StoreEvents *event.Bus
	// Transactions is true if the cluster serves the transactional API instead of the raw one.
	Transactions bool
	// Merging is true if PD's configuration enables merges.
	Merging bool
	// StreamFaults configures the faults of the streams that carry TiKV's protocol.
	StreamFaults simrpc.Faults
	// Stopped reports whether the run has stopped its clients, after which streams have no faults.
	Stopped func() bool
	// Property is violated by a response that contradicts the model.
	Property checker.Property
	// OnCheck is called for each response that is compared with the model.
	OnCheck func()
}
