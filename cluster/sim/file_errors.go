package sim

import (
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	"ordeal/cluster"
	"ordeal/internal/engine/simdisk"
	"ordeal/internal/xrand"
	"ordeal/pd"
	"ordeal/world"
)

// errorRequestGap is the mean time between two errors that are requested from all disks together.
// The disks add errors during their recoveries and their rare activities.
const errorRequestGap = 100 * time.Millisecond

// fileErrors is the component of [Sim] that makes single file operations of stores and PD members
// fail, and restarts a node that stops because of that.
type fileErrors struct {
	sim *Sim
	// disks holds the disks whose operations may fail.
	disks []*simdisk.Disk
	// requesting is set while a request for an error is scheduled.
	requesting bool
	// rng chooses the times and disks of the requests. It is nil until the first fault.
	rng *rand.Rand
	// log records the errors. Its Count and Last cover those since the last call of EndFileErrors.
	log *simdisk.FileErrors
}

// StartFileErrors implements nemesis.FileErrors.
func (fe *fileErrors) StartFileErrors(n world.NodeID) {
	if fe.rng == nil {
		fe.rng = fe.sim.World.NewRand("error requests", cluster.NemesisNode)
	}
	disk := fe.sim.disk(n)
	disk.StartErrors(fe.log)
	fe.disks = append(fe.disks, disk)
	if !fe.requesting {
		fe.scheduleErrorRequest()
	}
}

// scheduleErrorRequest requests errors from random disks, until there are none.
func (fe *fileErrors) scheduleErrorRequest() {
	fe.requesting = true
	fe.sim.World.After(time.Duration(fe.rng.Int64N(int64(2*errorRequestGap))), func() {
		fe.requesting = false
		if len(fe.disks) > 0 {
			xrand.Pick(fe.rng, fe.disks...).RequestError()
			fe.scheduleErrorRequest()
		}
	})
}

// EndFileErrors implements nemesis.FileErrors.
func (fe *fileErrors) EndFileErrors() (failed uint64, last string) {
	for _, disk := range fe.disks {
		disk.StopErrors()
	}
	failed, last = fe.log.Count, fe.log.Last
	fe.disks = nil
	fe.log.Count = 0
	fe.log.Last = ""
	return failed, last
}

// FileErrors returns the number of failed operations so far, by activity, operation and kind of
// file.
func (fe *fileErrors) FileErrors() map[string]uint64 { return fe.log.Hits }

// restartAfterFileError restarts node n if it has stopped because of a failed file operation. Like
// restartAfterFileCrash, it reports a node that does not start, unless a fault of its disk explains
// that.
func (fe *fileErrors) restartAfterFileError(n world.NodeID, point string) {
	description, isFileError := strings.CutPrefix(point, simdisk.FileError)
	if !isFileError {
		return
	}
	err := fe.sim.Restart(n)
	if err != nil && !errors.Is(err, pd.ErrRemoved) {
		fe.sim.reportFailedRestart(n, description, err)
	}
}
