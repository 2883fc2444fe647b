package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ordeal/cluster"
	"ordeal/internal/engine"
	"ordeal/internal/engine/simdisk"
	"ordeal/internal/xrand"
	"ordeal/nemesis"
	"ordeal/world"
)

// crashRequestGap is the mean time between two crashes that are requested from the disks of all stores
// together. The disks add crashes during their recoveries and their rare activities.
const crashRequestGap = 150 * time.Millisecond

// fileCrashes is the component of [Sim] that crashes stores at the file operations of their disks, and
// restarts them at once.
type fileCrashes struct {
	sim *Sim
	// disks holds the disks that may crash.
	disks []*simdisk.Disk
	// ofAllStores holds the crashes that a new store gets. It is nil unless every running store has them.
	ofAllStores *simdisk.FileCrashes
	// requesting is set while a request for a crash is scheduled.
	requesting bool
	// rng chooses the times and disks of the requests. It is nil until the first fault.
	rng *rand.Rand
	// hits counts all crashes of the run; see simdisk.FileCrashes.
	hits map[string]uint64
	// crashes counts the crashes since the last call of EndTargetedCrashes.
	crashes uint64
	// last describes the last of those crashes.
	last string
}

// StartTargetedCrashes implements nemesis.TargetedCrashes. The event must be a file operation.
func (fc *fileCrashes) StartTargetedCrashes(n world.NodeID, on nemesis.CrashEvent, powerLoss bool) {
	c := simdisk.FileCrashes{PowerLoss: powerLoss, Hits: fc.hits}
	switch on {
	case nemesis.OnFileOp:
	case nemesis.OnSync:
		c.Op = engine.OpSyncFile
	case nemesis.OnRename:
		c.Op = engine.OpRenameFile
	case nemesis.OnSnapshot:
		c.SnapshotsOnly = true
	default:
		panic(fmt.Sprintf("cluster: unsupported crash event %d", on))
	}
	disk := fc.sim.disk(n)
	disk.StartCrashes(c)
	fc.disks = append(fc.disks, disk)
	isSpared := func(s *simStore) bool { return fc.sim.World.Up(s.id) && !slices.Contains(fc.disks, s.disk) }
	if !slices.ContainsFunc(fc.sim.stores, isSpared) {
		fc.ofAllStores = &c
	}

	if fc.rng == nil {
		fc.rng = fc.sim.World.NewRand("crash requests", cluster.NemesisNode)
	}
	if !fc.requesting && !c.SnapshotsOnly {
		fc.scheduleCrashRequest()
	}
}

// includeNewStore extends crashes of all stores to one that has just started for the first time.
func (fc *fileCrashes) includeNewStore(disk *simdisk.Disk) {
	if fc.ofAllStores != nil {
		disk.StartCrashes(*fc.ofAllStores)
		fc.disks = append(fc.disks, disk)
	}
}

// scheduleCrashRequest requests crashes from random disks, until there are none.
func (fc *fileCrashes) scheduleCrashRequest() {
	fc.requesting = true
	fc.sim.World.After(time.Duration(fc.rng.Int64N(int64(2*crashRequestGap))), func() {
		fc.requesting = false
		if len(fc.disks) > 0 {
			xrand.Pick(fc.rng, fc.disks...).RequestCrash()
			fc.scheduleCrashRequest()
		}
	})
}

// EndTargetedCrashes implements nemesis.TargetedCrashes.
func (fc *fileCrashes) EndTargetedCrashes() (crashes uint64, last string) {
	for _, disk := range fc.disks {
		disk.StopCrashes()
	}
	crashes, last = fc.crashes, fc.last
	fc.disks = nil
	fc.ofAllStores = nil
	fc.crashes = 0
	fc.last = ""
	return crashes, last
}

// FileCrashes returns the number of crashes so far, by activity, file operation and kind of file.
func (fc *fileCrashes) FileCrashes() map[string]uint64 { return fc.hits }

// restartAfterFileCrash restarts node n if it has crashed at a file operation. A store that does not
// start stays down until a fault is healed, which reports the error if it persists. Unless a fault of the
// disk explains the error, Sim.OnFailedRestart receives it at once.
func (fc *fileCrashes) restartAfterFileCrash(n world.NodeID, point string) {
	description, isFileCrash := strings.CutPrefix(point, simdisk.FileCrash)
	if !isFileCrash {
		return
	}
	fc.crashes++
	fc.last = fmt.Sprintf("on %s: %s", cluster.StoreName(n), description)
	err := fc.sim.Restart(n)
	if err == nil {
		return
	}
	fc.last += fmt.Sprintf(", and it did not start: %v", err)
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
