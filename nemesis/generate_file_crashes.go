package nemesis

import (
	"slices"

	"ordeal/internal/xrand"
)

const (
	// In one of fileCrashOdds runs of a simulated store, crashes fall at any file operation. In most
	// others they fall only at the work on snapshots, which is rare.
	fileCrashOdds = 3
	// One in noFileCrashOdds of those other runs has no such crashes.
	noFileCrashOdds = 6
	// One in processCrashOdds of these faults never cuts the power.
	processCrashOdds = 8
)

// hasSimulatedDisks reports whether the target's stores are no processes. Such a store recovers in no
// time, so that its targeted crashes can overlap any other fault.
func (g *generator) hasSimulatedDisks() bool { return !g.opts.supports(needProcesses) }

// fileCrashes generates crashes at file operations for the whole run. They belong to no episode,
// because the rare operations occur only as a result of other faults.
func (g *generator) fileCrashes(enabled []Variant) Schedule {
	f := g.randomFileCrashes()
	hasManyRegions := len(g.opts.BusyRegions) > 0
	switch {
	case hasFewFamilies(enabled):
		f.Event = OnFileOp
	case g.opts.Light || hasManyRegions:
		return nil
	case f.Event == OnSnapshot && xrand.OneIn(g.rng, noFileCrashOdds):
		return nil
	}
	return Schedule{{At: 0, For: g.end, Fault: f}}
}

// snapshotFaultsDuring generates crashes and errors at the work on snapshots, if a race adds a replica to a
// region.
func (g *generator) snapshotFaultsDuring(race Schedule) (s Schedule) {
	const addsReplica = changesReplicas | needsSpareStore
	movesData := slices.ContainsFunc(race, func(e Entry) bool { return traitsOf(e.Fault)&addsReplica == addsReplica })
	if !g.hasSimulatedDisks() || !movesData {
		return nil
	}
	length := min(raceElections*g.election(), g.end)
	if includes(g.enabled(), targetedCrashes.Name) {
		f := g.randomFileCrashes()
		f.Event = OnSnapshot
		s = append(s, Entry{At: 0, For: length, Fault: f})
	}
	if includes(g.enabled(), fileErrors.Name) {
		s = append(s, Entry{At: 0, For: length, Fault: fileErrorFault{Nodes: everyStore}})
	}
	return s
}

// randomFileCrashes returns a fault that crashes all stores of a simulated system.
func (g *generator) randomFileCrashes() CrashOn {
	f := CrashOn{Event: OnSnapshot, Nodes: everyStore, Process: xrand.OneIn(g.rng, processCrashOdds)}
	if xrand.OneIn(g.rng, fileCrashOdds) {
		f.Event = OnFileOp
	}
	return f
}
