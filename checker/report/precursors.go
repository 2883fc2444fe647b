package report

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ordeal/internal/phrase"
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

// describePrecursors returns a sentence that names the node with the wrong response, and the steps that are
// its precursors. It returns "" if that node is unknown.
func describePrecursors(d *Data, steps []reportStep) string {
	wrong := xslices.Find(steps, func(s reportStep) bool { return s.Wrong })
	precursors := d.Precursors()
	if wrong.node == 0 || len(precursors) == 0 || d.Source != "" {
		return ""
	}
	node := d.nodeName(wrong.node)
	if precursors[0] == AfterNothing {
		return fmt.Sprintf("%s gave the wrong response. Since the last write, no fault had hit it, and its keys and "+
			"their leader had not moved.", node)
	}
	describe := func(kind Precursor) string {
		text := strings.Replace(string(kind), "the responding node", node, 1)
		isOfKind := func(s reportStep) bool { return s.preceded == kind }
		if numbers := xslices.Select(steps, isOfKind, func(s reportStep) int { return s.Number }); len(numbers) > 0 {
			text += " (step " + strconv.Itoa(slices.Max(numbers)) + ")"
		}
		return text
	}
	return fmt.Sprintf("%s gave the wrong response after %s.", node, phrase.And(xslices.Map(precursors, describe)))
}
