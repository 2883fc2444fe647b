package engine

import (
	"sync/atomic" //tidy:sync Pebble reports flushes from its own goroutines
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// compactionScheduler is Pebble's compaction scheduler without its ticker, which wakes an idle
// process ten times per second to check whether more compactions may run. The limit only changes
// after a flush, which is soon followed by a sync.
type compactionScheduler struct {
	*pebble.ConcurrencyLimitScheduler
	// flushed is set if the limit may have changed since the last call of afterSync.
	flushed atomic.Bool
}

func newScheduler() *compactionScheduler {
	// Pebble intends this constructor for tests, because the scheduler that it returns never starts
	// waiting compactions by itself. Here, afterSync starts them.
	return &compactionScheduler{
		ConcurrencyLimitScheduler: pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest(),
	}
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler. The caller holds the
// database's lock.
func (s *compactionScheduler) UpdateGetAllowedWithoutPermission() { s.flushed.Store(true) }

// afterSync starts the waiting compactions that are now allowed to run. Pebble also starts waiting
// compactions whenever a compaction ends.
func (s *compactionScheduler) afterSync() {
	if !s.flushed.Load() || !s.flushed.Swap(false) {
		return
	}
	// Take a slot and return it at once: to the scheduler, a compaction has ended.
	if free, grant := s.TrySchedule(); free {
		grant.Done()
	}
}

// A compaction that reads a corrupt block fails until the block is excised, which waits for the
// removal of its replicas. A region's last replica is never removed. Meanwhile, Pebble repeats a
// compaction of L0 without a pause, and stalls all commits once L0 is full. A stalled node cannot
// excise anything.

const (
	// corruptionPause delays the compaction after one that has read a corrupt block.
	corruptionPause = time.Second
	// stuckStallMax is how long commits may stall while a corrupt block keeps L0 from being
	// compacted.
	stuckStallMax = 10 * time.Second
)

// stuckCompactions slows down the retries of compactions that fail because of a corrupt table, and
// fails the disk if they block all commits.
type stuckCompactions struct {
	pebble.CompactionScheduler
	// fail receives a *FileDamagedError.
	fail func(error)
	// pause and stallMax are corruptionPause and stuckStallMax, except in tests.
	pause    func()
	stallMax time.Duration
	// mustPause is set if a compaction has failed and no other has paused since.
	mustPause atomic.Bool

	// The database's lock, under which Pebble reports its events, guards the remaining fields.

	// blocker describes the corruption that has failed the last compaction out of L0, or is nil.
	blocker error
	// stalled is set while commits wait.
	stalled bool
	// deadline calls fail after stallMax. It is nil unless there is both a blocker and a stall.
	deadline *time.Timer
}

// watchCompactions wraps the scheduler and the listener of compactions in o.
func watchCompactions(o *pebble.Options, fail func(error)) *stuckCompactions {
	s := &stuckCompactions{
		CompactionScheduler: o.Experimental.CompactionScheduler,
		fail:                fail,
		pause:               func() { time.Sleep(corruptionPause) },
		stallMax:            stuckStallMax,
	}
	o.Experimental.CompactionScheduler = s
	onCompactionEnd := o.EventListener.CompactionEnd
	o.EventListener.CompactionEnd = func(info pebble.CompactionInfo) {
		onCompactionEnd(info)
		s.onCompactionEnd(info, damageFromError(info.Err))
	}
	o.EventListener.WriteStallBegin = func(pebble.WriteStallBeginInfo) { s.setStalled(true) }
	o.EventListener.WriteStallEnd = func() { s.setStalled(false) }
	return s
}

// onCompactionEnd records the outcome of a compaction. d is the table that has made it fail, if any.
func (s *stuckCompactions) onCompactionEnd(info pebble.CompactionInfo, d Damage) {
	if d.Known() {
		s.mustPause.Store(true)
	}
	if len(info.Input) == 0 || info.Input[0].Level > 0 {
		return
	}
	if d.Known() {
		s.blocker = errCorrupt(d.table, info.Err)
	} else if info.Err == nil && info.Output.Level > 0 {
		s.blocker = nil
	}
	s.updateDeadline()
}

// setStalled records the start or the end of a stall.
func (s *stuckCompactions) setStalled(stalled bool) {
	s.stalled = stalled
	s.updateDeadline()
}

// updateDeadline starts or stops the deadline.
func (s *stuckCompactions) updateDeadline() {
	blocker := s.blocker
	isStuck := s.stalled && blocker != nil
	switch {
	case isStuck && s.deadline == nil:
		s.deadline = time.AfterFunc(s.stallMax, func() { s.fail(blocker) })
	case !isStuck && s.deadline != nil:
		s.deadline.Stop()
		s.deadline = nil
	}
}

// Register implements pebble.CompactionScheduler.
func (s *stuckCompactions) Register(goroutines int, db pebble.DBForCompaction) {
	s.CompactionScheduler.Register(goroutines, pausingDB{DBForCompaction: db, stuck: s})
}

// TrySchedule implements pebble.CompactionScheduler.
func (s *stuckCompactions) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	granted, grant := s.CompactionScheduler.TrySchedule()
	return granted, pausingGrant{CompactionGrantHandle: grant, stuck: s}
}

// pausingDB gives a pausingGrant to each compaction that had to wait.
type pausingDB struct {
	pebble.DBForCompaction
	stuck *stuckCompactions
}

// Schedule implements pebble.DBForCompaction.
func (db pausingDB) Schedule(grant pebble.CompactionGrantHandle) bool {
	return db.DBForCompaction.Schedule(pausingGrant{CompactionGrantHandle: grant, stuck: db.stuck})
}

// pausingGrant is the permission to run one compaction, which it keeps for a while after a failure.
type pausingGrant struct {
	pebble.CompactionGrantHandle
	stuck *stuckCompactions
}

// Done implements pebble.CompactionGrantHandle. Pebble holds no lock when a compaction calls it.
func (g pausingGrant) Done() {
	if g.stuck.mustPause.Swap(false) {
		g.stuck.pause()
	}
	g.CompactionGrantHandle.Done()
}
