package simdisk

import (
	"fmt"
	"math"
	"math/rand/v2"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/crashfs"
	"ordeal/internal/kv/engine/wal"
	"ordeal/internal/xrand"
	"ordeal/world"
)

// A simulated disk can crash its node at any file operation. Pebble cannot be stopped in the middle of
// its work, so the disk instead lets the current activity, such as a flush, run to its end. Meanwhile
// it saves a copy of its files at one operation. It then panics, before the node can
// see a result, and replaces its files with that copy.
//
// The choice is reproducible because the node waits for every activity, and because Pebble's
// goroutines perform no other file operations concurrently, apart from writes to unfinished tables.
//
// These operations have no crash points. `ordeal test ordeal -simulated` crashes the real daemon at
// its file operations instead.
//
//   - Writes to an unfinished table, whose order is not reproducible. A power loss before the
//     table's sync leaves the same states.
//   - Flushes and compactions that run concurrently with commits, or that Pebble starts for a large
//     batch.
//   - The rewriting and repair of blob files, and the compaction of single tables to reclaim space.
//   - The reserve file, the lock file, the first start of a store, and PD's disks.

// The activities of a simulated disk, in addition to those of the engine.
const (
	syncActivity       engine.Activity = "log sync"
	flushActivity      engine.Activity = "flush"
	compactionActivity engine.Activity = "compaction"
	recyclingActivity  engine.Activity = "log recycling"
	reclaimActivity    engine.Activity = "reclaim"
	recoveryActivity   engine.Activity = "recovery"
	// readActivity stands for the reads between the other activities.
	readActivity engine.Activity = "serving"
)

// crashOdds holds, for each activity that a node starts by itself, the n for which one in n crashes.
// Rare activities crash most often.
var crashOdds = map[engine.Activity]int{
	flushActivity:            8,
	reclaimActivity:          8,
	engine.StagingActivity:   24,
	engine.IngestionActivity: 1,
	engine.ExcisionActivity:  2,
	engine.FormatActivity:    2,
	recoveryActivity:         4,
}

// provokedActivities lists the activities that RequestCrash starts, in proportion to their frequency.
var provokedActivities = []engine.Activity{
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
	// recyclingRoundsMax bounds the rounds of log recycling that precede the new segment. The first
	// round releases files, and the second makes them available.
	recyclingRoundsMax = 2
	// One in fallbackOdds ingestions takes the path for a damaged disk; see
	// engine.Backend.ForcesFallback.
	fallbackOdds = 5
)

// FileCrashes selects the file operations at which a simulated disk crashes its node.
type FileCrashes struct {
	// Op, unless it is empty, restricts the crashes to one kind of operation.
	Op engine.FileOp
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
func (d *Disk) StartCrashes(c FileCrashes) { d.crashes = &crashState{FileCrashes: c} }

// StopCrashes ends the crashes of StartCrashes, if any.
func (d *Disk) StopCrashes() { d.crashes = nil }

// RequestCrash makes one of the next syncs crash, either while it writes the log or in other work
// that a real disk may do at any time, such as a compaction. It does nothing unless StartCrashes
// allows such crashes.
func (d *Disk) RequestCrash() {
	if d.crashes != nil && !d.crashes.SnapshotsOnly {
		d.crashes.requested = true
	}
}

// provokeCrash performs the next step of a requested crash, if there is one.
func (d *Disk) provokeCrash() {
	c := d.crashes
	if c == nil || !c.requested || d.fs.RefusesNewFiles() {
		return
	}
	s := d.current
	if !c.prepared && !c.awaitsPowerLoss && xrand.OneIn(d.Rand, newSegmentOdds) {
		c.prepared = true
		for range d.Rand.IntN(recyclingRoundsMax + 1) {
			s.recycleLog()
		}
		s.log.Roll()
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
func (s *incarnation) provoke(a engine.Activity) {
	switch a {
	case syncActivity:
		// A real disk releases segments while later commits are not durable yet.
		_, err := s.db.ReleaseLog(s.garbageBytes)
		engine.PanicIfFailed(err, "release log after commit %d", s.disk.Position())
		engine.PanicIfFailed(s.syncLog(), "sync after commit %d", s.disk.Position())
	case flushActivity:
		s.flush()
	case compactionActivity:
		s.disk.flushes = compactFlushes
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

// beginActivity marks the start of an activity, which may crash or fail. The caller must defer the
// returned function.
func (d *Disk) beginActivity(a engine.Activity) (end func()) {
	switch {
	case d.busy || (d.crashes == nil && d.errors == nil):
		return func() {}
	case d.mayCrash(a):
		return d.beginCrash(a)
	case d.mayFail(a):
		return d.beginErrors(a)
	}
	return d.enterActivity()
}

// enterActivity marks the disk as busy until the returned function is called.
func (d *Disk) enterActivity() (leave func()) {
	d.busy = true
	d.fs.SetErrorPicker(nil) // cancels an error that was meant for a read between activities
	return func() { d.busy = false }
}

// mayCrash reports whether an activity that the node has started must crash.
func (d *Disk) mayCrash(a engine.Activity) bool {
	c := d.crashes
	if c == nil {
		return false
	}
	allowed := !c.SnapshotsOnly || a == engine.StagingActivity || a == engine.IngestionActivity || c.consecutive > 0
	if allowed && c.consecutive <= recoveryCrashesMax && xrand.OneIn(d.Rand, crashOdds[a]) {
		return true
	}
	c.consecutive = 0
	return false
}

// beginCrash marks the start of an activity that crashes at one of its file operations, unless none of
// them qualifies. The caller must defer the returned function, which panics to crash the node.
func (d *Disk) beginCrash(a engine.Activity) (end func()) {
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
	d.fs.SetCrashPicker(picker)
	return func() {
		leave()
		d.fs.SetCrashPicker(nil)
		// A failure of the activity takes precedence, because it may be a bug.
		if failure := recover(); failure != nil {
			panic(failure)
		}
		if picker.image == nil || d.current == nil {
			c.consecutive = 0
			return
		}
		d.crashAt(picker)
	}
}

// crashAt records the crash that picker has chosen, and panics.
func (d *Disk) crashAt(picker *crashPicker) {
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

// crashPoint is a place in the work of a disk at which it can crash.
type crashPoint struct {
	activity engine.Activity
	file     engine.FileKind
	op       engine.FileOp
	timing   crashfs.Timing
}

// situation returns the name under which crashes at p are counted, whatever their timing.
func (p crashPoint) situation() string { return fmt.Sprintf("%s, %s of %s", p.activity, p.op, p.file) }

// String describes the point, as in "before the sync of the manifest (flush)".
func (p crashPoint) String() string {
	return fmt.Sprintf("%s the %s of the %s (%s)", p.timing, p.op, p.file, p.activity)
}

// The weights of crash points, relative to those at the files of Pebble.
const (
	// ownFileWeight applies to the files that the engine writes itself.
	ownFileWeight = 2
	// unsyncedWriteWeight applies to a process kill between a write and its sync. At most other
	// points, a power loss can leave the same state.
	unsyncedWriteWeight = 20
)

// crashPicker picks one of the crash points of an activity at random, and saves the disk's state at
// that point. It does not know the later points yet, so each point may replace the earlier choice
// (weighted reservoir sampling). It is guarded by the mutex of the file system.
type crashPicker struct {
	disk     *Disk
	rng      *rand.Rand
	activity engine.Activity
	// powerLoss is false if only the process is killed.
	powerLoss bool
	// durable is the number of commits that were durable when the activity began.
	durable uint64

	// visits counts how often the activity has reached each point.
	visits map[crashPoint]int
	// totalWeight is the sum of the weights of these visits.
	totalWeight float64
	// point is the current choice.
	point crashPoint
	// image is the disk's state at that point. It is nil until a point has been chosen.
	image *crashImage
}

// Visit implements crashfs.CrashPicker.
func (p *crashPicker) Visit(file engine.FileKind, op engine.FileOp, timing crashfs.Timing, capture func() *crashfs.Image) {
	if only := p.disk.crashes.Op; only != "" && only != op {
		return
	}
	point := crashPoint{activity: p.activity, file: file, op: op, timing: timing}
	p.visits[point]++
	weight := p.weight(point)
	p.totalWeight += weight
	if p.rng.Float64()*p.totalWeight >= weight {
		return
	}
	if p.image != nil {
		p.image.files.Release()
	}
	p.point = point
	p.image = p.disk.captureImage(capture(), p.durable, p.powerLoss)
}

// weight returns the relative probability of a point. It prefers situations in which the run has not
// crashed yet, and keeps an operation that the activity repeats from crowding out the others.
func (p *crashPicker) weight(point crashPoint) float64 {
	weight := 1 / float64(1+p.disk.crashes.Hits[point.situation()])
	awaitsSync := point.op == engine.OpWriteFile && point.timing == crashfs.AfterOp && point.file != engine.MarkFile
	switch {
	case awaitsSync && !p.powerLoss:
		return weight * unsyncedWriteWeight
	case point.file == engine.SegmentFile || point.file == engine.StagedFile:
		weight *= ownFileWeight
	}
	return weight / math.Sqrt(float64(p.visits[point]))
}

// TearAt returns the number of bytes after which a crash interrupts a write of n bytes. The number is
// often 1 or n-1, and otherwise log-uniform, because headers are short and come first.
func (p *crashPicker) TearAt(n int) int { return xrand.LogBetween(p.rng, 1, n-1) }

// crashImage is the state of a simulated disk at the moment at which its node has crashed.
type crashImage struct {
	files *crashfs.Image
	// powerLoss is false if only the process has ended, so that the page cache survives.
	powerLoss bool
	// committed is the disk's number of commits, and lastSeq the sequence number of its last log
	// record.
	committed, lastSeq uint64
	// durable is the number of commits that the crash must not lose.
	durable uint64
}

// captureImage returns the current state of the disk, whose files the caller has captured.
func (d *Disk) captureImage(files *crashfs.Image, durable uint64, powerLoss bool) *crashImage {
	return &crashImage{
		files:     files,
		powerLoss: powerLoss,
		committed: d.committed.Load(),
		lastSeq:   d.lastSeq,
		durable:   durable,
	}
}

// CompleteSync implements world.FileDisk. It usually only records the position, and leaves the log in
// memory until a flush or a crash needs it on disk. It writes the log if a fault may interrupt that.
func (d *Disk) CompleteSync(upTo uint64) {
	if d.fs.MayFailLogWrites() {
		d.syncOrExit()
	} else {
		d.provokeCrash()
		d.provokeError()
	}
	d.synced = max(d.synced, upTo)
}

// syncOrExit syncs the log. If that fails, it panics with a *FailedError, and FinishCrash then keeps
// whatever has been written.
func (d *Disk) syncOrExit() {
	d.writeDurableCommits()
	engine.PanicIfFailed(d.current.syncLog(), "sync after commit %d", d.committed.Load())
}

// writeDurableCommits writes the durable commits that are still only in memory, and returns the
// number of durable commits. It must precede any file operation that may be interrupted.
func (d *Disk) writeDurableCommits() (durable uint64) {
	if d.current == nil {
		return d.synced
	}
	durable = d.Durable()
	d.WithoutFaults(func() {
		err := d.current.log.SyncUpTo(d.current.seqForCommit(durable))
		engine.PanicIfFailed(err, "write the log up to commit %d", durable)
	})
	return durable
}

// FinishCrash implements world.FileDisk.
func (d *Disk) FinishCrash() bool {
	if d.image == nil && d.current != nil && d.current.log.Err() != nil {
		d.exit(d.Durable(), false /* powerLoss */) // Crash could not write the log
	}
	image := d.image
	if image == nil {
		return false
	}
	d.image = nil
	resetFS := func() {
		d.fs.Restore(image.files)
		if image.powerLoss {
			d.fs.RestartMachine()
		} else {
			d.fs.RestartProcess()
		}
	}
	if d.current != nil {
		d.abort(resetFS)
	} else {
		resetFS() // a failed recovery has closed the database
	}
	d.committed.Store(image.committed)
	d.lastSeq = image.lastSeq

	// The commits that were not durable are the last records up to lastSeq. If the log is corrupt or
	// has lost others too, Open reports that.
	var lost uint64
	d.WithoutFaults(func() {
		if last, err := wal.LastSeq(engine.LogDir(d.fs, crashfs.Dir)); err == nil && last < image.lastSeq {
			lost = min(image.lastSeq-last, image.committed-image.durable)
		}
	})
	d.rollBack(image.committed-lost, image.durable)
	return true
}
