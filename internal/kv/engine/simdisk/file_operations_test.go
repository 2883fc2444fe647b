package simdisk

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/engine"
	"ordeal/world"
)

// crashLoop commits, syncs and ingests on a disk that crashes at its file operations.
type crashLoop struct {
	t    *testing.T
	disk *Disk
	// e is nil while the disk is closed.
	e *engine.Engine
	// synced is the number of numbered keys that a completed sync has covered.
	synced int
	// trace describes each crash and its result.
	trace []string
}

// step performs random work, or recovers from the last crash.
func (l *crashLoop) step() {
	defer func() {
		if r := recover(); r != nil {
			require.IsType(l.t, crashError{}, r)
			require.True(l.t, l.disk.FinishCrash())
			l.e = nil
			l.trace = append(l.trace, fmt.Sprint(r, l.disk.Position(), len(files(l.disk))))
		}
	}()
	if l.e == nil {
		l.e = open(l.t, l.disk)
		require.GreaterOrEqual(l.t, l.count(), l.synced, "after %q", l.trace)
		if value, ok := l.e.Get(engine.ApplyStateKey(1)); ok {
			requireReplaced(l.t, l.e, string(value))
		}
	}
	if l.disk.Rand.IntN(8) == 0 {
		require.NoError(l.t, l.replace(fmt.Sprint(l.disk.Position())))
	}
	n := l.count()
	writeNumbered(l.e, n, n+2, l.disk.Rand.IntN(3000))
	if l.disk.Rand.IntN(2) == 0 {
		l.disk.RequestCrash()
	}
	l.disk.CompleteSync(l.disk.Position())
	l.synced = n + 2
}

// count returns the number of numbered keys, which must be consecutive.
func (l *crashLoop) count() (n int) {
	l.e.Scan([]byte("0"), []byte("1"), func(k, _ []byte) bool {
		require.Equal(l.t, fmt.Sprintf("%06d", n), string(k))
		n++
		return true
	})
	return n
}

// TestFileCrashes checks that crashes at file operations lose nothing durable, reach every kind of
// operation, and are reproducible.
func TestFileCrashes(t *testing.T) {
	t.Parallel()
	run := func() (trace []string, hits map[string]uint64) {
		hits = map[string]uint64{}
		for seed := range uint64(4) {
			l := &crashLoop{t: t, disk: New()}
			l.disk.Rand = rand.New(rand.NewPCG(seed, 1))
			l.disk.StartCrashes(FileCrashes{PowerLoss: true, Hits: hits})
			for range 100 {
				l.step()
			}
			require.NoError(t, l.disk.Close())
			trace = append(trace, l.trace...)
		}
		return trace, hits
	}
	trace, hits := run()
	for _, want := range []string{
		"power loss", "process killed", "before the", "during the", "after the",
		"creation of", "write of", "sync of", "rename of", "link of", "removal of", "of the directory",
		"(recovery)", "(ingestion)", "(log sync)", "(compaction)",
	} {
		require.Contains(t, fmt.Sprint(trace), want)
	}
	again, hitsAgain := run()
	require.Equal(t, trace, again)
	require.Equal(t, hits, hitsAgain)
}

// TestFailedLogWrite checks that a node exits if it cannot write its log, and then recovers.
func TestFailedLogWrite(t *testing.T) {
	t.Parallel()
	for fault, errno := range map[world.DiskFault]error{
		{Full: true}:          syscall.ENOSPC,
		{NoDescriptors: true}: syscall.EMFILE,
	} {
		d := New()
		e := open(t, d)
		writeNumbered(e, 0, 1, 10)
		d.CompleteSync(1)
		writeNumbered(e, 1, 3, 3000) // only the first fits into the file's last page
		writeNumbered(e, 3, 4, engine.SimLogSizes.SegmentBytes)
		d.InjectFault(fault)
		require.ErrorIs(t, requireFailedError(t, func() { d.CompleteSync(4) }), errno)
		require.True(t, d.FinishCrash())
		_, err := d.Open()
		require.ErrorIs(t, err, errno)

		want := 3
		if fault.Full {
			want = 2
			require.Len(t, files(d)["turns-0001"], 4096, "one page")
		}
		require.Equal(t, uint64(want), d.Position())
		require.Positive(t, d.ClearFaults())
		requireNumbered(t, open(t, d), want)
		require.NoError(t, d.Close())
	}
}

// TestOpenReplacesUnsyncedManifest checks that recovery does not rely on an edit of the manifest that a
// killed process has not synced. The engine leaves that to Pebble, which writes a new manifest.
func TestOpenReplacesUnsyncedManifest(t *testing.T) {
	t.Parallel()
	d := New()
	writeNumbered(open(t, d), 0, 3, 10)
	d.flushes = compactFlushes
	d.current.flush()
	require.NoError(t, d.Close())
	for name, content := range files(d) {
		if engine.KindOfFile(name) == engine.ManifestFile {
			last := len(content) - 1 // in the compaction's edit
			replaceFile(t, d, name, content[:last], content[last:])
		}
	}
	open(t, d)
	require.Zero(t, d.Crash(d.Position(), false))
	requireNumbered(t, open(t, d), 3)
	require.NoError(t, d.Close())
}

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
			l.trace = append(l.trace, fmt.Sprint(failure.DiskFailure(), l.disk.Position(), len(files(l.disk))))
		}
	}()
	if l.e == nil {
		l.e = open(l.t, l.disk)
	}
	require.GreaterOrEqual(l.t, l.count(), l.synced, "after %q", l.trace)
	if value, ok := l.e.Get(engine.ApplyStateKey(1)); ok {
		l.disk.WithoutFaults(func() { requireReplaced(l.t, l.e, string(value)) })
	}
	if l.disk.Rand.IntN(8) == 0 && l.replace(fmt.Sprint(l.disk.Position())) != nil {
		l.continued++
	}
	n := l.count()
	writeNumbered(l.e, n, n+2, l.disk.Rand.IntN(3000))
	l.disk.RequestError()
	l.disk.CompleteSync(l.disk.Position())
	l.synced = n + 2
}

// replace replaces all user data with ingested pairs, and records their value under the key of an
// apply state. It gives up if the staging fails.
func (l *crashLoop) replace(value string) error {
	s := l.e.NewStaging(256)
	var err error
	for i := 0; i < stagedKeys && err == nil; i++ {
		err = s.Add(stagedKey(i), []byte(value))
	}
	if err == nil {
		err = s.Finish()
	}
	if err != nil {
		l.disk.WithoutFaults(func() { require.NoError(l.t, s.Discard()) })
		return err
	}
	b := l.e.NewBatch()
	b.DeleteRange(engine.DataRange(nil, nil))
	b.Put(engine.ApplyStateKey(1), []byte(value))
	b.Ingest(s)
	l.e.Commit(b)
	l.e.FinishIngestion()
	return nil
}

// TestFileErrors checks that errors of single file operations lose nothing durable, reach every
// kind of operation, and are reproducible.
func TestFileErrors(t *testing.T) {
	t.Parallel()
	run := func() (trace []string, continued int) {
		log := NewFileErrors()
		for seed := range uint64(4) {
			l := &errorLoop{crashLoop: crashLoop{t: t, disk: New()}}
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

// stagedKeys is the number of pairs that replace adds. They need several tables.
const stagedKeys = 100

func stagedKey(i int) []byte { return fmt.Appendf(nil, "k%03d", i) }

// requireReplaced checks that the engine has exactly the result of replace.
func requireReplaced(t *testing.T, e *engine.Engine, value string) {
	state, _ := e.Get(engine.ApplyStateKey(1))
	require.Equal(t, value, string(state))
	count := 0
	require.NoError(t, engine.DataPairs(nil, nil, e.ReadRange)(func(k, v []byte) {
		require.Equal(t, stagedKey(count), k)
		require.Equal(t, value, string(v))
		count++
	}))
	require.Equal(t, stagedKeys, count)
	requireNothingStaged(t, e)
}

func requireNothingStaged(t *testing.T, e *engine.Engine) {
	names, err := e.StagedTables()
	require.NoError(t, err)
	require.Empty(t, names)
	_, unfinished := e.Get(engine.IngestionKey())
	require.False(t, unfinished)
}
