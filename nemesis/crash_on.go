package nemesis

import (
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var targetedCrashes = Variant{
	Name:      "crash/on",
	About:     "a store crashes repeatedly, each time at a file operation or a leader change",
	storesMin: 1,
	traits:    takesStore | outlastsTimeouts,
	needs:     []requirement{needTargetedCrashes},
	generate:  randomCrashOn,
	lasts:     true,
	forms: []form{{
		text:      "crash-on {Event:sync|rename|snapshot|new-leader|file-op|admin-command} {Nodes} [process]",
		prototype: CrashOn{},
		about: "each of STORES repeatedly loses power at the event and restarts immediately; with " +
			"`process`, only its process is killed. The simulated built-in store has only the events " +
			"that are file operations, and renames files only when another fault restarts it. There, a power " +
			"loss is sometimes preceded by a kill of the process",
		step: "crashes and restarts {Nodes} each time at this event: {Event}[; only the process is " +
			"killed{Process}]",
	}},
}

// Needs returns the capabilities required to observe or provoke the event.
func (f CrashOn) Needs() []requirement {
	switch f.Event {
	case target.OnNewLeader:
		return []requirement{needLeader, needProcesses}
	case target.OnAdminCommand:
		return []requirement{needAdminCommands, needProcesses}
	}
	return nil
}

// CrashOn crashes a store in the middle of an update to its disk. Crashes at random times
// rarely hit these windows.
type CrashOn struct {
	// Event triggers each crash.
	Event target.CrashEvent
	// Nodes selects the stores. Those that are down when the fault starts are left alone.
	Nodes Selector
	// Process kills only the process, so that unsynced writes survive.
	Process bool
}

// Inject starts the crash loop. The evidence is collected when the fault is healed.
func (f CrashOn) Inject(s *Scope) (Evidence, error) {
	up := s.SelectUp(f.Nodes)
	atRisk := up
	if len(up) == len(upOnly(s.Target, storesOf(s.Target))) {
		atRisk = []world.NodeID{target.AnyNode} // a store that joins may get the crashes too
	}
	s.AddRisk(risk{nodes: atRisk, causes: []target.StopCause{target.StopAtEvent}})
	stop := s.Capability[target.TargetedCrashes]().StartTargetedCrashes(up, f.Event, !f.Process)
	s.Arm(up, func() (_ Evidence, isUndated bool) {
		crashes, last := stop()
		if crashes == 0 {
			return withoutEffect("the event did not occur"), false
		}
		return withEffect("crashed %s, most recently %s", phrase.Plural(crashes, "time"), last), false
	})
	return Evidence{}, nil
}

func randomCrashOn(d *Dice) Fault {
	if d.hasSimulatedDisks() {
		return d.randomFileCrashes()
	}
	event := choose(d,
		// These events occur in every server and every run, or the fault causes them.
		weighted(3, target.OnSync),
		weighted(3, target.OnFileOp),
		weighted(3, target.OnAdminCommand),
		// These may not occur while the fault lasts.
		weighted(1, target.OnRename),
		weighted(1, target.OnSnapshot),
		weighted(1, target.OnNewLeader),
	)
	f := CrashOn{Event: event, Process: xrand.OneIn(d.rng, 2)}
	f.Nodes = d.store()
	if f.Event == target.OnNewLeader {
		f.Nodes = everyStore // any store may win the next election
	} else {
		f.Nodes = d.maybeLeader(3, f.Nodes)
	}
	return f
}

const (
	// In one of fileCrashOdds runs of a simulated store, crashes fall at any file operation. In most
	// others they fall only at the work on snapshots, which is rare.
	fileCrashOdds = 3
	// One in processCrashOdds of these faults never cuts the power.
	processCrashOdds = 8
)

// Of the runs whose crashes would fall only at the work on snapshots, one in noFileCrashOdds has none.
const noFileCrashOdds = 6

// fileCrashes generates crashes at file operations for the whole run. They belong to no episode,
// because the rare operations occur only as a result of other faults.
func (g *generator) fileCrashes(enabled []Variant) Schedule {
	f := g.randomFileCrashes()
	hasManyRegions := len(g.opts.BusyRegions) > 0
	switch {
	case hasFewFamilies(enabled):
		f.Event = target.OnFileOp
	case g.opts.Light || hasManyRegions:
		return nil
	case f.Event == target.OnSnapshot && xrand.OneIn(g.rng, noFileCrashOdds):
		return nil
	}
	return Schedule{{At: 0, For: g.end, Fault: f}}
}

// randomFileCrashes returns a fault that crashes all stores of a simulated system.
func (d *Dice) randomFileCrashes() CrashOn {
	f := CrashOn{Event: target.OnSnapshot, Nodes: everyStore, Process: xrand.OneIn(d.rng, processCrashOdds)}
	if xrand.OneIn(d.rng, fileCrashOdds) {
		f.Event = target.OnFileOp
	}
	return f
}
