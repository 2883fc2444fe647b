package engine

import (
	"ordeal/internal/xrand"
	"ordeal/world"
)

// A simulated disk can crash its node at any file operation. Pebble cannot be stopped in the middle of
// its work, so the disk instead lets the current activity, such as a flush, run to its end. Meanwhile
// it saves a copy of its files at one operation (crash_point.go). It then panics, before the node can
// see a result, and replaces its files with that copy (crash_image.go).
//
// The choice is reproducible because the node waits for every activity, and because Pebble's
// goroutines perform no other file operations concurrently, apart from writes to unfinished tables.

// activity is a piece of a disk's work that consists of file operations.
type activity string

const (
	syncActivity       activity = "log sync"
	flushActivity      activity = "flush"
	compactionActivity activity = "compaction"
	recyclingActivity  activity = "log recycling"
	reclaimActivity    activity = "reclaim"
	stagingActivity    activity = "staging"
	ingestionActivity  activity = "ingestion"
	excisionActivity   activity = "excision"
	formatActivity     activity = "format change"
	recoveryActivity   activity = "recovery"
	// readActivity stands for the reads between the other activities.
	readActivity activity = "serving"
)

// crashOdds holds, for each activity that a node starts by itself, the n for which one in n crashes.
// Rare activities crash most often.
var crashOdds = map[activity]int{
	flushActivity:     8,
	reclaimActivity:   8,
	stagingActivity:   24,
	ingestionActivity: 1,
	excisionActivity:  2,
	formatActivity:    2,
	recoveryActivity:  4,
}

// provokedActivities lists the activities that RequestCrash starts, in proportion to their frequency.
var provokedActivities = []activity{
	syncActivity,
	flushActivity,
	compactionActivity, compactionActivity,
	recyclingActivity,
	reclaimActivity, reclaimActivity,
}

const (
	// recoveryCrashesMax bounds the consecutive recoveries that crash.
	recoveryCrashesMax = 3
	// One in processKillOdds crashes kills only the process, even with FileCrashes.PowerLoss.
	processKillOdds = 3
	// One in newSegmentOdds requested crashes waits until the log has started a new segment.
	newSegmentOdds = 4
	// recyclingRoundsMax bounds the rounds of log recycling before such a segment. The first round
	// releases files, and the second makes them available.
	recyclingRoundsMax = 2
	// One in fallbackOdds activities that have a fallback use it without need.
	fallbackOdds = 5
)

// FileCrashes selects the file operations at which a simulated disk crashes its node.
type FileCrashes struct {
	// Op, unless it is empty, restricts the crashes to one kind of operation.
	Op FileOp
	// SnapshotsOnly restricts the crashes to the staging and ingestion of tables, and to the recovery
	// from such a crash.
	SnapshotsOnly bool
	// PowerLoss makes most crashes power losses. The others kill only the process, which leaves
	// unsynced data for a later power loss to destroy.
	PowerLoss bool
	// Hits counts the crashes by activity, operation and kind of file. The disk updates it, and
	// prefers the least frequent. Several disks may share it.
	Hits map[string]uint64
}

// crashState is the state of a disk between StartCrashes and StopCrashes.
type crashState struct {
	FileCrashes
	// requested is set if one of the next syncs must crash.
	requested bool
	// prepared is set once the log has been prepared for that crash.
	prepared bool
	// consecutive counts the crashes since the last recovery that completed.
	consecutive int
	// awaitsPowerLoss is set if the last crash has kept the page cache, and the next one must not.
	awaitsPowerLoss bool
}

// FileCrash starts the Point of the world.Crash of a node that has crashed at a file operation.
const FileCrash = "file operation: "

// crashError is the value with which a disk panics to crash its node.
type crashError struct {
	// prefix is FileCrash or FileError.
	prefix      string
	description string
}

var _ world.DiskFailure = crashError{}

// Error implements error.
func (e crashError) Error() string { return "engine: " + e.description }

// DiskFailure implements world.DiskFailure.
func (e crashError) DiskFailure() string { return e.prefix + e.description }

// StartCrashes makes the disk crash its node at random file operations, until StopCrashes. Rand must
// not be nil. A crash is a panic with a world.DiskFailure, which FinishCrash must follow.
func (d *SimDisk) StartCrashes(c FileCrashes) { d.crashes = &crashState{FileCrashes: c} }

// StopCrashes ends the crashes of StartCrashes, if any.
func (d *SimDisk) StopCrashes() { d.crashes = nil }

// RequestCrash makes one of the next syncs crash, either while it writes the log or in other work
// that a real disk may do at any time, such as a compaction. It does nothing unless StartCrashes
// allows such crashes.
func (d *SimDisk) RequestCrash() {
	if d.crashes != nil && !d.crashes.SnapshotsOnly {
		d.crashes.requested = true
	}
}

// provokeCrash performs the next step of a requested crash, if there is one.
func (d *SimDisk) provokeCrash() {
	c := d.crashes
	if c == nil || !c.requested || d.fs.refusesNewFiles() {
		return
	}
	s := d.flusher
	if !c.prepared && !c.awaitsPowerLoss && xrand.OneIn(d.Rand, newSegmentOdds) {
		c.prepared = true
		for range d.Rand.IntN(recyclingRoundsMax + 1) {
			s.recycleLog()
		}
		s.log.log.Roll()
		return
	}

	a := xrand.Pick(d.Rand, provokedActivities...)
	if c.prepared || c.awaitsPowerLoss {
		a = syncActivity // a flush would hide what the earlier step has left
	}
	c.requested = false
	c.prepared = false
	defer d.beginCrash(a)()
	s.provoke(a)
}

// provoke performs an activity that is not due.
func (s *flushScheduler) provoke(a activity) {
	switch a {
	case syncActivity:
		// A real disk releases segments while later commits are not durable yet.
		_, err := s.log.release(s.db)
		panicIfFailed(err, "release log after commit %d", s.committed.Load())
		panicIfFailed(s.syncLog(), "sync after commit %d", s.committed.Load())
	case flushActivity:
		s.flush()
	case compactionActivity:
		*s.flushes = compactFlushes
		s.flush()
	case recyclingActivity:
		for range recyclingRoundsMax + 1 {
			s.recycleLog()
		}
	case reclaimActivity:
		s.flush()
		s.shrinkLog()
	}
}

// forcesFallback reports whether the engine must take a path that is otherwise only for a damaged disk.
// Damage and a crash would hardly ever coincide there. It returns false if d is nil.
func (d *SimDisk) forcesFallback() bool {
	return d != nil && (d.crashes != nil || d.errors != nil) && xrand.OneIn(d.Rand, fallbackOdds)
}

// beginActivity marks the start of an activity, which may crash or fail. The caller must defer the
// returned function. beginActivity does nothing if d is nil, as it is for the engine of a real disk.
func (d *SimDisk) beginActivity(a activity) (end func()) {
	switch {
	case d == nil || d.busy || (d.crashes == nil && d.errors == nil):
		return func() {}
	case d.mayCrash(a):
		return d.beginCrash(a)
	case d.mayFail(a):
		return d.beginErrors(a)
	}
	return d.enterActivity()
}

// enterActivity marks the disk as busy until the returned function is called.
func (d *SimDisk) enterActivity() (leave func()) {
	d.busy = true
	d.fs.setErrorPicker(nil) // a read that is still waiting to fail
	return func() { d.busy = false }
}

// mayCrash reports whether an activity that the node has started must crash.
func (d *SimDisk) mayCrash(a activity) bool {
	c := d.crashes
	if c == nil {
		return false
	}
	allowed := !c.SnapshotsOnly || a == stagingActivity || a == ingestionActivity || c.consecutive > 0
	if allowed && c.consecutive <= recoveryCrashesMax && xrand.OneIn(d.Rand, crashOdds[a]) {
		return true
	}
	c.consecutive = 0
	return false
}

// beginCrash marks the start of an activity that crashes at one of its file operations, unless none of
// them qualifies. The caller must defer the returned function, which panics to crash the node.
func (d *SimDisk) beginCrash(a activity) (end func()) {
	c := d.crashes
	picker := &crashPicker{
		disk:      d,
		rng:       d.Rand,
		activity:  a,
		powerLoss: c.PowerLoss && (c.awaitsPowerLoss || !xrand.OneIn(d.Rand, processKillOdds)),
		durable:   d.writeDurableCommits(),
		visits:    map[crashPoint]int{},
	}
	leave := d.enterActivity()
	d.fs.setPicker(picker)
	return func() {
		leave()
		d.fs.setPicker(nil)
		// A failure of the activity takes precedence, because it may be a bug.
		if failure := recover(); failure != nil {
			panic(failure)
		}
		if picker.image == nil || d.db == nil {
			c.consecutive = 0
			return
		}
		d.crashAt(picker)
	}
}

// crashAt records the crash that picker has chosen, and panics.
func (d *SimDisk) crashAt(picker *crashPicker) {
	c := d.crashes
	d.image = picker.image
	c.Hits[picker.point.situation()]++
	c.consecutive++
	c.awaitsPowerLoss = c.PowerLoss && !picker.powerLoss
	if picker.powerLoss {
		panic(crashError{prefix: FileCrash, description: "power loss " + picker.point.String()})
	}
	if c.awaitsPowerLoss {
		c.requested = true // tests whether recovery makes the content of the page cache durable
	}
	panic(crashError{prefix: FileCrash, description: "process killed " + picker.point.String()})
}
