package engine

import (
	"sync/atomic" //tidy:sync Pebble tells of its flushes from goroutines of its own

	"github.com/cockroachdb/pebble/v2"
)

// scheduler is Pebble's own scheduler of compactions without its ticker, which wakes an idle process ten times a second
// to check whether more compactions may run. That changes after a flush, and then the next sync is soon.
type scheduler struct {
	*pebble.ConcurrencyLimitScheduler
	flushed atomic.Bool
}

func newScheduler() *scheduler {
	// Pebble provides this constructor for tests only, since nothing grants waiting compactions. afterSync does that
	// here.
	return &scheduler{ConcurrencyLimitScheduler: pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()}
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler. The database is locked by who calls.
func (s *scheduler) UpdateGetAllowedWithoutPermission() { s.flushed.Store(true) }

// afterSync starts waiting compactions that may run now. So does the end of each compaction.
func (s *scheduler) afterSync() {
	if !s.flushed.Load() || !s.flushed.Swap(false) {
		return
	}
	if free, grant := s.TrySchedule(); free {
		grant.Done()
	}
}
