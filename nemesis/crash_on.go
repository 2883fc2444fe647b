package nemesis

import (
	"ordeal/world"
)

var targetedCrashes = Variant{
	Name:      "crash/on",
	About:     "a store crashes repeatedly, each time at a file operation or a leader change",
	weight:    3,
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

// CrashEvent is an event that triggers a crash.
type CrashEvent uint8

// The events that can trigger a crash.
const (
	// OnSync triggers at the start of a sync, when the data is written but not yet durable. In
	// simulated time, every event that is a file operation triggers either before or after the
	// operation.
	OnSync CrashEvent = iota + 1
	// OnRename triggers before or after a rename.
	OnRename
	// OnSnapshot triggers at an operation on a file whose name suggests a snapshot.
	OnSnapshot
	// OnNewLeader triggers when a store reports that it is the leader.
	OnNewLeader
	// OnFileOp triggers at a sync, rename, creation, write, truncation or removal. It prefers the kinds
	// of files and operations at which the run has not crashed yet.
	OnFileOp
	// OnAdminCommand runs admin commands on the store, and triggers at a file operation during one.
	OnAdminCommand
)

// needs returns the capabilities required to observe or provoke the event. needsOf calls it.
func (e CrashEvent) needs() []requirement {
	switch e {
	case OnNewLeader:
		return []requirement{needLeader, needProcesses}
	case OnAdminCommand:
		return []requirement{needAdminCommands, needProcesses}
	}
	return nil
}

// TargetedCrashes is implemented by targets that can crash a node at a chosen event.
type TargetedCrashes interface {
	// StartTargetedCrashes repeatedly crashes each node at an event and restarts it immediately, so
	// crashes hit recovery as well as normal operation. In the meantime the node may be throttled,
	// or sent admin commands that provoke the event. stop ends that, and returns the number of crashes
	// and the location of the last one.
	StartTargetedCrashes(nodes []world.NodeID, on CrashEvent, powerLoss bool) (stop func() (crashes uint64, last string))
}

// CrashOn crashes a store in the middle of an update to its disk. Crashes at random times
// rarely hit these windows.
type CrashOn struct {
	// Event triggers each crash.
	Event CrashEvent
	// Nodes selects the stores. Those that are down when the fault starts are left alone.
	Nodes Selector
	// Process kills only the process, so that unsynced writes survive.
	Process bool
}

// apply starts the crash loop. The evidence is collected when the fault is healed.
func (f CrashOn) apply(_ world.Proc, t Target) (Evidence, error) {
	up := f.Nodes.resolveUp(t)
	atRisk := up
	if len(up) == len(upOnly(t, storesOf(t))) {
		atRisk = []world.NodeID{AnyNode} // a store that joins may get the crashes too
	}
	addRisk(t, risk{nodes: atRisk, causes: []StopCause{StopAtEvent}})
	stop := capability[TargetedCrashes](t).StartTargetedCrashes(up, f.Event, !f.Process)
	impair(t, world.NodeDisturbed, up, func() Evidence {
		crashes, last := stop()
		if crashes == 0 {
			return withoutEffect("the event did not occur")
		}
		return withEffect("crashed %s, most recently %s", Plural(crashes, "time"), last)
	})
	return Evidence{}, nil
}

// randomCrashOn kills only the process in half of the faults. Unless the event is an election, it
// aims a third of them at a leader.
func randomCrashOn(g *generator) Fault {
	if g.hasSimulatedDisks() {
		return g.randomFileCrashes()
	}
	// The weights favor the events that occur in every server and every run.
	event := choose(g,
		weighted(4, OnSync),
		weighted(1, OnRename),
		weighted(2, OnSnapshot),
		weighted(1, OnNewLeader),
		weighted(4, OnFileOp),
		weighted(3, OnAdminCommand),
	)
	f := CrashOn{Event: event, Process: g.rng.IntN(2) == 0}
	f.Nodes = g.store()
	if f.Event == OnNewLeader {
		f.Nodes = everyStore // any store may win the next election
	} else {
		f.Nodes = g.maybeLeader(3, f.Nodes)
	}
	return f
}
