package engine

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"
)

// fakeCompactionDB is a fake database that always has a compaction waiting and allows a given
// number to run concurrently.
type fakeCompactionDB struct{ allowed, running int }

func (b *fakeCompactionDB) GetAllowedWithoutPermission() int { return b.allowed }

func (b *fakeCompactionDB) GetWaitingCompaction() (bool, pebble.WaitingCompaction) {
	return true, pebble.WaitingCompaction{}
}

func (b *fakeCompactionDB) Schedule(pebble.CompactionGrantHandle) bool {
	b.running++
	return true
}

func TestSchedulerStartsWaitingCompactions(t *testing.T) {
	db, s := &fakeCompactionDB{allowed: 1}, newScheduler()
	s.Register(1, db)
	defer s.Unregister()
	free, first := s.TrySchedule()
	require.True(t, free)
	free, _ = s.TrySchedule()
	require.False(t, free, "a second compaction exceeds the limit of one")
	s.UpdateGetAllowedWithoutPermission()
	s.afterSync()
	require.Zero(t, db.running, "a flush that did not raise the limit started a compaction")

	db.allowed = 2
	s.afterSync()
	require.Zero(t, db.running, "no flush has been reported")
	s.UpdateGetAllowedWithoutPermission()
	s.afterSync()
	require.Equal(t, 1, db.running, "the flush raised the limit")
	first.Done()
	require.Equal(t, 2, db.running, "a finished compaction frees its slot")
}
