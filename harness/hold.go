package harness

import (
	"slices"

	"ordeal/nemesis"
	"ordeal/world"
)

// clientHolds implements nemesis.Holds, which suspends the clients of a run.
type clientHolds struct {
	injector *injector
	// locked runs a function with access to the run; see scheduler.GoBlocking.
	locked func(func())
}

// Hold implements nemesis.Holds.
func (h clientHolds) Hold(node world.NodeID) {
	h.holdCalls(node)
	stores := nemesis.NodesOf(h.injector.env.target, nemesis.RoleStore)
	index := slices.Index(stores, node)
	h.locked(func() {
		h.injector.clients.hold.Begin(func(client int) bool { return nodeOfClient(client, len(stores)) == index })
	})
}

// Follow implements nemesis.Holds.
func (h clientHolds) Follow() {
	h.locked(func() { h.injector.clients.hold.Follow(h.injector.env.Now()) })
}

// Release implements nemesis.Holds.
func (h clientHolds) Release() (reads uint64) {
	h.holdCalls(0)
	h.locked(func() { reads = h.injector.clients.hold.End() })
	return reads
}

// holdCalls applies the hold to the calls of the system's steps.
func (h clientHolds) holdCalls(node world.NodeID) {
	if h.injector.holdCalls != nil {
		h.injector.holdCalls(node)
	}
}

// nodeOfClient returns the index of the node that a client uses if clients are bound to nodes. Both
// writers and read-only clients are spread over all nodes.
func nodeOfClient(client, nodes int) int { return client % nodes }
