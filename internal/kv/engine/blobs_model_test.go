//go:build long

package engine

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"
)

// TestBlobFilesMatchModel changes a real disk at random while Pebble compacts its tables and
// rewrites its blob files in the background, which simulated disks never do.
func TestBlobFilesMatchModel(t *testing.T) {
	t.Parallel()
	const keys, steps = 2000, 1500
	seed := rand.Uint64()
	t.Log("seed", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	pool := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(pool) // never fails
	anyValue := func() []byte { return pool[r.IntN(len(pool)/2):][:1+r.IntN(1<<r.IntN(14))] }

	d := NewDirDisk(t.TempDir())
	e := open(t, d)
	defer func() { require.NoError(t, d.Close()) }()
	model := map[string][]byte{}
	check := func(want map[string][]byte, scan func(start, end []byte, fn func(k, v []byte) bool) error) {
		found := map[string][]byte{}
		require.NoError(t, scan(DataKey(nil), keysEnd, func(k, v []byte) bool {
			found[string(k)] = bytes.Clone(v)
			return true
		}))
		require.True(t, maps.EqualFunc(want, found, bytes.Equal))
	}
	put := func(count int) {
		b := e.NewBatch()
		for range count {
			key, value := reclaimKey(r.IntN(keys)), anyValue()
			model[string(key)] = value
			b.Put(key, value)
		}
		e.Commit(b)
	}

	var rewrites int64
	for range steps {
		first := r.IntN(keys)
		start, end := reclaimKey(first), reclaimKey(first+1+r.IntN(keys/10))
		removeRange := func() {
			maps.DeleteFunc(model, func(k string, _ []byte) bool { return k >= string(start) && k < string(end) })
		}
		switch r.IntN(40) {
		case 0, 1:
			removeRange()
			require.NoError(t, e.Excise(start, end))
		case 2, 3:
			removeRange()
			b := e.NewBatch()
			b.DeleteRange(start, end)
			e.Commit(b)
		case 4:
			if err := runPass(d, pass{lowSpace: true, all: r.IntN(4) == 0}); !errors.Is(err, errRepairing) {
				require.NoError(t, err)
			}
		case 5:
			view, before := e.View(), maps.Clone(model)
			put(keys / 2)
			require.NoError(t, runPass(d, pass{lowSpace: true}))
			check(before, view.Scan)
			view.Close()
		case 6:
			rewrites += d.db.(*pebble.DB).Metrics().Compact.BlobFileRewriteCount
			require.NoError(t, d.Close())
			e = open(t, d)
		case 7:
			staging := e.NewStaging(1 << 20)
			for i := range 50 {
				key, value := reclaimKey(first+i), anyValue()
				model[string(key)] = value
				require.NoError(t, staging.Add(UserKey(key), value))
			}
			require.NoError(t, staging.Finish())
			b := e.NewBatch()
			b.Ingest(staging)
			e.Commit(b)
			e.FinishIngestion()
		case 8, 9:
			check(model, e.ReadRange)
		case 10, 11, 12, 13, 14, 15, 16, 17, 18, 19:
			require.NoError(t, d.db.Flush())
		default:
			put(r.IntN(keys / 10))
		}
	}
	check(model, e.ReadRange)
	require.Positive(t, rewrites)

	require.Eventually(t, func() bool { return d.Compact() == nil }, time.Minute, futilePause)
	live := len(slices.Concat(slices.Collect(maps.Values(model))...))
	require.Less(t, diskBytes(t, d), live+emptyDiskBytes)
}
