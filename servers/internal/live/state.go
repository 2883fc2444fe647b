package live

import (
	"slices"
	"sync/atomic"

	"ordeal/nemesis/target"
	"ordeal/servers/internal/network"
	"ordeal/world"
)

// Run is the state that all nodes of a run share. Its zero value belongs to nodes that are never
// started.
type Run struct {
	// Net assigns the nodes' addresses.
	Net network.Network
	// Nodes is indexed by ID-1.
	Nodes []*Node
	// Clients holds the processes that the adapter has started for its clients.
	Clients clientProcesses
	// Groups holds the names of the Raft groups that the adapter has seen.
	Groups groups
	// Resources is nil unless the run is in progress.
	Resources *Resources

	// Restart is set once any node is about to start for the second time.
	Restart atomic.Bool
	// PowerLoss is set once any node has lost power.
	PowerLoss atomic.Bool
	// Damage is set once a file has been damaged, or a node wiped in place.
	Damage atomic.Bool
	// Replacement is set once the replacement of any member has begun.
	Replacement atomic.Bool
	// Unrestored is set if the latest attempt to undo the generated operations has failed.
	Unrestored atomic.Bool
}

// AddNode adds a node to the run, and returns its state.
func (r *Run) AddNode() *Node {
	n := &Node{Run: r}
	r.Nodes = append(r.Nodes, n)
	return n
}

// Node is the state of one node. All copies of its servers.Node share it.
type Node struct {
	// Run is the state of the node's run.
	Run *Run
	// Member is the node's position in the cluster.
	Member Membership
	// Up reports whether the node's process is running. It is nil for a node without a machine.
	Up func() bool
	// Note adds a line to the node's log. It is nil for a node without a machine.
	Note func(text string)
	// OwnID is the ID that the system itself has assigned to the node, or nil.
	OwnID atomic.Pointer[string]

	// poller is a client that is kept for frequent queries, or nil.
	poller atomic.Pointer[Closer]
	// changes is replaced, but never modified.
	changes atomic.Pointer[[]SettingChange]
}

// Closer is a client or another resource of an adapter.
type Closer interface{ Close() }

// Membership is the changing position of a node in its cluster.
type Membership struct {
	// Removals counts the node's completed removals.
	Removals atomic.Int64
	// Leads is set if the latest poll has found the node to be the leader.
	Leads atomic.Bool
	// Leaving is set after a removal by an Admitter whose outcome is unknown. No probe shows
	// whether the node is still a member, because its client may be served by other nodes.
	Leaving atomic.Bool
	// Joining is set from the start of a new member until Admitter.Admit has succeeded.
	Joining atomic.Bool
	// Absent is set while the node is a spare.
	Absent atomic.Bool
}

// SettingChange is a change of a node's setting, and its time.
type SettingChange struct {
	target.SettingChange
	// At is the time on the run's clock.
	At world.Time
}

// SettingChanges returns the changes of the node's settings, oldest first. The caller must not modify
// the result.
func (n *Node) SettingChanges() []SettingChange {
	if changes := n.changes.Load(); changes != nil {
		return *changes
	}
	return nil
}

// ChangeSetting records a change. Calls for one node must not overlap.
func (n *Node) ChangeSetting(c SettingChange) {
	changes := append(slices.Clone(n.SettingChanges()), c)
	n.changes.Store(&changes)
}

// TakePoller removes the client that KeepPoller has kept, and returns it or nil. Concurrent callers
// therefore never share a client.
func (n *Node) TakePoller() Closer {
	if kept := n.poller.Swap(nil); kept != nil {
		return *kept
	}
	return nil
}

// KeepPoller keeps a client for the next call of TakePoller, or closes it if another one is kept.
func (n *Node) KeepPoller(c Closer) {
	if !n.poller.CompareAndSwap(nil, &c) {
		c.Close()
	}
}
