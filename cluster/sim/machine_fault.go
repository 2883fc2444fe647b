package sim

import (
	"fmt"
	"slices"
	"time"

	"ordeal/nemesis"
	"ordeal/world"
)

// machineFaults is the component of [Sim] that injects pauses and faults of disks, clocks and
// links. It records when they are active, because invariants about progress hold only on healthy
// machines.
type machineFaults struct {
	sim *Sim
	// faults holds the faults of individual machines, and their union under the key wholeCluster.
	faults map[world.NodeID]faultState
	// resumedAt is when nodes were last resumed.
	resumedAt world.Time
	// linksHealthyFrom is when the effects of past link faults end.
	linksHealthyFrom world.Time
	// linkDelayMax is the longest argument of Delay since EndDelays.
	linkDelayMax time.Duration
}

// machines returns all nodes that have their own power and disk: stores and PD members. It includes
// removed PD members, which keep running and may still have active faults.
func (mf *machineFaults) machines() []world.NodeID {
	return slices.Concat(mf.sim.Stores(), mf.sim.pdMachines())
}

// lastResume returns the time at which paused nodes were last resumed.
func (mf *machineFaults) lastResume() world.Time { return mf.resumedAt }

// healthyAfter is how long the effects of a fault can last after it has ended.
const healthyAfter = time.Second

// Healthy reports whether the cluster has been free of pauses, holds, disk faults, degraded links
// and clock jumps for at least one second.
func (mf *machineFaults) Healthy() bool { return mf.isHealthy(wholeCluster) }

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
)

// faultState describes the faults of one machine, or of the whole cluster.
type faultState struct {
	// active holds the faults that have not been healed.
	active faultKind
	// healthyFrom is when the effects of past faults end.
	healthyFrom world.Time
}

// wholeCluster is the key of machineFaults.faults that stands for all machines and links.
const wholeCluster world.NodeID = 0

// beginFault marks a fault as active on machine n and on the cluster.
func (mf *machineFaults) beginFault(n world.NodeID, kind faultKind) {
	for _, scope := range []world.NodeID{n, wholeCluster} {
		f := mf.faults[scope]
		f.active |= kind
		mf.faults[scope] = f
	}
}

// endFault marks a kind of fault as healed on all machines and on the cluster.
func (mf *machineFaults) endFault(kind faultKind) {
	//tidy:maporder all of them are healed alike
	for n, f := range mf.faults {
		if f.active&kind != 0 {
			healthyFrom := max(f.healthyFrom, mf.sim.World.Now().Add(healthyAfter))
			mf.faults[n] = faultState{active: f.active &^ kind, healthyFrom: healthyFrom}
		}
	}
}

// isHealthy is like Healthy for a single machine.
func (mf *machineFaults) isHealthy(n world.NodeID) bool {
	return mf.faults[n].active == 0 && mf.sim.World.Now() >= mf.faults[n].healthyFrom
}

// Pause implements nemesis.Pauses.
func (mf *machineFaults) Pause(n world.NodeID) error {
	mf.beginFault(n, faultPause)
	return mf.sim.World.Pause(n)
}

// Resume implements nemesis.Pauses.
// It resumes all machines.
func (mf *machineFaults) Resume() uint64 {
	if mf.faults[wholeCluster].active&faultPause != 0 {
		mf.resumedAt = mf.sim.World.Now()
	}
	mf.endFault(faultPause)
	var sum uint64
	for _, n := range mf.machines() {
		sum += uint64(mf.sim.World.ResumeNode(n))
	}
	return sum
}

// InjectDiskFault implements nemesis.Disks.
func (mf *machineFaults) InjectDiskFault(n world.NodeID, d nemesis.DiskFault) error {
	mf.beginFault(n, faultDisk)
	disk := mf.sim.disk(n)
	if disk == nil {
		return fmt.Errorf("node %d has no disk", n)
	}
	if s := mf.sim.store(n); s != nil {
		s.diskFault = d
	}
	disk.InjectFault(d)
	return mf.sim.World.InjectDiskFault(n, d)
}

// SupportsStorageFaults implements nemesis.Storage.
func (mf *machineFaults) SupportsStorageFaults() {}

// SupportsDelayPatterns implements nemesis.DelayPatterns.
func (mf *machineFaults) SupportsDelayPatterns() {}

// HealDisks implements nemesis.Disks.
func (mf *machineFaults) HealDisks() uint64 {
	mf.endFault(faultDisk)
	for _, s := range mf.sim.allStores() {
		s.diskFault = nemesis.DiskFault{}
	}
	var sum uint64
	for _, n := range mf.machines() {
		sum += mf.sim.World.HealDisk(n)
		sum += mf.sim.disk(n).ClearFaults()
	}
	return sum
}

// JumpClock implements nemesis.Clocks.
// A jump has no end to wait for, so the machine counts as unhealthy for healthyAfter.
func (mf *machineFaults) JumpClock(n world.NodeID, delta time.Duration) error {
	for _, scope := range []world.NodeID{n, wholeCluster} {
		f := mf.faults[scope]
		f.healthyFrom = mf.sim.World.Now().Add(healthyAfter)
		mf.faults[scope] = f
	}
	return mf.sim.World.JumpClock(n, delta)
}

// DegradeLinks implements nemesis.LinkQuality.
func (mf *machineFaults) DegradeLinks(family string, n world.NodeID, f nemesis.LinkFault) error {
	mf.beginFault(wholeCluster, faultLinks)
	return mf.sim.World.DegradeLinks(family, n, f)
}

// RestoreLinks implements nemesis.LinkQuality.
// The links count as degraded until every family has restored its own.
func (mf *machineFaults) RestoreLinks(family string) nemesis.LinkEffects {
	done := mf.sim.World.RestoreLinks(family)
	if !mf.sim.World.LinksDegraded() {
		mf.endFault(faultLinks)
		mf.linksHealthyFrom = max(mf.linksHealthyFrom, mf.faults[wholeCluster].healthyFrom)
	}
	return done
}

// Delay implements nemesis.Latencies.
func (mf *machineFaults) Delay(from, to world.NodeID, late time.Duration) {
	mf.beginFault(wholeCluster, faultDelays)
	mf.linkDelayMax = max(mf.linkDelayMax, late)
	mf.sim.World.SetLinkDelay(from, to, late)
}

// EndDelays implements nemesis.Latencies. The links count as degraded until the last late message has
// arrived.
func (mf *machineFaults) EndDelays() (late uint64) {
	if mf.faults[wholeCluster].active&faultDelays == 0 {
		return 0
	}
	mf.endFault(faultDelays)
	f := mf.faults[wholeCluster]
	f.healthyFrom = f.healthyFrom.Add(mf.linkDelayMax)
	mf.faults[wholeCluster] = f
	mf.linksHealthyFrom = f.healthyFrom
	mf.linkDelayMax = 0
	return mf.sim.World.EndLinkDelays()
}

// setDropping records whether messages of chosen types are being dropped.
func (mf *machineFaults) setDropping(active bool) {
	switch {
	case active:
		mf.beginFault(wholeCluster, faultDrops)
	case mf.faults[wholeCluster].active&faultDrops != 0:
		mf.endFault(faultDrops)
		mf.linksHealthyFrom = max(mf.linksHealthyFrom, mf.faults[wholeCluster].healthyFrom)
	}
}

// LinksHealthy implements event.View.
func (mf *machineFaults) LinksHealthy() bool {
	const linkFaults = faultLinks | faultDrops | faultDelays
	return mf.faults[wholeCluster].active&linkFaults == 0 && mf.sim.World.Now() >= mf.linksHealthyFrom
}
