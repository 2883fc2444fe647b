package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ordeal/cluster"
	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// crashRequestGap is the mean time between two crashes that are requested from the disks of all
// stores together. The disks add crashes during their recoveries and their rare activities.
const crashRequestGap = 150 * time.Millisecond

// fileCrashes is the component of [Sim] that crashes stores at the file operations of their disks,
// and restarts them at once.
type fileCrashes struct {
	sim *Sim
	// loops holds the active faults, oldest first.
	loops []*crashLoop
	// requesting is set while a request for a crash is scheduled.
	requesting bool
	// rng chooses the times and disks of the requests. It is nil until the first fault.
	rng *rand.Rand
	// hits counts all crashes of the run; see simdisk.FileCrashes.
	hits map[string]uint64
}

// crashLoop is one call of StartTargetedCrashes.
type crashLoop struct {
	simdisk.FileCrashes
	// disks holds the disks that may crash.
	disks []*simdisk.Disk
	// ofAllStores is set if every running store has the crashes, so that a new store gets them too.
	ofAllStores bool
	// crashes counts the crashes so far, and last describes the last one.
	crashes uint64
	last    string
}

// StartTargetedCrashes implements target.TargetedCrashes. The event must be a file operation. Of
// several faults on one disk, the newest applies.
func (fc *fileCrashes) StartTargetedCrashes(
	nodes []world.NodeID, on target.CrashEvent, powerLoss bool,
) (stop func() (crashes uint64, last string)) {
	c := simdisk.FileCrashes{PowerLoss: powerLoss, Hits: fc.hits}
	switch on {
	case target.OnFileOp:
	case target.OnSync:
		c.Op = engine.OpSyncFile
	case target.OnRename:
		c.Op = engine.OpRenameFile
	case target.OnSnapshot:
		c.SnapshotsOnly = true
	default:
		panic(fmt.Sprintf("cluster: unsupported crash event %d", on))
	}
	isSpared := func(s *simStore) bool { return fc.sim.World.Up(s.id) && !slices.Contains(nodes, s.id) }
	loop := &crashLoop{
		FileCrashes: c,
		disks:       xslices.Map(nodes, fc.sim.disk),
		ofAllStores: !slices.ContainsFunc(fc.sim.stores, isSpared),
	}
	fc.loops = append(fc.loops, loop)
	fc.applyCrashLoops(loop.disks...)

	if fc.rng == nil {
		fc.rng = fc.sim.World.NewRand("crash requests", cluster.NemesisNode)
	}
	if !fc.requesting && !c.SnapshotsOnly {
		fc.scheduleCrashRequest()
	}
	return func() (uint64, string) {
		fc.loops = xslices.Without(fc.loops, loop)
		fc.applyCrashLoops(loop.disks...)
		return loop.crashes, loop.last
	}
}

// crashLoopOf returns the fault that applies to a disk, or nil.
func (fc *fileCrashes) crashLoopOf(disk *simdisk.Disk) *crashLoop {
	for _, loop := range slices.Backward(fc.loops) {
		if slices.Contains(loop.disks, disk) {
			return loop
		}
	}
	return nil
}

// applyCrashLoops gives each disk the fault that applies to it.
func (fc *fileCrashes) applyCrashLoops(disks ...*simdisk.Disk) {
	for _, disk := range disks {
		if loop := fc.crashLoopOf(disk); loop != nil {
			disk.StartCrashes(loop.FileCrashes)
		} else {
			disk.StopCrashes()
		}
	}
}

// includeNewStore extends crashes of all stores to one that has just started for the first time.
func (fc *fileCrashes) includeNewStore(disk *simdisk.Disk) {
	for _, loop := range fc.loops {
		if loop.ofAllStores {
			loop.disks = append(loop.disks, disk)
		}
	}
	fc.applyCrashLoops(disk)
}

// scheduleCrashRequest requests crashes from random disks, until there are none.
func (fc *fileCrashes) scheduleCrashRequest() {
	fc.requesting = true
	fc.sim.World.After(time.Duration(fc.rng.Int64N(int64(2*crashRequestGap))), func() {
		fc.requesting = false
		var disks []*simdisk.Disk
		for _, loop := range fc.loops {
			disks = append(disks, loop.disks...)
		}
		if len(disks) > 0 {
			xrand.Pick(fc.rng, disks...).RequestCrash()
			fc.scheduleCrashRequest()
		}
	})
}

// restartAfterFileCrash restarts node n if it has crashed at a file operation. A store that does
// not start stays down until a fault is healed, which reports the error if it persists. Unless a
// fault of the disk explains the error, Sim.OnFailedRestart receives it at once.
func (fc *fileCrashes) restartAfterFileCrash(n world.NodeID, point string) {
	description, isFileCrash := strings.CutPrefix(point, simdisk.FileCrash)
	if !isFileCrash {
		return
	}
	loop := fc.crashLoopOf(fc.sim.disk(n))
	loop.crashes++
	loop.last = fmt.Sprintf("on %s: %s", cluster.StoreName(n), description)
	err := fc.sim.Restart(n)
	if err == nil {
		return
	}
	loop.last += fmt.Sprintf(", and it did not start: %v", err)
	fc.sim.reportFailedRestart(n, description, err)
}

// reportFailedRestart calls OnFailedRestart, unless the node's disk has a fault or was damaged.
func (c *Sim) reportFailedRestart(n world.NodeID, crash string, err error) {
	s := c.store(n)
	isLost := s != nil && s.lost
	isSound := !isLost && !c.disk(n).HasFailingFault() && !c.hasCorruption(n) && len(c.wiped) == 0
	if c.OnFailedRestart != nil && isSound {
		c.OnFailedRestart(n, crash, err)
	}
}
