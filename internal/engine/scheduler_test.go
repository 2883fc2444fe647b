package engine

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"
)

// backlog is a fake database that always has a compaction waiting and allows a given number to run
// concurrently.
type backlog struct{ allowed, running int }

func (b *backlog) GetAllowedWithoutPermission() int { return b.allowed }

func (b *backlog) GetWaitingCompaction() (bool, pebble.WaitingCompaction) {
	return true, pebble.WaitingCompaction{}
}

func (b *backlog) Schedule(pebble.CompactionGrantHandle) bool { b.running++; return true }

func TestCompactionsThatWaitRunWhenTheyMay(t *testing.T) {
	db, s := &backlog{allowed: 1}, newScheduler()
	s.Register(1, db)
	defer s.Unregister()
	free, first := s.TrySchedule()
	require.True(t, free)
	free, _ = s.TrySchedule()
	require.False(t, free, "two at once where one is allowed")
	s.UpdateGetAllowedWithoutPermission()
	s.afterSync()
	require.Zero(t, db.running, "a flush that changes nothing let one more run")

	db.allowed = 2
	s.afterSync()
	require.Zero(t, db.running, "nobody has told of a flush")
	s.UpdateGetAllowedWithoutPermission()
	s.afterSync()
	require.Equal(t, 1, db.running, "more are allowed since a flush")
	first.Done()
	require.Equal(t, 2, db.running, "one that ended makes room")
}
