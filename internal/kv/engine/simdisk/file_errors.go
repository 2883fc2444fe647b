package simdisk

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"syscall"

	"ordeal/internal/kv/engine"
	"ordeal/internal/xrand"
)

// A simulated disk can make a single file operation fail, and leaves it to the engine whether the
// node stops or continues. The operation is one of an activity (file_crashes.go), or a read between
// two activities.
//
// A real node stops at once if an operation of Pebble fails; see ../fail_stop.go. A simulated one
// saves its files at that moment, lets Pebble finish as if nothing had failed, and then returns to
// those files.

// errorOdds holds, for each activity that a node starts by itself, the n for which one in n has an
// operation that may fail. Rare activities fail most often.
var errorOdds = map[engine.Activity]int{
	flushActivity:            8,
	reclaimActivity:          8,
	engine.StagingActivity:   16,
	engine.IngestionActivity: 1,
	engine.ExcisionActivity:  1,
	engine.FormatActivity:    2,
	recoveryActivity:         3,
}

// failingActivities lists the activities that RequestError starts, in proportion to their
// frequency.
var failingActivities = []engine.Activity{
	syncActivity,
	flushActivity,
	compactionActivity,
	recyclingActivity,
	reclaimActivity,
	engine.ExcisionActivity, engine.ExcisionActivity, engine.ExcisionActivity,
	readActivity,
}

const (
	// firstLength is the length that is assumed for an activity that has not run yet; see
	// errorPicker.
	firstLength = 12
	// fullWeightVisits is the number of times that an activity may repeat an operation before the
	// repetitions lose weight. They would otherwise crowd out the other operations.
	fullWeightVisits = 8
	// recoveryErrorsMax bounds the consecutive recoveries that fail.
	recoveryErrorsMax = 3
	// After one in errorPowerLossOdds errors, the power fails at the next sync. That shows whether
	// the node has relied on a write that is only in the page cache.
	errorPowerLossOdds = 2
)

// FileErrors collects the errors that simulated disks have injected. Several disks may share it.
type FileErrors struct {
	// Hits counts the errors by activity, operation and kind of file.
	Hits map[string]uint64
	// Count is the number of errors.
	Count uint64
	// Last describes the last error.
	Last string
	// lengths holds the length of the last complete activity of each kind; see errorPicker.
	lengths map[engine.Activity]float64
}

// NewFileErrors returns an empty collection.
func NewFileErrors() *FileErrors {
	return &FileErrors{Hits: map[string]uint64{}, lengths: map[engine.Activity]float64{}}
}

// errorState is the state of a disk between StartErrors and StopErrors.
type errorState struct {
	*FileErrors
	// requested is set if the next sync must start an activity that may fail.
	requested bool
	// failedRecoveries counts the recoveries that have failed since the last one that completed.
	failedRecoveries int
	// hasFailedStaging is set once the staging of a snapshot has failed. Most runs stage few
	// snapshots, so until then every staging gets an operation that may fail.
	hasFailedStaging bool
	// awaitsPowerLoss is set if the power must fail at the next sync.
	awaitsPowerLoss bool
	// survived is set if an operation has failed since the last start and the last call of
	// TakeSurvivedError.
	survived bool
}

// injectedError is the error of an operation that StartErrors has made fail.
type injectedError struct {
	errno syscall.Errno
	point crashPoint
}

// Error implements error.
func (e injectedError) Error() string { return e.errno.Error() }

// Unwrap returns the error number.
func (e injectedError) Unwrap() error { return e.errno }

// Injection implements engine.InjectedError.
func (e injectedError) Injection() string { return FileError + e.describe() }

// describe describes the error, as in "EIO at the sync of the manifest (flush)".
func (e injectedError) describe() string {
	name := "EIO"
	if e.errno == syscall.ENOSPC {
		name = "ENOSPC"
	}
	return fmt.Sprintf("%s at the %s of the %s (%s)", name, e.point.op, e.point.file, e.point.activity)
}

// isInjected reports whether err is due to an error of StartErrors.
func isInjected(err error) bool {
	_, injected := errors.AsType[injectedError](err)
	return injected
}

// FileError starts the Point of the world.Crash of a node that has stopped because of StartErrors.
const FileError = "file error: "

// StartErrors makes random single file operations fail with EIO or ENOSPC, until StopErrors, and
// records them in injected. Rand must not be nil. If the node stops, it panics with a
// world.DiskFailure, which FinishCrash must follow.
func (d *Disk) StartErrors(injected *FileErrors) { d.errors = &errorState{FileErrors: injected} }

// StopErrors ends the errors of StartErrors, if any.
func (d *Disk) StopErrors() {
	d.errors = nil
	d.fs.SetErrorPicker(nil)
}

// RequestError makes the next sync start work that a real disk may do at any time, such as a
// compaction. One of its operations will probably fail. RequestError does nothing unless
// StartErrors is in effect.
func (d *Disk) RequestError() {
	if d.errors != nil {
		d.errors.requested = true
	}
}

// TakeSurvivedError reports whether the running node has continued after a failed operation since
// the last call.
func (d *Disk) TakeSurvivedError() bool {
	if d.errors == nil || !d.errors.survived {
		return false
	}
	d.errors.survived = false
	return true
}

// provokeError performs the work of RequestError, or the power loss that follows an earlier error.
func (d *Disk) provokeError() {
	state := d.errors
	if state == nil || d.fs.RefusesNewFiles() {
		return
	}
	if state.awaitsPowerLoss {
		state.awaitsPowerLoss = false
		d.exit(d.writeDurableCommits(), true /* powerLoss */)
		panic(crashError{prefix: FileError, description: "power loss at the next sync after an error"})
	}
	if !state.requested {
		return
	}
	state.requested = false

	switch a := xrand.Pick(d.Rand, failingActivities...); a {
	case readActivity:
		d.fs.SetErrorPicker(d.newErrorPicker(a))
	case engine.ExcisionActivity:
		d.exciseEmptyRange()
	default:
		defer d.beginErrors(a)()
		d.current.provoke(a)
	}
}

// mayFail reports whether an activity that the node has started gets an operation that may fail.
func (d *Disk) mayFail(a engine.Activity) bool {
	state := d.errors
	if state == nil {
		return false
	}
	if a == engine.StagingActivity && !state.hasFailedStaging {
		return true
	}
	if state.failedRecoveries >= recoveryErrorsMax || !xrand.OneIn(d.Rand, errorOdds[a]) {
		state.failedRecoveries = 0
		return false
	}
	return true
}

// beginErrors marks the start of an activity of which one operation may fail. The caller must defer
// the returned function, which panics if the node has stopped.
func (d *Disk) beginErrors(a engine.Activity) (end func()) {
	leave := d.enterActivity()
	picker := d.newErrorPicker(a)
	d.fs.SetErrorPicker(picker)
	return func() {
		leave()
		d.fs.SetErrorPicker(nil)
		if !picker.done || picker.stopped != nil {
			picker.state.lengths[a] = picker.length // no error has cut the activity short
		}
		if a == engine.StagingActivity && picker.done {
			picker.state.hasFailedStaging = true
		}
		failure := recover()
		failed, isFailedError := failure.(*engine.FailedError)
		switch {
		case failure != nil && !isFailedError:
			panic(failure) // it may be a bug
		case picker.stopped != nil:
			failed = picker.stopped // the process has ended there, so a later failure never happened
		case failure == nil:
			return
		case isInjected(failed):
			d.exit(picker.durable, false /* powerLoss */)
		}
		if a == recoveryActivity {
			picker.state.failedRecoveries++
		}
		panic(failed)
	}
}

// exit saves the files for FinishCrash. durable is the number of commits that must survive.
func (d *Disk) exit(durable uint64, powerLoss bool) {
	d.image = d.captureImage(d.fs.Capture(), durable, powerLoss)
}

// stopInPebble is called if Pebble fails. Outside an activity, and for the lasting faults of
// InjectFault, it leaves the error to the engine's call of Pebble, which then stops the node.
func (d *Disk) stopInPebble(failure *engine.FailedError) (repeat bool) {
	picker, _ := d.fs.ErrorPicker().(*errorPicker)
	if picker == nil || picker.activity == readActivity || !isInjected(failure) {
		return false
	}
	if picker.stopped == nil {
		picker.stopped = failure
		d.image = d.captureImage(d.fs.Capture(), picker.durable, false /* powerLoss */)
	}
	return true
}

// errorPicker picks at most one operation of an activity at random, and makes it fail. Unlike a
// crashPicker, it must decide before it has seen the later operations. It therefore picks a
// position within the length of the previous such activity, which is the sum of the weights of its
// operations. It is guarded by the mutex of the file system.
type errorPicker struct {
	state    *errorState
	rng      *rand.Rand
	activity engine.Activity
	// target is the position of the operation that fails.
	target float64
	// durable is the number of commits that were durable when the activity began.
	durable uint64

	// visits counts how often the activity has performed each kind of operation.
	visits map[crashPoint]int
	// length is the sum of the weights of these operations.
	length float64
	// done is set once an operation has failed.
	done bool
	// stopped is the failure with which stopInPebble has stopped the node, or nil.
	stopped *engine.FailedError
}

// newErrorPicker returns a picker for an activity. It empties the caches and writes the log's
// durable records, as a real disk may do at any time, so that reads reach the files.
func (d *Disk) newErrorPicker(a engine.Activity) *errorPicker {
	if d.current != nil {
		d.current.db.EvictBlocks()
	}
	length := cmp.Or(d.errors.lengths[a], firstLength)
	return &errorPicker{
		state:    d.errors,
		rng:      rand.New(rand.NewPCG(d.Rand.Uint64(), 0)),
		activity: a,
		target:   length * xrand.Fraction(d.Rand),
		durable:  d.writeDurableCommits(),
		visits:   map[crashPoint]int{},
	}
}

// Fail implements crashfs.ErrorPicker.
func (p *errorPicker) Fail(op engine.FileOp, kind engine.FileKind, name string) error {
	if p.activity == readActivity && op != engine.OpReadFile {
		return nil
	}
	point := crashPoint{activity: p.activity, file: kind, op: op}
	p.visits[point]++
	p.length += min(1, fullWeightVisits/float64(p.visits[point]))
	if p.done || p.length < p.target {
		return nil
	}

	injected := injectedError{errno: syscall.EIO, point: point}
	if needsSpace(op) && xrand.OneIn(p.rng, 2) {
		injected.errno = syscall.ENOSPC
	}
	p.done = true
	p.state.survived = true
	p.state.awaitsPowerLoss = needsSpace(op) && xrand.OneIn(p.rng, errorPowerLossOdds)
	p.state.Hits[point.situation()]++
	p.state.Count++
	p.state.Last = injected.describe()
	return &os.PathError{Op: string(op), Path: name, Err: injected}
}

// WrittenBeforeFailure returns how many of its n bytes a failed write has stored: any proper
// prefix, and most often none.
func (p *errorPicker) WrittenBeforeFailure(n int) int {
	return xrand.Survivors(p.rng, max(n-1, 0))
}

// needsSpace reports whether the operation can fail because the disk is full.
func needsSpace(op engine.FileOp) bool {
	return op == engine.OpCreateFile || op == engine.OpWriteFile || op == engine.OpSyncFile || op == engine.OpLinkFile || op == engine.OpRenameFile
}

// exciseEmptyRange excises a range without keys from the user data, which splits the tables there
// and must change nothing else. Stores excise only corrupt data, which is too rare to meet an
// error.
func (d *Disk) exciseEmptyRange() {
	if d.corrupted || d.HasFailingFault() || d.current.engine.OpenViews() > 0 {
		return // the excision would hide corrupt blocks, fail anyway, or remove deleted keys from a view
	}
	var keys [][]byte
	d.WithoutFaults(func() {
		if !xrand.OneIn(d.Rand, uncompactedExcisionOdds) {
			d.current.provoke(compactionActivity)
		}
		start, end := engine.DataRange(nil, nil)
		d.current.engine.Scan(start, end, func(key, _ []byte) bool {
			keys = append(keys, append([]byte{}, key...))
			return len(keys) < excisionKeysMax
		})
	})
	if len(keys) < 2 {
		return
	}
	// The range starts right after one key, and ends at the next.
	i := xrand.Between(d.Rand, 0, len(keys)-2)
	start, end := append(keys[i], 0), keys[i+1]
	if string(start) == string(end) {
		return
	}
	if err := d.current.engine.Excise(start, end); err != nil {
		panic(fmt.Sprintf("engine: excise [%x, %x) from a sound disk: %v", start, end, err))
	}
}

const (
	// excisionKeysMax bounds the keys among which exciseEmptyRange chooses.
	excisionKeysMax = 256
	// All but one in uncompactedExcisionOdds of its excisions follow a compaction. As on a real
	// disk, most keys are then in a single table. The other tables of a run hold mostly overwritten
	// values.
	uncompactedExcisionOdds = 4
)
