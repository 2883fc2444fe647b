package sim

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ordeal/cluster"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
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
	// sources holds the active faults, oldest first.
	sources []*errorSource
	// requesting is set while a request for an error is scheduled.
	requesting bool
	// rng chooses the times and disks of the requests. It is nil until the first fault.
	rng *rand.Rand
	// log is the template for the log of each fault. The copies count their errors separately, but
	// share the map Hits, which thus covers the whole run.
	log *simdisk.FileErrors
}

// errorSource is one call of StartFileErrors.
type errorSource struct {
	// disks holds the disks whose operations may fail.
	disks []*simdisk.Disk
	log   simdisk.FileErrors
}

// StartFileErrors implements target.FileErrors. An error counts for the newest fault of its disk.
func (fe *fileErrors) StartFileErrors(nodes []world.NodeID) (stop func() (failed uint64, last string)) {
	if fe.rng == nil {
		fe.rng = fe.sim.World.NewRand("error requests", cluster.NemesisNode)
	}
	source := &errorSource{disks: xslices.Map(nodes, fe.sim.disk), log: *fe.log}
	fe.sources = append(fe.sources, source)
	fe.applyErrorSources(source.disks)
	if !fe.requesting {
		fe.scheduleErrorRequest()
	}
	return func() (uint64, string) {
		fe.sources = xslices.Without(fe.sources, source)
		fe.applyErrorSources(source.disks)
		return source.log.Count, source.log.Last
	}
}

// applyErrorSources gives each disk its newest fault.
func (fe *fileErrors) applyErrorSources(disks []*simdisk.Disk) {
	for _, disk := range disks {
		disk.StopErrors()
		for _, source := range fe.sources {
			if slices.Contains(source.disks, disk) {
				disk.StartErrors(&source.log)
			}
		}
	}
}

// scheduleErrorRequest requests errors from random disks, until there are none.
func (fe *fileErrors) scheduleErrorRequest() {
	fe.requesting = true
	fe.sim.World.After(time.Duration(fe.rng.Int64N(int64(2*errorRequestGap))), func() {
		fe.requesting = false
		var disks []*simdisk.Disk
		for _, source := range fe.sources {
			disks = append(disks, source.disks...)
		}
		if len(disks) > 0 {
			xrand.Pick(fe.rng, disks...).RequestError()
			fe.scheduleErrorRequest()
		}
	})
}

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
