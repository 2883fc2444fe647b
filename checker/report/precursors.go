package report

import (
	"slices"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// A Precursor is a kind of event between a wrong response and the last write that it had to reflect. The
// event has changed the region of the key, or has hit the node that responded. A search groups failures by
// precursors, and stores their values.
type Precursor string

// The precursors.
const (
	AfterMerge        Precursor = "a merge"
	AfterSnapshot     Precursor = "a snapshot on the responding node"
	AfterSplit        Precursor = "a split"
	AfterDiskFault    Precursor = "a disk fault on the responding node"
	AfterRestart      Precursor = "a restart of the responding node"
	AfterConfChange   Precursor = "a conf change of the responding node"
	AfterLeaderChange Precursor = "a change of the leader"
	AfterDisturbance  Precursor = "a network fault or a stall of the responding node"
	// AfterNothing stands for the absence of all others.
	AfterNothing Precursor = "no fault or change"
)

// AllPrecursors lists the precursors. Each stands before those that often lead to it, as a partition leads to a
// snapshot.
var AllPrecursors = []Precursor{
	AfterMerge, AfterSnapshot, AfterSplit, AfterDiskFault, AfterRestart, AfterConfChange, AfterLeaderChange,
	AfterDisturbance, AfterNothing,
}

var (
	changePrecursors = map[world.ChangeKind]Precursor{
		world.RegionMerge:      AfterMerge,
		world.SnapshotInstall:  AfterSnapshot,
		world.RegionSplit:      AfterSplit,
		world.MembershipChange: AfterConfChange,
		world.LeaderTransfer:   AfterLeaderChange,
		world.Election:         AfterLeaderChange,
	}
	impairmentPrecursors = map[world.ImpairmentKind]Precursor{
		world.DiskImpaired:  AfterDiskFault,
		world.DataDamaged:   AfterDiskFault,
		world.NodeDown:      AfterRestart,
		world.NodePaused:    AfterDisturbance,
		world.NodeDisturbed: AfterDisturbance,
		world.LinksCut:      AfterDisturbance,
		world.LinksDegraded: AfterDisturbance,
	}
)

// Precursors returns those of the first violation, in the order of AllPrecursors. It returns nil unless that
// violation has one wrong response.
func (d *Data) Precursors() []Precursor {
	if len(d.Violations) == 0 || len(d.Violations[0].Ops) == 0 || d.Violations[0].Wrong == 0 {
		return nil
	}
	p := newFailurePath(newStepList(d))
	causes := slices.Concat(p.changeCauses(), p.recordCauses())
	found := xslices.Filter(AllPrecursors, func(kind Precursor) bool {
		return slices.ContainsFunc(causes, func(c cause) bool { return c.precursor == kind })
	})
	if len(found) == 0 {
		return []Precursor{AfterNothing}
	}
	return found
}
