package catalog

import (
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// TargetedCrashes is the variant of CrashOn.
var TargetedCrashes = fault.Variant{
	Name:      "crash/on",
	About:     "a store crashes repeatedly, each time at a file operation or a leader change",
	StoresMin: 1,
	Traits:    fault.TakesStore | fault.OutlastsTimeouts,
	Needs:     []fault.Requirement{needTargetedCrashes},
	Generate:  randomCrashOn,
	Lasts:     true,
	Forms: []fault.Form{{
		Text:      "crash-on {Event:sync|rename|snapshot|new-leader|file-op|admin-command} {Nodes} [process]",
		Prototype: CrashOn{},
		About: "each of STORES repeatedly loses power at the event and restarts immediately; with " +
			"`process`, only its process is killed. The simulated built-in store has only the events " +
			"that are file operations, and renames files only when another fault restarts it. There, a power " +
			"loss is sometimes preceded by a kill of the process",
		Step: "crashes and restarts {Nodes} each time at this event: {Event}[; only the process is " +
			"killed{Process}]",
	}},
}

// Needs returns the capabilities required to observe or provoke the event.
func (f CrashOn) Needs() []fault.Requirement {
	switch f.Event {
	case target.OnNewLeader:
		return []fault.Requirement{fault.NeedLeader, fault.NeedProcesses}
	case target.OnAdminCommand:
		return []fault.Requirement{needAdminCommands, fault.NeedProcesses}
	}
	return nil
}

// CrashOn crashes a store in the middle of an update to its disk. Crashes at random times
// rarely hit these windows.
type CrashOn struct {
	// Event triggers each crash.
	Event target.CrashEvent
	// Nodes selects the stores. Those that are down when the fault starts are left alone.
	Nodes fault.Selector
	// Process kills only the process, so that unsynced writes survive.
	Process bool
}

// Inject starts the crash loop. The evidence is collected when the fault is healed.
func (f CrashOn) Inject(s *fault.Scope) (fault.Evidence, error) {
	up := s.SelectUp(f.Nodes)
	atRisk := up
	if len(up) == len(target.UpOnly(s.Target, target.StoresOf(s.Target))) {
		atRisk = []world.NodeID{target.AnyNode} // a store that joins may get the crashes too
	}
	s.AddRisk(fault.Risk{Nodes: atRisk, Causes: []target.StopCause{target.StopAtEvent}})
	stop := s.Capability[target.TargetedCrashes]().StartTargetedCrashes(up, f.Event, !f.Process)
	s.Arm(up, func() (_ fault.Evidence, isUndated bool) {
		crashes, last := stop()
		if crashes == 0 {
			return fault.WithoutEffect("the event did not occur"), false
		}
		return fault.WithEffect("crashed %s, most recently %s", phrase.Plural(crashes, "time"), last), false
	})
	return fault.Evidence{}, nil
}

func randomCrashOn(d *fault.Dice) fault.Fault {
	if d.HasSimulatedDisks() {
		return RandomFileCrashes(d)
	}
	event := fault.Choose(d,
		// These events occur in every server and every run, or the fault causes them.
		fault.Weighted(3, target.OnSync),
		fault.Weighted(3, target.OnFileOp),
		fault.Weighted(3, target.OnAdminCommand),
		// These may not occur while the fault lasts.
		fault.Weighted(1, target.OnRename),
		fault.Weighted(1, target.OnSnapshot),
		fault.Weighted(1, target.OnNewLeader),
	)
	f := CrashOn{Event: event, Process: xrand.OneIn(d.Rand, 2)}
	f.Nodes = d.Store()
	if f.Event == target.OnNewLeader {
		f.Nodes = fault.EveryStore // any store may win the next election
	} else {
		f.Nodes = d.MaybeLeader(3, f.Nodes)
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

// RandomFileCrashes returns a fault that crashes all stores of a simulated system.
func RandomFileCrashes(d *fault.Dice) CrashOn {
	f := CrashOn{Event: target.OnSnapshot, Nodes: fault.EveryStore, Process: xrand.OneIn(d.Rand, processCrashOdds)}
	if xrand.OneIn(d.Rand, fileCrashOdds) {
		f.Event = target.OnFileOp
	}
	return f
}
