package nemesis

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"ordeal/internal/xrand"
)

// A window is the time between two steps of a node's work, such as a write and its sync. It usually
// lasts a millisecond, so that no election or conf change fits into it. This pattern holds one
// window open for several election times, while other faults aim at the same node and region. For
// example:
//
//	+0.000s for 2.050s disk follower(3) stalls
//	+0.150s transfer-leader region(3) to(1)
//	+0.400s for 0.300s partition isolate(leader(3))
//	+0.900s split region(3)
//	+2.000s for 0.050s kill held-store

const (
	// windowElectionsMin and windowElectionsMax bound the length of a window, in election times.
	windowElectionsMin = 3
	windowElectionsMax = 12
	// windowRestElections is the time between two windows, in which the system recovers.
	windowRestElections = 1
	// The mean time between the other faults is at most one election time, and at least that time
	// divided by windowGapDivisor.
	windowGapDivisor = 4
	// One in heldPDOdds held disks belongs to a member of PD.
	heldPDOdds = 4
	// One in heldDiskOdds windows holds a disk although the target can also hold other work.
	heldDiskOdds = 2
	// One in heldNodeOdds of the other faults aims at the held store, and the rest at its region.
	heldNodeOdds = 3
)

// windowEnd is the way in which a window ends.
type windowEnd uint8

const (
	// endReleased lets the node continue its work.
	endReleased windowEnd = iota
	// endPowerLoss cuts the node's power while its work is still held.
	endPowerLoss
	// endReleasedThenPowerLoss cuts it while the node catches up with that work.
	endReleasedThenPowerLoss
)

// windowEnds lists the ends in proportion to their frequency.
var windowEnds = []windowEnd{endReleased, endReleased, endPowerLoss, endPowerLoss, endReleasedThenPowerLoss}

// window describes one held window.
type window struct {
	// hold is the fault that holds the window open.
	hold Fault
	// node selects the held node.
	node Selector
	// region is the index of the region at which the other faults aim.
	region uint64
	// from and to are the start and the end of the window.
	from, to time.Duration
}

// windows generates one window after another, each on a random node and region.
func (g *generator) windows(all []Variant, at time.Duration) (s Schedule) {
	shortest := windowElectionsMin * g.election()
	for at+shortest+faultDurationMin < g.episodeEnd && len(s) < g.episodeEntriesMax {
		longest := min(windowElectionsMax*g.election(), g.faultsEnd()-at-faultDurationMin)
		w := window{region: g.region(), from: at, to: at + g.logUniform(shortest, longest)}
		s = append(s, g.window(all, w)...)
		at = w.to + windowRestElections*g.election()
	}
	return s
}

// window generates the faults of a window whose region and times are set. It returns nil if the
// variants can hold nothing.
func (g *generator) window(all []Variant, w window) Schedule {
	g.pinnedRegion = &w.region
	defer func() { g.pinnedRegion = nil }()
	w.hold, w.node = g.windowHold(all, w.region)

	heldUntil := w.to
	end := xrand.Pick(g.rng, windowEnds...)
	if end == endPowerLoss {
		heldUntil += faultDurationMin // even a late power loss must precede the release
	}
	s := g.plannedEntry(all, w.hold, w.from, heldUntil-w.from)
	if len(s) == 0 {
		return nil
	}
	s = g.withCause(s[0])
	if end != endReleased {
		s = append(s, g.plannedEntry(all, killFault{Nodes: w.node}, w.to+time.Millisecond, faultDurationMin)...)
	}
	return append(s, g.aimedFaults(all, w)...)
}

// aimedFaults generates the other faults of a window. Each starts once the runner has injected the
// previous one.
func (g *generator) aimedFaults(all []Variant, w window) (s Schedule) {
	gap := g.logUniform(g.election()/windowGapDivisor, g.election())
	for at := w.from + g.gap(gap); at < w.to; at += g.gap(gap) {
		withinWindow := func(low, high, _ time.Duration) time.Duration { return g.randomLength(low, high, w.to-at) }
		if e, ok := g.entryOf(g.aimedFault(all, w, w.to-at), at, withinWindow); ok {
			s = append(s, e)
			at += g.pace.scale(formOf(e.Fault).variant.busy)
		}
	}
	return s
}

// windowHold returns a fault that holds a window open on a replica of a region, or on PD. node
// selects the held node in later faults. hold is nil if the target supports no such fault.
func (g *generator) windowHold(all []Variant, region uint64) (hold Fault, node Selector) {
	stall := func(node Selector) Fault { return diskFault{Nodes: node, DiskFault: DiskFault{Stalls: true}} }
	holdsDisk := !includes(all, holds.Name) || includes(all, diskFaults.Name) && xrand.OneIn(g.rng, heldDiskOdds)
	switch {
	case !holdsDisk:
		return g.fault(holds), heldStore
	case g.opts.PDs > 0 && xrand.OneIn(g.rng, heldPDOdds):
		node = xrand.Pick(g.rng, Selector{Kind: SelectPDLeader}, pdMemberSelector(g.ordinal()))
		return stall(node), node
	}
	return stall(g.replicaOf(region)), heldStore
}

// aimedFault returns a fault that affects the node or the region of a window, and does not
// block the runner for the remaining time. It returns nil if it finds none.
func (g *generator) aimedFault(all []Variant, w window, remaining time.Duration) Fault {
	variants := filter(all, func(f Variant) bool {
		fits := g.pace.scale(f.busy) < remaining
		return fits && f.needsPD() == w.node.selectsPD()
	})
	if w.node.selectsPD() {
		return g.matchingFault(variants, isRepeatable)
	}
	if xrand.OneIn(g.rng, heldNodeOdds) {
		g.pinned = w.node
		defer func() { g.pinned = Selector{} }()
		return g.matchingFault(variants, func(f Fault) bool { return isRepeatable(f) && targets(f, w.node) })
	}
	region := fmt.Sprintf("region(%s)", fieldText(reflect.ValueOf(w.region), ordinalRange))
	return g.matchingFault(variants, func(f Fault) bool {
		return isRepeatable(f) && (strings.Contains(Text(f), region) || targets(f, leaderSelector(w.region)))
	})
}
