package sim

import (
	"fmt"
	"slices"

	gofail "go.etcd.io/gofail/runtime"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// gofail's failpoints are global to the process, which may run several simulations at once. A
// failpoint is therefore enabled when a simulation first needs it, and is never disabled. Each
// simulation decides in onFailpoint whether the failpoint affects one of its own stores.

// failpoints is the component of [Sim] that decides what happens when a store reaches a failpoint.
type failpoints struct {
	sim *Sim
	// armed holds the actions, newest first. A crash or a delay disarms itself, and
	// an error does not.
	armed []*armedFailpoint
	// refuseSnapshot, if not nil, reports whether snapshot generation should fail now,
	// independently of the armed failpoints.
	refuseSnapshot func(storeID world.NodeID, region uint64) bool
	// compacting lists the regions whose leaders must compact their logs at their next tick.
	compacting []uint64
}

// armedFailpoint is the action that awaits a store at a failpoint.
type armedFailpoint struct {
	// point is the name of the failpoint.
	point string
	// node is the affected store, or target.AnyNode.
	node world.NodeID
	// act is a crash, a delay or an error.
	act target.Act
	// fired is set once the action has occurred.
	fired bool
}

// affects reports whether the failpoint is armed for store n.
func (a armedFailpoint) affects(n world.NodeID) bool { return a.node == target.AnyNode || a.node == n }

// Failpoints implements target.FailpointControl.
func (fp *failpoints) Failpoints() []string { return Failpoints() }

// Failpoints returns the sorted names of the store's failpoints, which exclude planted bugs.
func Failpoints() []string {
	sorted := slices.Sorted(slices.Values(gofail.List()))
	crashes, errs := target.SplitPoints(sorted)
	return append(crashes, errs...)
}

// snapshotFailpoint is the failpoint that makes a leader's snapshot generation fail.
const snapshotFailpoint = "errorBuildSnapshot"

// RefuseSnapshots installs a hook that makes snapshot generation fail whenever the hook returns
// true; the leader retries later. The hook is unaffected by Arm.
func (fp *failpoints) RefuseSnapshots(refuse func(storeID world.NodeID, region uint64) bool) error {
	fp.refuseSnapshot = refuse
	return enableFailpoint(snapshotFailpoint)
}

// compactFailpoint is the failpoint that makes a leader compact its whole log.
const compactFailpoint = "forceCompactLog"

// ForceCompaction makes a region's leader drop its applied entries at its next tick, so that a
// lagging follower needs a snapshot. Otherwise that would take hundreds of writes. A frozen or
// hibernating region waits. CancelCompactions cancels the request.
func (fp *failpoints) ForceCompaction(region uint64) error {
	fp.compacting = append(fp.compacting, region)
	return enableFailpoint(compactFailpoint)
}

// takeCompaction reports whether a compaction of the region was requested, and forgets the request.
func (fp *failpoints) takeCompaction(region uint64) bool {
	requests := len(fp.compacting)
	fp.compacting = slices.DeleteFunc(fp.compacting, func(id uint64) bool { return id == region })
	return len(fp.compacting) < requests
}

// CancelCompactions forgets the requests of ForceCompaction.
func (fp *failpoints) CancelCompactions() { fp.compacting = nil }

// Arm implements target.FailpointControl.
func (fp *failpoints) Arm(points []string, n world.NodeID, act target.Act) (disarm func() []string, err error) {
	var own []*armedFailpoint
	for _, point := range points {
		if err := enableFailpoint(point); err != nil {
			return nil, err
		}
		own = append(own, &armedFailpoint{point: point, node: n, act: act})
	}
	fp.armed = slices.Concat(own, fp.armed)
	return func() (fired []string) {
		for _, a := range own {
			fp.armed = xslices.Without(fp.armed, a)
			if a.fired {
				fired = append(fired, a.point)
			}
		}
		return fired
	}, nil
}

// enableFailpoint makes every store in the process call its onFailpoint at the point. It fails if
// the build has no such failpoint.
func enableFailpoint(point string) error {
	if err := gofail.Enable(point, "return"); err != nil {
		return fmt.Errorf("enable failpoint %s: %w", point, err)
	}
	return nil
}

// onFailpoint is called when a store reaches an enabled failpoint, and reports whether the
// operation should fail. It may also crash or stall the store.
func (fp *failpoints) onFailpoint(n world.NodeID, point string, region uint64) (fail bool) {
	if point == compactFailpoint {
		return fp.takeCompaction(region)
	}
	fp.sim.notifyWaiters(target.Condition{State: point, AtFailpoint: true}, target.Match{Store: n, Region: region})
	i := slices.IndexFunc(fp.armed, func(a *armedFailpoint) bool { return a.point == point && a.affects(n) })
	if i < 0 {
		if point != snapshotFailpoint || fp.refuseSnapshot == nil {
			return false
		}
		return fp.refuseSnapshot(n, region)
	}

	fp.armed[i].fired = true
	act := fp.armed[i].act
	if act.Kind != target.ActError {
		fp.armed = slices.Delete(fp.armed, i, i+1)
	}
	switch act.Kind {
	case target.ActCrash:
		panic(world.Crash{Node: n, Point: point}) // Sim.onCrash does the rest
	case target.ActDelay:
		fp.sim.World.Stall(n, act.By)
	case target.ActError:
		return true
	}
	return false
}
