package live

import (
	"ordeal/cluster/internal/view"
	"ordeal/nemesis"
	"ordeal/world"
)

// This file makes a real cluster a nemesis target, for the tests of this package.
//
// All nodes of a real cluster share a process, a disk and a clock. The cluster therefore supports
// no per-machine faults: no pauses, disk faults, clock faults or failpoints. Its set of stores is
// fixed, so no store can be replaced. Faults cannot wait for coverage states, because a node leaves
// such a state before a fault could react.
var (
	_ nemesis.Target       = (*Real)(nil)
	_ nemesis.Links        = (*Real)(nil)
	_ nemesis.RegionMap    = (*Real)(nil)
	_ nemesis.Transfers    = (*Real)(nil)
	_ nemesis.Members      = (*Real)(nil)
	_ nemesis.JointMembers = (*Real)(nil)
	_ nemesis.Splits       = (*Real)(nil)
	_ nemesis.BatchSplits  = (*Real)(nil)
	_ nemesis.Merges       = (*Real)(nil)
	_ nemesis.PDMembers    = (*Real)(nil)
	_ nemesis.PDOperators  = (*Real)(nil)
)

// Nodes implements nemesis.Target.
func (c *Real) Nodes() []nemesis.Node { return view.TargetNodes(c.cfg, c.Stores()) }

// Stores returns the store nodes in ascending order.
func (c *Real) Stores() []world.NodeID { return c.cfg.StoreIDs() }

// Procs returns the client nodes in ascending order.
func (c *Real) Procs() []world.NodeID { return c.cfg.ClientIDs() }

// PDs returns the PD nodes in ascending order.
func (c *Real) PDs() []world.NodeID { return c.cfg.PDIDs() }

// Up implements nemesis.Target. It waits for any crash or restart of the node that is in progress.
func (c *Real) Up(n world.NodeID) bool { return c.World.Up(n) }

// Cut implements nemesis.Links.
func (c *Real) Cut(from, to world.NodeID) { c.World.Cut(from, to) }

// Uncut implements nemesis.Links.
func (c *Real) Uncut(from, to world.NodeID) { c.World.Uncut(from, to) }

// MessagesCut implements nemesis.Links. The world counts all links together.
func (c *Real) MessagesCut(_, _ world.NodeID) uint64 { return c.World.Stats().Cut }

// Crash implements nemesis.Target. The node stops immediately and abandons its work in progress,
// but its disk is closed cleanly, so no commit is lost.
func (c *Real) Crash(n world.NodeID) (nemesis.LostWrites, error) {
	return nemesis.LostWrites{Unit: "commit"}, c.World.Crash(n)
}

// Restart implements nemesis.Target.
func (c *Real) Restart(n world.NodeID) error { return c.World.Restart(n) }
