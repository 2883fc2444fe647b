// Package apiclient tests the whole API of a simulated cluster with generated calls. Workloads
// behave like applications, so they use a small part of the API. The clients of this package
// generate calls of every kind with arbitrary fields, using package apigen, and compare each
// response with a model.
//
// A [Client] calls stores, and checks them against package apimodel. A [PDCaller] calls PD, and
// checks it against a model in this package. An [AdminCaller] requests splits, merges, membership
// changes and leader transfers. All of them are generators for package calls, run in procs of the
// simulator, and tolerate any fault. [CheckRegistry] sends the requests that would damage a cluster to
// a PD of its own.
package apiclient

import (
	"ordeal/checker"
	"ordeal/cluster/internal/simrpc"
	clustersim "ordeal/cluster/sim"
	"ordeal/internal/event"
	"ordeal/world/sim"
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
