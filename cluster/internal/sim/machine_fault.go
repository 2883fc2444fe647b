package sim

import (
	"fmt"
	"time"

	"ordeal/world"
)

// machineFaults is the component of [Sim] that injects pauses and faults of disks, clocks and
// links. It records when they are active, because invariants about progress hold only on healthy
// machines.
type machineFaults struct {
	sim *Sim
	// faults holds the faults of each machine, and those of the links under the key allLinks.
	faults map[world.NodeID]faultState
	// anyFault is the union of faults.
	anyFault faultState
	// resumedAt is when a node was last resumed, or ceased to be throttled.
	resumedAt world.Time
	// linkDelays holds the positive arguments of Delay, by sender and receiver.
	linkDelays map[[2]world.NodeID]time.Duration
	// failedOps counts the operations of each disk that its earlier faults have failed.
	failedOps map[world.NodeID]uint64
}

// healthyAfter is how long the effects of a fault can last after it has ended.
const healthyAfter = time.Second

// Healthy reports whether the cluster has been free of pauses, holds, throttles, disk faults,
// degraded links and clock jumps for at least one second.
func (mf *machineFaults) Healthy() bool { return mf.anyFault.isOver(mf.sim.World.Now()) }

// faultKind is a set of faults that make a cluster unhealthy.
type faultKind uint8

const (
	// faultPause is active while a node is paused.
	faultPause faultKind = 1 << iota
	// faultLinks is active while links are degraded. Partitions do not count.
	faultLinks
	// faultDisk is active while a disk has an injected fault.
	faultDisk
	// faultDrops is active while messages of chosen types are dropped.
	faultDrops
	// faultDelays is active while links have a constant delay.
	faultDelays
	// faultHold is active while a store's entries or tasks are held.
	faultHold
	// faultThrottle is active while the work of a store takes time.
	faultThrottle
)

// faultState describes the faults of one machine, of the links, or of the whole cluster.
type faultState struct {
	// active holds the faults that have not been healed.
	active faultKind
	// healthyFrom is when the effects of past faults end.
	healthyFrom world.Time
}

// isOver reports whether the faults and their effects have ended.
func (f faultState) isOver(now world.Time) bool { return f.active == 0 && now >= f.healthyFrom }

// allLinks is the key of machineFaults.faults that stands for the network.
const allLinks world.NodeID = 0

// setFault records whether a kind of fault is active on machine n, or on allLinks.
func (mf *machineFaults) setFault(n world.NodeID, kind faultKind, active bool) {
	f := mf.faults[n]
	if active == (f.active&kind != 0) {
		return
	}
	f.active ^= kind
	mf.faults[n] = f
	mf.markUnhealthy(n, healthyAfter)
	mf.anyFault.active = 0
	//tidy:maporder the union does not depend on the order
	for _, f := range mf.faults {
		mf.anyFault.active |= f.active
	}
}

// markUnhealthy makes machine n, or allLinks, count as unhealthy for at least d from now.
func (mf *machineFaults) markUnhealthy(n world.NodeID, d time.Duration) {
	f := mf.faults[n]
	f.healthyFrom = max(f.healthyFrom, mf.sim.World.Now().Add(d))
	mf.faults[n] = f
	mf.anyFault.healthyFrom = max(mf.anyFault.healthyFrom, f.healthyFrom)
}

// isHealthy is like Healthy for a single machine, or for allLinks.
func (mf *machineFaults) isHealthy(n world.NodeID) bool {
	return mf.faults[n].isOver(mf.sim.World.Now())
}

// Pause implements target.Pauses.
func (mf *machineFaults) Pause(n world.NodeID) error {
	mf.setFault(n, faultPause, mf.sim.World.Up(n))
	return mf.sim.World.Pause(n)
}

// StopClock implements target.StoppedClocks. Leases and PD's timestamps rely on clocks.
func (mf *machineFaults) StopClock(n world.NodeID) bool {
	if mf.sim.store(n) == nil || !mf.sim.World.Paused(n) || mf.sim.UsesLeases(n) {
		return false
	}
	mf.sim.World.StopClock(n)
	return true
}

// Resume implements target.Pauses.
func (mf *machineFaults) Resume(n world.NodeID) (waiting uint64) {
	mf.endPause(n)
	return mf.sim.World.Resume(n)
}

// endPause records that a node is not paused, because it is resumed or has stopped.
func (mf *machineFaults) endPause(n world.NodeID) {
	if mf.faults[n].active&faultPause != 0 {
		mf.resumedAt = mf.sim.World.Now()
	}
	mf.setFault(n, faultPause, false)
}

// setThrottled records whether the work of a store takes time.
func (mf *machineFaults) setThrottled(n world.NodeID, isThrottled bool) {
	if mf.isThrottled(n) && !isThrottled {
		mf.resumedAt = mf.sim.World.Now()
	}
	mf.setFault(n, faultThrottle, isThrottled)
}

// isThrottled reports whether the work of a store takes time. Its ticks may then be arbitrarily late.
func (mf *machineFaults) isThrottled(n world.NodeID) bool {
	return mf.faults[n].active&faultThrottle != 0
}

// InjectDiskFault implements target.Disks.
func (mf *machineFaults) InjectDiskFault(n world.NodeID, d world.DiskFault) error {
	mf.setFault(n, faultDisk, d != world.DiskFault{})
	disk := mf.sim.disk(n)
	if disk == nil {
		return fmt.Errorf("node %d has no disk", n)
	}
	if s := mf.sim.store(n); s != nil {
		s.diskFault = d
	}
	mf.failedOps[n] += disk.ClearFaults()
	disk.InjectFault(d)
	return mf.sim.World.InjectDiskFault(n, d)
}

// DiskOperationsAffected implements target.Disks.
func (mf *machineFaults) DiskOperationsAffected(n world.NodeID) uint64 {
	sum := mf.failedOps[n] + mf.sim.World.DiskOperationsAffected(n)
	if disk := mf.sim.disk(n); disk != nil {
		sum += disk.FailedOps()
	}
	return sum
}

// JumpClock implements target.Simulator.
// A jump has no end to wait for, so the machine counts as unhealthy for healthyAfter.
func (mf *machineFaults) JumpClock(n world.NodeID, delta time.Duration) error {
	mf.markUnhealthy(n, healthyAfter)
	return mf.sim.World.JumpClock(n, delta)
}

// DegradeLinks implements target.Links.
func (mf *machineFaults) DegradeLinks(owner string, n world.NodeID, f world.LinkFault) error {
	mf.setFault(allLinks, faultLinks, true)
	return mf.sim.World.DegradeLinks(owner, n, f)
}

// RestoreLinks implements target.Links.
// The links count as degraded until every owner has restored its own.
func (mf *machineFaults) RestoreLinks(owner string) world.LinkEffects {
	done := mf.sim.World.RestoreLinks(owner)
	mf.setFault(allLinks, faultLinks, mf.sim.World.LinksDegraded())
	return done
}

// Delay implements target.Latencies. The links count as degraded until the last late message has
// arrived.
func (mf *machineFaults) Delay(from, to world.NodeID, late time.Duration) {
	link := [2]world.NodeID{from, to}
	mf.markUnhealthy(allLinks, healthyAfter+mf.linkDelays[link])
	mf.linkDelays[link] = late
	if late == 0 {
		delete(mf.linkDelays, link)
	}
	mf.setFault(allLinks, faultDelays, len(mf.linkDelays) > 0)
	mf.sim.World.SetLinkDelay(from, to, late)
}

// LinksHealthy implements event.View.
func (mf *machineFaults) LinksHealthy() bool { return mf.isHealthy(allLinks) }
