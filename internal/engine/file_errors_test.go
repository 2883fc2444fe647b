package engine

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// errorLoop commits, syncs and ingests on a disk whose file operations fail now and then.
type errorLoop struct {
	crashLoop
	// continued counts the errors after which the node has not stopped.
	continued int
}

// step performs random work, or recovers from the last error.
func (l *errorLoop) step() {
	defer func() {
		if r := recover(); r != nil {
			failure, isDiskFailure := r.(world.DiskFailure)
			require.True(l.t, isDiskFailure, "%v after %q", r, l.trace)
			require.True(l.t, strings.HasPrefix(failure.DiskFailure(), FileError), "%v", r)
			if !l.disk.FinishCrash() {
				l.disk.Crash(0, false /* torn */)
			}
			l.e = nil
			l.trace = append(l.trace, fmt.Sprint(failure.DiskFailure(), l.disk.Position(), len(l.disk.fs.names)))
		}
	}()
	if l.e == nil {
		l.e = open(l.t, l.disk)
	}
	require.GreaterOrEqual(l.t, l.count(), l.synced, "after %q", l.trace)
	if value, ok := l.e.Get(ApplyStateKey(1)); ok {
		l.disk.WithoutFaults(func() { requireReplaced(l.t, l.e, string(value)) })
	}
	if l.disk.Rand.IntN(8) == 0 {
		l.replace(fmt.Sprint(l.disk.Position()))
	}
	n := l.count()
	writeNumbered(l.e, n, n+2, l.disk.Rand.IntN(3000))
	l.disk.RequestError()
	l.disk.CompleteSync(l.disk.Position())
	l.synced = n + 2
}

// replace is like commitReplacement and FinishIngestion, but gives up if the staging fails.
func (l *errorLoop) replace(value string) {
	s := l.e.NewStaging(256)
	var err error
	for i := 0; i < stagedKeys && err == nil; i++ {
		err = s.Add(stagedKey(i), []byte(value))
	}
	if err == nil {
		err = s.Finish()
	}
	if err != nil {
		l.continued++
		l.disk.WithoutFaults(func() { require.NoError(l.t, s.Discard()) })
		return
	}
	b := l.e.NewBatch()
	b.DeleteRange(DataRange(nil, nil))
	b.Put(ApplyStateKey(1), []byte(value))
	b.Ingest(s)
	l.e.Commit(b)
	l.e.FinishIngestion()
}

// TestFileErrors checks that errors of single file operations lose nothing durable, reach every
// kind of operation, and are reproducible.
func TestFileErrors(t *testing.T) {
	t.Parallel()
	run := func() (trace []string, continued int) {
		log := NewFileErrors()
		for seed := range uint64(4) {
			l := &errorLoop{crashLoop: crashLoop{t: t, disk: NewSimDisk()}}
			l.disk.Rand = rand.New(rand.NewPCG(seed, 1))
			l.disk.StartErrors(log)
			for range 150 {
				l.step()
			}
			require.NoError(t, l.disk.Close())
			trace = append(trace, l.trace...)
			continued += l.continued
		}
		return trace, continued
	}
	trace, continued := run()
	for _, want := range []string{
		"EIO", "ENOSPC", "power loss",
		"creation of", "opening of", "read of", "write of", "sync of", "removal of",
		"the manifest", "the table", "the log segment", "the directory",
		"(recovery)", "(ingestion)", "(log sync)", "(compaction)", "(excision)", "(serving)",
	} {
		require.Contains(t, fmt.Sprint(trace), want)
	}
	require.Positive(t, continued)
	again, _ := run()
	require.Equal(t, trace, again)
}
