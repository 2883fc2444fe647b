package harness

import (
	"slices"

	"ordeal/nemesis"
	"ordeal/world"
)

// clientHolds implements nemesis.Holds, which suspends the clients of a run.
type clientHolds struct {
	// session owns the hold that the clients share.
	session *Session
	// locked runs a function with access to the session; see Runtime.GoBlocking.
	locked func(func())
}

// Hold implements nemesis.Holds.
func (h clientHolds) Hold(node world.NodeID) {
	h.holdOperations(node)
	stores := nemesis.NodesOf(h.session.Target, nemesis.RoleStore)
	index := slices.Index(stores, node)
	h.locked(func() {
		h.session.hold.Begin(func(client int) bool { return nodeOfClient(client, len(stores)) == index })
	})
}

// Follow implements nemesis.Holds.
func (h clientHolds) Follow() {
	h.locked(func() { h.session.hold.Follow(h.session.Runtime.Now()) })
}

// Release implements nemesis.Holds.
func (h clientHolds) Release() (reads uint64) {
	h.holdOperations(0)
	h.locked(func() { reads = h.session.hold.End() })
	return reads
}

// holdOperations applies the hold to the calls of an Operated system.
func (h clientHolds) holdOperations(node world.NodeID) {
	if system, ok := h.session.System.(Operated); ok {
		system.HoldOperations(node)
	}
}

// nodeOfClient returns the index of the node that a client uses if clients are bound to nodes. Both
// writers and read-only clients are spread over all nodes.
func nodeOfClient(client, nodes int) int { return client % nodes }
