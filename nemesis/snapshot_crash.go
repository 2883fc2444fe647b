package nemesis

import (
	"fmt"
	"strings"
	"time"

	"ordeal/world"
)

var snapshotCrashes = Family{
	Name:      "snapshot-crash",
	About:     "a store falls behind, and loses power while receiving a snapshot",
	weight:    2,
	busy:      time.Second,
	storesMin: 3,
	traits:    takesLinks | takesPoint | needsSpareStore,
	heal:      healSnapshotCrash,
	needs:     []requirement{needLinks, needFailpoints},
	generate:  randomSnapshotCrash,
	forms: []form{{
		text:      "snapshot-crash {Nodes} {Point}",
		prototype: snapshotCrash{},
		about: "isolates the store from the others. When the fault ends it is reconnected, and the first " +
			"store to reach the failpoint loses power",
		step: "isolates {Nodes} so that it needs a snapshot, and then crashes the first store that " +
			"reaches the failpoint {Point}",
	}},
	precondition:     func(o Options) bool { return len(snapshotPoints(o.CrashPoints)) > 0 },
	preconditionText: "crash points in the snapshot path",
}

// snapshotCrash isolates a store until it needs snapshots to catch up. After it is reconnected, it
// loses power at a failpoint in the middle of a snapshot, which can corrupt data that the follower
// already had.
type snapshotCrash struct {
	// Nodes selects the store to isolate: the first selected one that is up.
	Nodes Selector
	// Point is one of the names returned by FailpointControl.Failpoints.
	Point string
}

const (
	// snapshotCrashPoll is the interval at which a store that catches up is polled for the crash.
	snapshotCrashPoll = 20 * time.Millisecond
	// snapshotCrashPollsMax bounds the number of polls, and thus the delay of the next fault.
	snapshotCrashPollsMax = 75
	// snapshotCrashDowntime is how long the store then stays down.
	snapshotCrashDowntime = 100 * time.Millisecond
)

// apply isolates the store from the other stores. It can still reach clients and PD.
func (f snapshotCrash) apply(_ world.Proc, t Target) (Evidence, error) {
	requireFailpoint(t, f.Point)
	nodes := f.Nodes.resolveUp(t)
	f.Nodes.narrow(t, nodes[0])
	cutAll(t, nodes[:1], storesOf(t))
	return withoutEffect("s%d isolated so that it falls behind", nodes[0]), nil
}

// healSnapshotCrash removes all cuts, waits until a store reaches the failpoint, and restarts every
// store that is down. It does not need to know which store was isolated: the first to reach the
// failpoint is the one receiving snapshots.
func healSnapshotCrash(fault Fault, p world.Proc, t Target) (Evidence, error) {
	f := fault.(snapshotCrash)
	defer healNetwork(t) // even if arming fails
	// The failpoint is armed before the store is reconnected, so that no snapshot gets past it.
	if err := capability[FailpointControl](t).Arm(f.Point, AnyNode, Act{Kind: ActCrash}); err != nil {
		return Evidence{}, fmt.Errorf("arm %s: %w", f.Point, err)
	}
	countUp := func() int { return len(upOnly(t, storesOf(t))) }
	upBefore := countUp()
	healNetwork(t)

	for range snapshotCrashPollsMax {
		if countUp() < upBefore {
			break // a store has crashed
		}
		p.Sleep(snapshotCrashPoll)
	}
	p.Sleep(snapshotCrashDowntime)
	return disarm(crashAt{Point: f.Point}, p, t)
}

// randomSnapshotCrash relies on the family's precondition that there is a point to choose.
func randomSnapshotCrash(g *generator) Fault {
	points := snapshotPoints(g.opts.CrashPoints)
	return snapshotCrash{Nodes: g.store(), Point: points[g.rng.IntN(len(points))]}
}

// snapshotPoints returns the failpoints in the snapshot path.
func snapshotPoints(all []string) []string {
	return filter(all, func(p string) bool { return strings.Contains(p, "Snapshot") })
}
