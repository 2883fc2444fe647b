package sim

import (
	"ordeal/internal/event"
	"ordeal/nemesis"
	"ordeal/world"
)

// A simulated cluster has every nemesis capability except nemesis.Leaders, because its leaders are
// per region.
var (
	_ event.View               = (*Sim)(nil)
	_ nemesis.Target           = (*Sim)(nil)
	_ nemesis.Links            = (*Sim)(nil)
	_ nemesis.LinkQuality      = (*Sim)(nil)
	_ nemesis.Pauses           = (*Sim)(nil)
	_ nemesis.Disks            = (*Sim)(nil)
	_ nemesis.Storage          = (*Sim)(nil)
	_ nemesis.Clocks           = (*Sim)(nil)
	_ nemesis.FailpointControl = (*Sim)(nil)
	_ nemesis.FileErrors       = (*Sim)(nil)
	_ nemesis.TargetedCrashes  = (*Sim)(nil)
	_ nemesis.StateWatch       = (*Sim)(nil)
	_ nemesis.HeldMessages     = (*Sim)(nil)
	_ nemesis.HeldWork         = (*Sim)(nil)
	_ nemesis.RegionMap        = (*Sim)(nil)
	_ nemesis.Transfers        = (*Sim)(nil)
	_ nemesis.Members          = (*Sim)(nil)
	_ nemesis.JointMembers     = (*Sim)(nil)
	_ nemesis.Splits           = (*Sim)(nil)
	_ nemesis.BatchSplits      = (*Sim)(nil)
	_ nemesis.Merges           = (*Sim)(nil)
	_ nemesis.Decommissions    = (*Sim)(nil)
	_ nemesis.Health           = (*Sim)(nil)
	_ nemesis.DiskDamage       = (*Sim)(nil)
	_ nemesis.PDMembers        = (*Sim)(nil)
	_ nemesis.PDFaults         = (*Sim)(nil)
	_ nemesis.PDOperators      = (*Sim)(nil)
	_ nemesis.ClientCalls      = (*Sim)(nil)
	_ nemesis.Reconfigurations = (*Sim)(nil)
	_ nemesis.OtherClusters    = (*Sim)(nil)
)

// Procs returns the client nodes in ascending order.
func (c *Sim) Procs() []world.NodeID { return c.cfg.ClientIDs() }
