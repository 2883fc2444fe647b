package sim

import (
	"ordeal/internal/kv/event"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A simulated cluster has every nemesis capability except target.Leaders, because its leaders are
// per region.
var (
	_ event.View              = (*Sim)(nil)
	_ target.Target           = (*Sim)(nil)
	_ target.Links            = (*Sim)(nil)
	_ target.Pauses           = (*Sim)(nil)
	_ target.Disks            = (*Sim)(nil)
	_ target.Described        = (*Sim)(nil)
	_ target.Simulator        = (*Sim)(nil)
	_ target.FailpointControl = (*Sim)(nil)
	_ target.FileErrors       = (*Sim)(nil)
	_ target.Internals        = (*Sim)(nil)
	_ target.TargetedCrashes  = (*Sim)(nil)
	_ target.StateWatch       = (*Sim)(nil)
	_ target.RegionMap        = (*Sim)(nil)
	_ target.Transfers        = (*Sim)(nil)
	_ target.Members          = (*Sim)(nil)
	_ target.JointMembers     = (*Sim)(nil)
	_ target.Splits           = (*Sim)(nil)
	_ target.BatchSplits      = (*Sim)(nil)
	_ target.Merges           = (*Sim)(nil)
	_ target.Losses           = (*Sim)(nil)
	_ target.PDMembers        = (*Sim)(nil)
	_ target.PDOperators      = (*Sim)(nil)
	_ target.Reconfigurations = (*Sim)(nil)
)

// Procs returns the client nodes in ascending order.
func (c *Sim) Procs() []world.NodeID { return c.cfg.ClientIDs() }
