package wal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	_ "ordeal/internal/testutil" // tunes the heap
)

// smallOptions uses tiny segments, so that the log rolls over often.
var smallOptions = Options{SegmentBytes: 4 << 10, PreallocBytes: 1 << 10, FreeMax: 3}

// testBody returns the deterministic test content of record seq.
func testBody(seq uint64) []byte {
	r := rand.New(rand.NewPCG(seq, 7))
	b := make([]byte, r.IntN(300))
	if r.IntN(30) == 0 {
		b = make([]byte, 5<<10) // larger than a segment
	}
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// open opens a log, checks that its records are consecutive and intact, and returns the first
// sequence number.
func open(t testing.TB, dir Dir) (l *Log, first uint64) {
	t.Helper()
	next := uint64(0)
	l, err := Open(dir, smallOptions, func(r Record) error {
		if next == 0 {
			first, next = r.Seq, r.Seq
		}
		require.Equal(t, next, r.Seq)
		require.Equal(t, testBody(r.Seq), append([]byte{}, r.Body...))
		next++
		return nil
	})
	require.NoError(t, err)
	if next > 0 {
		require.Equal(t, next, l.Next())
	}
	return l, first
}

func write(l *Log, n int) {
	for range n {
		b := testBody(l.Next())
		l.Append(b[:len(b)/3], b[len(b)/3:])
	}
}

func TestReopen(t *testing.T) {
	t.Parallel()
	dir := newMemDir()
	for round := range uint64(5) {
		l, first := open(t, dir)
		require.Equal(t, round*100+1, l.Next())
		require.LessOrEqual(t, first, uint64(1))
		write(l, 100)
		require.NoError(t, l.Close())
		require.Zero(t, dir.openHandles(), "all files are closed")
	}
}

// TestRead checks that a record is readable at its address before a sync, after a sync and after
// reopening the log, and that reading a released segment panics.
func TestRead(t *testing.T) {
	t.Parallel()
	dir := newMemDir()
	l, _ := open(t, dir)
	addrs := map[uint64]Addr{}
	check := func() {
		for seq, at := range addrs {
			b := make([]byte, len(testBody(seq)))
			require.NoError(t, l.Read(at, b))
			require.Equal(t, testBody(seq), b)
		}
	}
	for i := range 200 {
		seq, at := l.Append(testBody(l.Next()))
		addrs[seq] = at
		if i%37 == 0 {
			check()
			require.NoError(t, l.Sync())
		}
	}
	check()
	require.NoError(t, l.Close())
	l, err := Open(dir, smallOptions, func(r Record) error {
		require.Equal(t, addrs[r.Seq], r.At)
		return nil
	})
	require.NoError(t, err)
	check()
	l.Release(5)
	require.Panics(t, func() { _ = l.Read(Addr{Segment: 4}, nil) })
	require.NoError(t, l.Close())
}

// TestPowerFailures checks that, across repeated power failures, all synced records survive and
// later records survive whole or not at all.
func TestPowerFailures(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 0))
		dir, synced, needed := newMemDir(), uint64(0), uint64(0)
		for range 30 {
			l, first := open(t, dir)
			require.GreaterOrEqual(t, l.Next()-1, synced, "seed %d", seed)
			require.LessOrEqual(t, first, max(needed, 1))
			if first > 0 {
				needed = first
			}
			synced = l.Next() - 1
			for range r.IntN(12) {
				write(l, r.IntN(40))
				if r.IntN(3) > 0 {
					require.NoError(t, l.Sync())
					synced = l.Next() - 1
				}
				if segs := l.Segments(); len(segs) > 1 && r.IntN(2) == 0 {
					s := segs[r.IntN(len(segs)-1)]
					if s.Last <= synced {
						l.Release(s.Number + 1)
						needed = max(needed, s.Last+1) // an earlier release may be pending
					}
				}
			}
			if r.IntN(4) == 0 {
				// Simulate a crash in the middle of a write.
				l.mu.Lock()
				for _, c := range l.tail[:min(1, len(l.tail))] {
					if c.seg.slot != nil {
						_, _ = c.seg.slot.WriteAt(c.data, c.off)
					}
				}
				l.mu.Unlock()
			}
			dir.simulatePowerLoss(r)
		}
		require.Less(t, len(dir.files), 60)
	}
}

// TestFilesAreRecycled checks that a log whose old segments are continually released uses a
// bounded number of files.
func TestFilesAreRecycled(t *testing.T) {
	t.Parallel()
	dir := newMemDir()
	l, _ := open(t, dir)
	for range 500 {
		write(l, 10)
		require.NoError(t, l.Sync())
		l.Release(l.Segments()[len(l.Segments())-1].Number)
	}
	require.Greater(t, l.newest, uint64(100))
	// In addition to the free files: the active one, two that the newest header still needs, and
	// the mark.
	require.LessOrEqual(t, len(dir.files), smallOptions.FreeMax+4)
	require.NoError(t, l.Close())
	_, first := open(t, dir)
	require.Greater(t, first, uint64(4000))
}

func TestSyncsAreShared(t *testing.T) {
	t.Parallel()
	dir := newMemDir()
	l, _ := open(t, dir)
	var wg sync.WaitGroup
	var mu sync.Mutex
	for range 8 {
		wg.Go(func() {
			for range 50 {
				mu.Lock()
				write(l, 1)
				lastSeq := l.Next() - 1
				mu.Unlock()
				err := l.Sync()
				l.mu.Lock()
				if err != nil || l.synced < lastSeq {
					panic("Sync returned before the record was durable")
				}
				l.mu.Unlock()
			}
		})
	}
	wg.Wait()
	require.Equal(t, uint64(401), l.Next())
	before := dir.syncs
	require.NoError(t, l.Sync())
	require.Equal(t, before, dir.syncs, "a Sync with no new records does no I/O")
	require.NoError(t, l.Close())
}

func TestFailedWrite(t *testing.T) {
	t.Parallel()
	dir := newMemDir()
	l, _ := open(t, dir)
	write(l, 5)
	require.NoError(t, l.Sync())
	_, at := l.Append(testBody(6))
	dir.failErr = errors.New("no space")
	require.ErrorContains(t, l.Sync(), "records from 6 on may be lost: write turns-0001: no space")
	dir.failErr = nil
	require.Error(t, l.Sync(), "the write may have been partial")
	b := make([]byte, len(testBody(6)))
	require.NoError(t, l.Read(at, b), "reads after a failed write must not report corruption")
	require.Equal(t, testBody(6), b)
	require.Error(t, l.Close())
	l, _ = open(t, dir)
	require.Equal(t, uint64(6), l.Next())
	require.NoError(t, l.Close())
}

// TestFailedSync checks that recovery rewrites records that are readable after a failed sync but
// would never reach the disk.
func TestFailedSync(t *testing.T) {
	t.Parallel()
	dir := newMemDir()
	l, _ := open(t, dir)
	write(l, 5)
	require.NoError(t, l.Sync())
	write(l, 20)
	dir.failSync = errors.New("input/output error")
	require.Error(t, l.Sync())
	require.Error(t, l.Close())
	dir.failSync = nil

	l, _ = open(t, dir) // a new process, which appends to the recovered records
	next := l.Next()
	write(l, 5)
	require.NoError(t, l.Sync())
	dir.simulatePowerLoss(rand.New(rand.NewPCG(1, 1)))
	l, _ = open(t, dir)
	require.Equal(t, next+5, l.Next())
	require.NoError(t, l.Close())
}

// TestSimulateCrash checks that SimulateCrash keeps exactly the requested records.
func TestSimulateCrash(t *testing.T) {
	t.Parallel()
	for _, torn := range []bool{false, true} {
		for keep := uint64(10); keep <= 60; keep++ {
			dir := newMemDir()
			l, _ := open(t, dir)
			write(l, 10)
			require.NoError(t, l.Sync())
			write(l, 50)
			require.Panics(t, func() { _ = l.SimulateCrash(9, torn) })
			require.Panics(t, func() { _ = l.SimulateCrash(61, torn) })
			require.NoError(t, l.SimulateCrash(keep, torn))
			require.Zero(t, dir.openHandles())
			l, _ = open(t, dir)
			require.Equal(t, keep+1, l.Next(), fmt.Sprint(torn))
			write(l, 30)
			require.NoError(t, l.Close())
			l, _ = open(t, dir)
			require.Equal(t, keep+31, l.Next())
			require.NoError(t, l.Close())
		}
	}
}
