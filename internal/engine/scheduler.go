package engine

import (
	"sync/atomic" //tidy:sync Pebble reports flushes from its own goroutines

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
