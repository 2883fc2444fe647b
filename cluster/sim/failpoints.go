package sim

import (
	"fmt"
	"slices"

	gofail "go.etcd.io/gofail/runtime"

	"ordeal/nemesis"
	"ordeal/world"
)

// gofail's failpoints are global to the process, which may run several simulations at once. A
// failpoint is therefore enabled when a simulation first needs it, and is never disabled. Each
// simulation decides in onFailpoint whether the failpoint affects one of its own stores.

// failpointState tracks the armed and the triggered failpoints.
type failpointState struct {
	armed     []armedFailpoint
	triggered []string
	// refuseSnapshot, if not nil, reports whether snapshot generation should fail now, independently of the
	// armed failpoints.
	refuseSnapshot func(on world.NodeID, region uint64) bool
}

type armedFailpoint struct {
	point string
	node  world.NodeID
	act   nemesis.Act
}

// Failpoints implements nemesis.FailpointControl.
func (c *Sim) Failpoints() []string { return Failpoints() }

// Failpoints returns the sorted names of the store's failpoints, which exclude planted bugs.
func Failpoints() []string {
	crashes, errs := nemesis.SplitPoints(slices.Sorted(slices.Values(gofail.List())))
	return append(crashes, errs...)
}

// snapshotFailpoint is the failpoint that makes a leader's snapshot generation fail.
const snapshotFailpoint = "errorBuildSnapshot"

// RefuseSnapshots installs a hook that makes snapshot generation fail whenever the hook returns
// true; the leader retries later. The hook is unaffected by Arm and Disarm.
func (c *Sim) RefuseSnapshots(refuse func(on world.NodeID, region uint64) bool) error {
	c.failpoints.refuseSnapshot = refuse
	return enableFailpoint(snapshotFailpoint)
}

// Arm implements nemesis.FailpointControl. A failpoint has one action at a time: a later call
// replaces the earlier action.
func (c *Sim) Arm(point string, n world.NodeID, act nemesis.Act) error {
	if err := enableFailpoint(point); err != nil {
		return err
	}
	c.failpoints.armed = slices.DeleteFunc(c.failpoints.armed, func(a armedFailpoint) bool { return a.point == point })
	c.failpoints.armed = append(c.failpoints.armed, armedFailpoint{point, n, act})
	return nil
}

func enableFailpoint(point string) error {
	if err := gofail.Enable(point, "return"); err != nil {
		return fmt.Errorf("enable failpoint %s: %w", point, err)
	}
	return nil
}

// Disarm implements nemesis.FailpointControl.
func (c *Sim) Disarm() []string {
	hit := c.failpoints.triggered
	c.failpoints.triggered, c.failpoints.armed = nil, nil
	return hit
}

// onFailpoint is called when a store reaches an enabled failpoint, and reports whether the operation
// should fail. It may also crash or stall the store.
func (c *Sim) onFailpoint(n world.NodeID, point string, region uint64) (fail bool) {
	c.notifyWaiters(nemesis.Condition{State: point, AtFailpoint: true}, nemesis.Match{Store: n, Region: region})
	i := slices.IndexFunc(c.failpoints.armed, func(a armedFailpoint) bool {
		return a.point == point && (a.node == nemesis.AnyNode || a.node == n)
	})
	if i < 0 {
		return point == snapshotFailpoint && c.failpoints.refuseSnapshot != nil && c.failpoints.refuseSnapshot(n, region)
	}
	switch act := c.failpoints.armed[i].act; act.Kind {
	case nemesis.ActCrash:
		panic(world.Crash{Node: n, Point: point}) // onCrash does the rest
	case nemesis.ActDelay:
		c.World.Stall(n, act.By)
		c.markTriggered(point)
	case nemesis.ActError:
		if !slices.Contains(c.failpoints.triggered, point) {
			c.failpoints.triggered = append(c.failpoints.triggered, point)
		}
		return true
	}
	return false
}

// hasErrorFailpoint reports whether a failpoint is armed to return errors on store n.
func (c *Sim) hasErrorFailpoint(n world.NodeID) bool {
	return slices.ContainsFunc(c.failpoints.armed, func(a armedFailpoint) bool {
		return a.act.Kind == nemesis.ActError && (a.node == nemesis.AnyNode || a.node == n)
	})
}

// markTriggered records that a one-shot failpoint has triggered, and disarms it.
func (c *Sim) markTriggered(point string) {
	c.failpoints.triggered = append(c.failpoints.triggered, point)
	c.failpoints.armed = slices.DeleteFunc(c.failpoints.armed, func(a armedFailpoint) bool { return a.point == point })
}

// onCrash is called when a failpoint or a disk failure has brought a node down.
func (c *Sim) onCrash(n world.NodeID, crash *world.Crash) {
	if slices.ContainsFunc(c.failpoints.armed, func(a armedFailpoint) bool { return a.point == crash.Point }) {
		c.markTriggered(crash.Point) // a failpoint, not a disk failure
	}
	if s := c.store(n); s != nil {
		s.downSince = c.World.Now()
		if s.store != nil { // nil during the first start
			s.lastPeers = s.store.Peers()
		}
	}
}
