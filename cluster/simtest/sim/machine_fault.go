package sim

import (
	"fmt"
	"time"

	"ordeal/world"
)

// machineFaults is the component of [Sim] that adds to the world's faults of disks, clocks and links.
type machineFaults struct {
	sim *Sim
	// failedOps counts the operations of each disk that its earlier faults have failed.
	failedOps map[world.NodeID]uint64
}

// StopClock implements target.Internals. Leases and PD's timestamps rely on clocks.
func (mf *machineFaults) StopClock(n world.NodeID) bool {
	if mf.sim.store(n) == nil || !mf.sim.World.Paused(n) || mf.sim.UsesLeases(n) {
		return false
	}
	mf.sim.World.StopClock(n)
	return true
}

// InjectDiskFault implements target.Disks.
func (mf *machineFaults) InjectDiskFault(n world.NodeID, d world.DiskFault) error {
	disk := mf.sim.disk(n)
	if disk == nil {
		return fmt.Errorf("node %d has no disk", n)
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

// Delay implements target.Latencies.
func (mf *machineFaults) Delay(from, to world.NodeID, late time.Duration) {
	mf.sim.World.SetLinkDelay(from, to, late)
}
