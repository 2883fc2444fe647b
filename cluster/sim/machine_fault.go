package sim

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// machines returns all nodes that have their own power and disk: stores and PD members. It includes
// removed PD members, which keep running and may still have active faults.
func (c *Sim) machines() []world.NodeID { return slices.Concat(c.Stores(), c.PDs(), c.retired) }

// healthyAfter is how long the effects of a fault can last after it has ended.
const healthyAfter = time.Second

// Healthy reports whether the cluster has been free of pauses, disk faults, degraded links and
// clock jumps for at least one second.
func (c *Sim) Healthy() bool { return c.isHealthy(wholeCluster) }

// faultKind is a set of faults that make a cluster unhealthy.
type faultKind uint8

const (
	faultPause faultKind = 1 << iota
	faultLinks
	faultDisk
)

// faultState holds the active faults of a machine, and the time at which the effects of its past
// faults end.
type faultState struct {
	active      faultKind
	healthyFrom world.Time
}

// wholeCluster is the key under which Sim.faults holds the faults of all machines and links.
const wholeCluster world.NodeID = 0

// beginFault marks a fault as active on machine n and on the cluster.
func (c *Sim) beginFault(n world.NodeID, t faultKind) {
	for _, on := range []world.NodeID{n, wholeCluster} {
		c.faults[on] = faultState{c.faults[on].active | t, c.faults[on].healthyFrom}
	}
}

func (c *Sim) endFault(t faultKind) {
	//tidy:maporder all of them are healed alike
	for n, f := range c.faults {
		if f.active&t != 0 {
			c.faults[n] = faultState{f.active &^ t, c.World.Now().Add(healthyAfter)}
		}
	}
}

// isHealthy is like Healthy for a single machine.
func (c *Sim) isHealthy(n world.NodeID) bool {
	return c.faults[n].active == 0 && c.World.Now() >= c.faults[n].healthyFrom
}

// Pause implements nemesis.Pauses.
func (c *Sim) Pause(n world.NodeID) error {
	c.beginFault(n, faultPause)
	return c.World.Pause(n)
}

// Resume implements nemesis.Pauses.
func (c *Sim) Resume() uint64 {
	if c.faults[wholeCluster].active&faultPause != 0 {
		c.resumedAt = c.World.Now()
	}
	c.endFault(faultPause)
	return uint64(xslices.Sum(c.machines(), c.World.ResumeNode))
}

// InjectDiskFault implements nemesis.Disks.
func (c *Sim) InjectDiskFault(n world.NodeID, d nemesis.DiskFault) error {
	c.beginFault(n, faultDisk)
	disk := c.disk(n)
	if disk == nil {
		return fmt.Errorf("node %d has no disk", n)
	}
	if s := c.store(n); s != nil {
		s.diskFault = d
	}
	disk.InjectFault(d)
	return c.World.InjectDiskFault(n, d)
}

// SupportsStorageFaults implements nemesis.Storage.
func (c *Sim) SupportsStorageFaults() {}

// HealDisks implements nemesis.Disks.
func (c *Sim) HealDisks() uint64 {
	c.endFault(faultDisk)
	for _, s := range c.stores {
		s.diskFault = nemesis.DiskFault{}
	}
	return xslices.Sum(c.machines(), func(n world.NodeID) uint64 { return c.World.HealDisk(n) + c.disk(n).ClearFaults() })
}

// JumpClock implements nemesis.Clocks.
func (c *Sim) JumpClock(n world.NodeID, by time.Duration) error {
	for _, on := range []world.NodeID{n, wholeCluster} {
		c.faults[on] = faultState{c.faults[on].active, c.World.Now().Add(healthyAfter)}
	}
	return c.World.JumpClock(n, by)
}

// DegradeLinks implements nemesis.LinkQuality.
func (c *Sim) DegradeLinks(family string, n world.NodeID, f nemesis.LinkFault) error {
	c.beginFault(wholeCluster, faultLinks)
	return c.World.DegradeLinks(family, n, f)
}

// RestoreLinks implements nemesis.LinkQuality.
func (c *Sim) RestoreLinks(family string) nemesis.LinkEffects {
	done := c.World.RestoreLinks(family)
	if !c.World.LinksDegraded() {
		c.endFault(faultLinks)
		c.linksHealthyFrom = c.faults[wholeCluster].healthyFrom
	}
	return done
}

// Tamper implements nemesis.PDFaults.
func (c *Sim) Tamper(f nemesis.LinkFault) {
	for _, n := range c.PDs() {
		c.World.Tamper(n, f)
	}
}

// EndTamper implements nemesis.PDFaults.
func (c *Sim) EndTamper() (done nemesis.LinkEffects) {
	for _, n := range c.PDs() {
		done.Add(c.World.EndTamper(n))
	}
	return done
}
