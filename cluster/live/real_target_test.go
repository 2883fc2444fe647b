package live

import (
	"errors"

	"ordeal/cluster/internal/view"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// This file makes a real cluster a nemesis target, for the tests of this package.
//
// All nodes of a real cluster share a process, a disk and a clock. The cluster therefore supports
// no per-machine faults: no pauses, disk faults, clock faults or failpoints. Its set of stores is
// fixed, so no store can be replaced. Faults cannot wait for coverage states, because a node leaves
// such a state before a fault could react.
var (
	_ target.Target       = (*Real)(nil)
	_ target.Links        = (*Real)(nil)
	_ target.RegionMap    = (*Real)(nil)
	_ target.Transfers    = (*Real)(nil)
	_ target.Members      = (*Real)(nil)
	_ target.JointMembers = (*Real)(nil)
	_ target.Splits       = (*Real)(nil)
	_ target.BatchSplits  = (*Real)(nil)
	_ target.Merges       = (*Real)(nil)
	_ target.PDMembers    = (*Real)(nil)
	_ target.PDOperators  = (*Real)(nil)
)

// Nodes implements target.Target.
func (c *Real) Nodes() []target.Node { return view.TargetNodes(c.cfg, c.Stores()) }

// Stores returns the store nodes in ascending order.
func (c *Real) Stores() []world.NodeID { return c.cfg.StoreIDs() }

// Procs returns the client nodes in ascending order.
func (c *Real) Procs() []world.NodeID { return c.cfg.ClientIDs() }

// PDs returns the PD nodes in ascending order.
func (c *Real) PDs() []world.NodeID { return c.cfg.PDIDs() }

// Up implements target.Target. It waits for any crash or restart of the node that is in progress.
func (c *Real) Up(n world.NodeID) bool { return c.World.Up(n) }

// Cut implements target.Links.
func (c *Real) Cut(from, to world.NodeID) { c.World.Cut(from, to) }

// Uncut implements target.Links.
func (c *Real) Uncut(from, to world.NodeID) { c.World.Uncut(from, to) }

// MessagesCut implements target.Links. The world counts all links together.
func (c *Real) MessagesCut(_, _ world.NodeID) uint64 { return c.World.Stats().Cut }

// DegradeLinks implements target.Links. The schedules of these tests only cut links.
func (*Real) DegradeLinks(string, world.NodeID, world.LinkFault) error { return errors.ErrUnsupported }

// RestoreLinks implements target.Links.
func (*Real) RestoreLinks(string) world.LinkEffects { return world.LinkEffects{} }

// Crash implements target.Target. The node stops immediately and abandons its work in progress,
// but its disk is closed cleanly, so no commit is lost.
func (c *Real) Crash(n world.NodeID) (target.LostWrites, error) {
	return target.LostWrites{Unit: "commit"}, c.World.Crash(n)
}

// Restart implements target.Target.
func (c *Real) Restart(n world.NodeID) error { return c.World.Restart(n) }
