package engine

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/version"
)

// dataBytes is the size of the values of a filledDisk.
const dataBytes = reclaimKeys * reclaimValueBytes

func blobFiles(t *testing.T, d *DirDisk) []string {
	paths, err := filepath.Glob(filepath.Join(d.path, "*"+blobSuffix))
	require.NoError(t, err)
	return paths
}

// TestNewFormatsWaitForVersion2 checks that a disk stays readable by a build of version 1 until the
// cluster's version rises, and that the new format then outlives the engine.
func TestNewFormatsWaitForVersion2(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	e, err := d.Open()
	require.NoError(t, err)
	e.UseVersion(version.V1)
	e.Inert().UseVersion(version.V2)
	require.Greater(t, logAndApply(e, 1), 2*reclaimValueBytes)
	require.NoError(t, d.Compact())
	require.Empty(t, blobFiles(t, d))
	require.Equal(t, formatVersion, d.db.(*pebble.DB).FormatMajorVersion())

	e.UseVersion(version.V2)
	require.NoError(t, d.Close())
	e, err = d.Open()
	require.NoError(t, err)
	require.Less(t, logAndApply(e, 2), reclaimValueBytes+200)
	require.NoError(t, d.Compact())
	require.NotEmpty(t, blobFiles(t, d))
	require.NoError(t, d.Close())
}

func TestUsedBytesIncludeBlobFiles(t *testing.T) {
	t.Parallel()
	e := filledDisk(t, NewDirDisk(t.TempDir()))
	require.InEpsilon(t, dataBytes, e.UsedBytes(), 0.1)
}

// TestReclaimRewritesBlobFiles removes a third of each blob file's values, which is too little for
// a busy engine to rewrite the files.
func TestReclaimRewritesBlobFiles(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(*testing.T, *Engine){
		"deleted": func(_ *testing.T, e *Engine) {
			commitEach(e, func(b *Batch, i int) {
				if i%3 == 0 {
					b.Delete(reclaimKey(i))
				}
			})
		},
		"excised": func(t *testing.T, e *Engine) {
			require.NoError(t, e.Excise(reclaimKey(reclaimKeys/3), reclaimKey(2*reclaimKeys/3)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := NewDirDisk(t.TempDir())
			e := filledDisk(t, d)
			remove(t, e)
			want := dump(e, "", "")
			require.NoError(t, d.Compact())
			require.Less(t, d.db.(*pebble.DB).Metrics().BlobFiles.LiveSize, uint64(dataBytes*7/10))
			require.Equal(t, want, dump(e, "", ""))
		})
	}
}

// TestCorruptGarbageIsRemoved checks that a corrupt value that no read can see is not reported, and
// does not keep its file alive.
func TestCorruptGarbageIsRemoved(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	e := open(t, d)
	defer func() { require.NoError(t, d.Close()) }()
	b := e.NewBatch()
	for i := range 8 {
		putRandom(b, i)
	}
	e.Commit(b)
	require.NoError(t, d.Compact())
	path := blobFiles(t, d)[0]
	require.NoError(t, flipBit(func(int) int { return 100 })(path))
	b.Delete(reclaimKey(0))
	e.Commit(b)
	want := dump(e, "", "")
	require.NoError(t, d.Compact())
	require.Eventually(t, func() bool { return !slices.Contains(blobFiles(t, d), path) }, time.Minute, time.Millisecond)
	require.Equal(t, want, dump(e, "", ""))
	require.False(t, e.HasDamage())
}

// flipBit returns a function that corrupts a file at an offset that depends on its size.
func flipBit(offset func(size int) int) func(path string) error {
	return func(path string) error {
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		content[offset(len(content))] ^= 1
		return os.WriteFile(path, content, 0o644)
	}
}

// TestCorruptBlobFile checks that corruption fails only the reads that need the file, that
// background work reports the keys, and that an excision removes them.
func TestCorruptBlobFile(t *testing.T) {
	t.Parallel()
	for name, corrupt := range map[string]func(path string) error{
		"value":   flipBit(func(int) int { return 100 }),
		"index":   flipBit(func(size int) int { return size - 50 }),
		"footer":  flipBit(func(size int) int { return size - 20 }),
		"missing": os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := NewDirDisk(t.TempDir())
			e := open(t, d)
			const keys = 8
			for _, first := range []int{0, keys} {
				b := e.NewBatch()
				for i := range keys {
					putRandom(b, first+i)
				}
				e.Commit(b)
				require.NoError(t, d.Compact())
			}
			require.NoError(t, d.Close())
			e = open(t, d) // without cached blocks
			defer func() { require.NoError(t, d.Close()) }()
			require.NoError(t, corrupt(slices.Min(blobFiles(t, d))))

			var bad *CorruptError
			_, _, err := e.Read(reclaimKey(0))
			require.ErrorAs(t, err, &bad)
			visit := func(_, _ []byte) bool { return true }
			require.ErrorAs(t, e.ReadRange(reclaimKey(0), reclaimKey(keys), visit), &bad)
			require.ErrorAs(t, e.ReverseReadRange(reclaimKey(0), reclaimKey(keys), visit), &bad)
			require.NoError(t, e.ReadRange(reclaimKey(keys), nil, visit))

			// Garbage makes Pebble rewrite the corrupt file.
			b := e.NewBatch()
			b.Delete(reclaimKey(1))
			e.Commit(b)
			require.NoError(t, d.Compact())
			require.Eventually(t, e.HasDamage, time.Minute, time.Millisecond)
			damage := e.TakeDamages()[0]
			require.True(t, e.Affects(damage, reclaimKey(0), reclaimKey(1)))
			require.False(t, e.Affects(damage, reclaimKey(keys), nil))

			require.NoError(t, e.Excise(reclaimKey(0), reclaimKey(keys)))
			require.False(t, e.Affects(damage, reclaimKey(0), nil))
			_, pairs := e.Hash(DataRange(nil, nil))
			require.Equal(t, keys, pairs)
		})
	}
}
