package nemesis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/world"
)

var snapshotCrashes = Family{
	Name: "snapshot-crash", About: "a store is left behind, and loses power in the middle of a snapshot", Weight: 2,
	storesMin: 3, takes: takesLinks | takesPoint | asksRoom, heal: healSnapshotCrash, needs: []Capability{needLinks, needFailpoints}, draw: drawSnapshotCrash,
	forms: []form{{text: "snapshot-crash {Nodes} {Point}", is: SnapshotCrash{},
		about: "the store is cut off from the others. When the fault ends it hears them again, and the first store at the failpoint loses power"}},
	in:    func(o Options) bool { return len(snapshotPoints(o.CrashPoints)) > 0 },
	lacks: "crash points of snapshots",
}

// SnapshotCrash leaves a store behind: it hears nothing from other stores until it needs snapshots instead of their
// logs. When it hears them again, it loses power at a crash point in the middle of a snapshot. That can spoil data
// which the follower already had.
type SnapshotCrash struct {
	Nodes Selector
	// Point is the crash point, a name of FailpointControl.Failpoints.
	Point string
}

// A store that catches up is watched for the crash every lagLook, and lagLooks times at most, which bounds how late the
// next fault may come. It stays down for lagDown.
const (
	lagLook  = 20 * time.Millisecond
	lagLooks = 75
	lagDown  = 100 * time.Millisecond
)

// Apply cuts the store off from the other ones. It still reaches clients and PD.
func (f SnapshotCrash) Apply(_ world.Proc, t Target) (Evidence, error) {
	if why := cannotArm(t, f.Point); why != "" {
		return skipped("%s", why)
	}
	nodes, why := f.Nodes.up(t)
	if why != "" {
		return skipped("%s", why)
	}
	cutAll(t, nodes[:1], storesOf(t))
	return withoutEffect("s%d left behind", nodes[0]), nil
}

// healSnapshotCrash removes all cuts, waits until a store comes to the crash point, and starts every store that is
// down. The fault does not remember which store it cut off: the first one to come there is the one that gets snapshots.
func healSnapshotCrash(fault Fault, p world.Proc, t Target) (Evidence, error) {
	f := fault.(SnapshotCrash)
	defer healNetwork(t)
	if why := cannotArm(t, f.Point); why != "" {
		return skipped("%s", why)
	}
	if err := capability[FailpointControl](t).Arm(f.Point, AnyNode, Act{Kind: ActCrash}); err != nil {
		return Evidence{}, fmt.Errorf("arm %s: %w", f.Point, err)
	}
	were := len(upOnly(t, storesOf(t)))
	healNetwork(t)
	for look := 0; look < lagLooks && len(upOnly(t, storesOf(t))) >= were; look++ {
		p.Sleep(lagLook)
	}
	p.Sleep(lagDown)
	return disarm(CrashAt{Point: f.Point}, p, t)
}

func drawSnapshotCrash(d *generator) Fault {
	points := snapshotPoints(d.opts.CrashPoints)
	return SnapshotCrash{Nodes: d.store(), Point: points[d.rng.IntN(len(points))]}
}

// snapshotPoints are the crash points on the way of a snapshot.
func snapshotPoints(all []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(p string) bool { return !strings.Contains(p, "Snapshot") })
}
