package engine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// observerLog is a DiskObserver that lists its calls.
type observerLog []string

func (l *observerLog) add(format string, args ...any) { *l = append(*l, fmt.Sprintf(format, args...)) }

func (l *observerLog) Put(commit uint64, _, value []byte) { l.add("%d: put %s", commit, value) }
func (l *observerLog) PutEntry(commit, region, index uint64) {
	l.add("%d: entry %d/%d", commit, region, index)
}
func (l *observerLog) Recovered(commit uint64) { l.add("recovered %d", commit) }
func (l *observerLog) Wiped()                  { l.add("wiped") }

func TestDiskObserver(t *testing.T) {
	t.Parallel()
	var log observerLog
	d := NewSimDisk()
	d.Observe(&log)
	open := func() *Engine {
		e, err := d.Open()
		require.NoError(t, err)
		return e
	}
	batch := func(e *Engine, value string) *Batch {
		b := e.NewBatch()
		b.Put(HardStateKey(7), []byte(value))
		return b
	}

	e := open()
	b := batch(e, "kept")
	b.Put(RaftLogKey(7, 11), []byte("entry"))
	b.Put(DataKey([]byte("key")), []byte("data"))
	e.Commit(b)
	e.Commit(batch(e, "lost"))
	d.Crash(1, false /* torn */)

	// The node stops inside a commit whose record is already in the log.
	e = open()
	b = batch(e, "interrupted")
	d.beginCommit(b)
	require.NoError(t, e.log.commit(e.db, b))
	require.NoError(t, d.Close())
	value, _ := open().Get(HardStateKey(7))
	require.Equal(t, "interrupted", string(value))

	require.NoError(t, d.Close())
	require.NoError(t, d.Wipe())
	require.Equal(t, observerLog{
		"recovered 0", "1: put kept", "1: entry 7/11", "2: put lost", "recovered 1",
		"2: put interrupted", "recovered 2", "wiped",
	}, log)
}
