package engine

import (
	"io"
	"testing"
	"time"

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

// outOfL0 describes a compaction from L0 to the bottom level that has ended with err.
func outOfL0(err error) pebble.CompactionInfo {
	return pebble.CompactionInfo{Input: []pebble.LevelInfo{{}}, Output: pebble.LevelInfo{Level: bottomLevel}, Err: err}
}

func TestCompactionsPauseAfterCorruption(t *testing.T) {
	t.Parallel()
	o := dirOptions(&damageTracker{})
	o.Experimental.CompactionScheduler = immediateScheduler{}
	s := watchCompactions(o, func(err error) { t.Error(err) })
	pauses := 0
	s.pause = func() { pauses++ }
	compact := func(err error, d Damage) {
		_, grant := o.Experimental.CompactionScheduler.TrySchedule()
		s.onCompactionEnd(outOfL0(err), d)
		grant.Done()
	}
	compact(io.EOF, Damage{table: "000007.sst"})
	require.Equal(t, 1, pauses)
	compact(nil, Damage{})
	compact(pebble.ErrCancelledCompaction, Damage{})
	require.Equal(t, 1, pauses)
}

func TestStallBehindCorruptTableFailsTheDisk(t *testing.T) {
	t.Parallel()
	failures := make(chan error, 1)
	o := dirOptions(&damageTracker{})
	s := watchCompactions(o, func(err error) { failures <- err })
	s.stallMax = time.Hour
	damage := Damage{table: "000007.sst"}

	o.EventListener.WriteStallBegin(pebble.WriteStallBeginInfo{})
	require.Nil(t, s.deadline, "a stall alone ends by itself")
	s.onCompactionEnd(outOfL0(io.EOF), damage)
	require.NotNil(t, s.deadline)
	o.EventListener.CompactionEnd(outOfL0(nil))
	require.Nil(t, s.deadline, "the block was excised")
	o.EventListener.WriteStallEnd()
	s.onCompactionEnd(outOfL0(io.EOF), damage)
	require.Nil(t, s.deadline, "a node that commits can still excise the block")

	s.stallMax = 0
	o.EventListener.WriteStallBegin(pebble.WriteStallBeginInfo{})
	requireDamage(t, <-failures, "000007.sst is corrupt")
}
