package engine

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// flipBitOfFilter corrupts the Bloom filter of a table.
func flipBitOfFilter(path string) error {
	return withTable(vfs.Default, path, sstable.IterOptions{}, func(r *sstable.Reader, _ sstable.Iterator) error {
		layout, err := r.Layout()
		if err != nil {
			return err
		}
		return flipBit(func(int) int { return int(layout.Filter[0].Offset) })(path)
	})
}

// TestDamageOfOpenTables checks which kinds of damage fail a disk when a read finds them.
func TestDamageOfOpenTables(t *testing.T) {
	t.Parallel()
	flipFirstBit := flipBit(func(int) int { return 0 })
	for _, tc := range []struct {
		name   string
		key    []byte
		damage func(path string) error
		// want follows the file's name in the failure. It is empty if only the read fails.
		want string
	}{
		{"user data", DataKey([]byte("a")), flipFirstBit, ""},
		{"metadata", PDKey("a"), flipFirstBit, " is corrupt"},
		{"filter", DataKey([]byte("a")), flipBitOfFilter, " is corrupt"},
		{"size", DataKey([]byte("a")), overwrite, " has 16 bytes instead of"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			d := NewDirDisk(t.TempDir())
			failures := make(chan error, 1)
			d.OnFailure = func(err error) {
				select {
				case failures <- err:
				default:
				}
			}
			e := open(t, d)
			defer func() { require.NoError(t, d.Close()) }()
			commit(e, [2]string{string(tc.key), "1"})
			require.NoError(t, e.db.Flush())
			_, ok := e.Get(tc.key) // opens the table
			require.True(t, ok)
			path := lastFile(t, d.path, "*.sst")
			require.NoError(t, tc.damage(path))
			d.reclaimer.blocks.Reserve(2 * dirCacheBytes)() // evicts all blocks

			_, _, err := d.db.Get(tc.key)
			require.Error(t, err)
			if tc.want == "" {
				require.True(t, pebble.IsCorruptionError(err))
				require.Empty(t, failures)
				return
			}
			require.NotEmpty(t, failures)
			requireDamage(t, <-failures, filepath.Base(path)+tc.want)
		})
	}
}

func TestVanishedTableFailsTheDisk(t *testing.T) {
	t.Parallel()
	var failure error
	fs := &tableCheckFS{FS: vfs.NewMem(), fail: func(err error) { failure = err }}
	_, err := fs.Open("000007.sst")
	require.ErrorIs(t, err, os.ErrNotExist)
	requireDamage(t, failure, "000007.sst is missing")
}

// TestBlobFileOfAnotherName checks the file system alone, on a copy that no database uses.
func TestBlobFileOfAnotherName(t *testing.T) {
	t.Parallel()
	dir, _ := usedDir(t)
	fs := blobCheckFS{FS: vfs.Default}
	path := lastFile(t, dir, "*.blob")
	f, err := fs.Open(path)
	require.NoError(t, err)
	_, err = f.ReadAt(make([]byte, 100), 1<<30)
	require.ErrorIs(t, err, errCorruptBlob)
	require.NoError(t, f.Close())

	other := filepath.Join(t.TempDir(), blobName(999))
	require.NoError(t, vfs.Copy(vfs.Default, path, other))
	_, err = fs.Open(other)
	requireDamage(t, err, "000999.blob: it has the content of "+filepath.Base(path))
}

func TestDamageOfOpenLogNamesTheFile(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	e := open(t, d)
	defer func() { require.NoError(t, d.Close()) }()
	commit(e, [2]string{string(RaftLogKey(1, 1)), "entry"})
	require.NoError(t, d.Sync())
	require.NoError(t, overwrite(filepath.Join(d.path, "turns-0001")))
	_, _, err := e.Read(RaftLogKey(1, 1))
	requireDamage(t, err, "turns-0001 is corrupt at byte")
}
