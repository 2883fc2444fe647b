package engine

import (
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// stagedKeys is the number of pairs that stagePairs adds. They need several tables.
const stagedKeys = 100

func stagedKey(i int) []byte { return fmt.Appendf(nil, "k%03d", i) }

// stagePairs returns a finished staging whose pairs all have the given value.
func stagePairs(t *testing.T, e *Engine, value string) *Staging {
	s := e.NewStaging(256)
	for i := range stagedKeys {
		require.NoError(t, s.Add(stagedKey(i), []byte(value)))
	}
	require.NoError(t, s.Finish())
	return s
}

// commitReplacement commits a batch that replaces all user data with staged pairs, and records their
// value under the key of an apply state.
func commitReplacement(t *testing.T, e *Engine, value string) {
	b := e.NewBatch()
	b.DeleteRange(DataRange(nil, nil))
	b.Put(ApplyStateKey(1), []byte(value))
	b.Ingest(stagePairs(t, e, value))
	e.Commit(b)
}

// requireReplaced checks that the engine has exactly the result of commitReplacement.
func requireReplaced(t *testing.T, e *Engine, value string) {
	state, _ := e.Get(ApplyStateKey(1))
	require.Equal(t, value, string(state))
	count := 0
	require.NoError(t, DataPairs(nil, nil, e.ReadRange)(func(k, v []byte) {
		require.Equal(t, stagedKey(count), k)
		require.Equal(t, value, string(v))
		count++
	}))
	require.Equal(t, stagedKeys, count)
	requireNothingStaged(t, e)
}

func requireNothingStaged(t *testing.T, e *Engine) {
	names, err := e.StagedTables()
	require.NoError(t, err)
	require.Empty(t, names)
	_, unfinished := e.Get(IngestionKey())
	require.False(t, unfinished)
}

func reopen(t *testing.T, d Disk) *Engine {
	require.NoError(t, d.Close())
	return open(t, d)
}

func TestIngestionIsOrderedWithCommits(t *testing.T) {
	onBothDisks(t, func(t *testing.T, d Disk) {
		e := reopen(t, d)
		b := e.NewBatch()
		b.Put(DataKey(stagedKey(1)), []byte("old"))
		b.Put(DataKey([]byte("other")), []byte("old"))
		e.Commit(b)
		_, _, err := e.ReadCached(DataKey(stagedKey(1)))
		require.NoError(t, err)
		before := e.View()

		commitReplacement(t, e, "new")
		e.FinishIngestion()
		requireReplaced(t, e, "new")
		cached, _, err := e.ReadCached(DataKey(stagedKey(1)))
		require.NoError(t, err)
		require.Equal(t, "new", string(cached))
		_, pairs, err := before.Hash(DataRange(nil, nil))
		require.NoError(t, err)
		require.Equal(t, 2, pairs, "a view does not see later ingestions")

		// The replay of the log must neither delete the pairs nor undo a later write.
		e = reopen(t, d)
		requireReplaced(t, e, "new")
		b = e.NewBatch()
		b.Put(DataKey(stagedKey(1)), []byte("later"))
		e.Commit(b)
		value, _ := reopen(t, d).Get(DataKey(stagedKey(1)))
		require.Equal(t, "later", string(value))
	})
}

func TestOpenFinishesIngestion(t *testing.T) {
	onBothDisks(t, func(t *testing.T, d Disk) {
		commitReplacement(t, reopen(t, d), "new")
		requireReplaced(t, reopen(t, d), "new")
	})
}

func TestOpenDeletesAbandonedTables(t *testing.T) {
	onBothDisks(t, func(t *testing.T, d Disk) {
		e := reopen(t, d)
		stagePairs(t, e, "finished")
		require.NoError(t, e.NewStaging(256).Add([]byte("a"), []byte("unfinished")))
		requireNothingStaged(t, reopen(t, d))
	})
}

func TestIngestionSurvivesPowerLoss(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		// finished is set if the power fails after FinishIngestion, and otherwise it fails before.
		finished bool
		// lost is the number of commits that the crash discards, unless they are durable.
		lost uint64
		want string
	}{
		{name: "batch lost", lost: 1, want: "old"},
		{name: "batch kept", want: "new"},
		{name: "end of the ingestion lost", finished: true, lost: 2, want: "new"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			d := NewSimDisk()
			e, err := d.Open()
			require.NoError(t, err)
			commitReplacement(t, e, "old")
			e.FinishIngestion()
			commitReplacement(t, e, "new")
			if tc.finished {
				e.FinishIngestion()
			}
			d.Crash(d.Position()-tc.lost, true /* torn */)
			e, err = d.Open()
			require.NoError(t, err)
			requireReplaced(t, e, tc.want)
			require.NoError(t, d.Close())
		})
	}
}

func TestIngestionBesideCorruptBlock(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e, err := d.Open()
	require.NoError(t, err)
	b := e.NewBatch()
	b.Put(DataKey([]byte("a")), []byte("left"))
	b.Put(DataKey([]byte("z")), []byte("right"))
	e.Commit(b)
	require.NoError(t, d.Close())
	require.NoError(t, d.CorruptKey(DataKey([]byte("a"))))

	e, err = d.Open()
	require.NoError(t, err)
	b = e.NewBatch()
	b.Ingest(stagePairs(t, e, "new"))
	e.Commit(b)
	e.FinishIngestion()
	requireNothingStaged(t, e)
	for i := range stagedKeys {
		value, _ := e.Get(DataKey(stagedKey(i)))
		require.Equal(t, "new", string(value))
	}
	require.NoError(t, d.Close())
}

func TestStagingRejectsUnorderedKeys(t *testing.T) {
	onBothDisks(t, func(t *testing.T, d Disk) {
		e := reopen(t, d)
		s := e.NewStaging(1) // each key gets its own table, whose writer cannot notice the disorder
		require.NoError(t, s.Add([]byte("b"), nil))
		require.ErrorContains(t, s.Add([]byte("a"), nil), "not after")
		require.NoError(t, s.Discard())
		requireNothingStaged(t, e)
	})
}

// undeletableFS is a file system that refuses to remove files.
type undeletableFS struct{ vfs.FS }

func (undeletableFS) Remove(string) error { return syscall.EIO }

func TestStagingOwnsTheTablesThatItCannotDelete(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	refused := stagePairs(t, e, "refused")
	refusedNames, err := e.StagedTables()
	require.NoError(t, err)
	stagePairs(t, e, "forgotten")

	e.fs = undeletableFS{e.fs}
	require.ErrorIs(t, refused.Discard(), syscall.EIO)
	names, err := e.StagedTables()
	require.NoError(t, err)
	require.Greater(t, len(names), len(refusedNames))
	for _, name := range names {
		require.Equal(t, slices.Contains(refusedNames, name), refused.Owns(name), name)
	}
}

func TestKeptStagingSurvivesRestarts(t *testing.T) {
	onBothDisks(t, func(t *testing.T, d Disk) {
		e := reopen(t, d)
		b := e.NewBatch()
		b.Keep(stagePairs(t, e, "kept"), []byte("note"))
		e.Commit(b)
		for range 2 {
			e = reopen(t, d)
			stagePairs(t, e, "forgotten") // it must not reuse the names
		}

		e = reopen(t, d)
		kept, note := e.Kept()
		require.Equal(t, "note", string(note))
		count := 0
		require.NoError(t, kept.Scan(func(_, _ []byte) { count++ }))
		require.Equal(t, stagedKeys, count)

		b = e.NewBatch()
		b.Put(ApplyStateKey(1), []byte("kept"))
		b.Ingest(kept)
		b.Delete(KeptKey())
		e.Commit(b)
		e = reopen(t, d)
		requireReplaced(t, e, "kept")
		require.ErrorIs(t, kept.Scan(func(_, _ []byte) {}), os.ErrNotExist)
	})
}
