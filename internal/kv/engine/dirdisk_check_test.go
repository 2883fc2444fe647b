package engine

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// requireDamage checks that err is due to a damaged file, with a description that contains want.
func requireDamage(t *testing.T, err error, want string) {
	t.Helper()
	description, isDamage := DescribeDamage(err)
	require.True(t, isDamage, "%v", err)
	require.Contains(t, description, want)
	require.NotContains(t, description, "\n")
}

// lastFile returns the path of the last file in dir whose name matches the pattern.
func lastFile(t *testing.T, dir, pattern string) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	require.NoError(t, err)
	require.NotEmpty(t, paths, pattern)
	return slices.Max(paths)
}

// readFiles returns the content of each file in dir.
func readFiles(t *testing.T, dir string) map[string]string {
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	files := map[string]string{}
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		require.NoError(t, err)
		files[entry.Name()] = string(content)
	}
	return files
}

// usedDir returns a directory with two manifests and a log that has released segments, and the hash
// of its pairs. The last change of the manifest is an ingestion, which the log cannot repeat.
func usedDir(t *testing.T) (dir string, hash uint64) {
	d := NewDirDisk(t.TempDir())
	d.sizes = smallLogSizes
	for nth := 1; nth <= 2; nth++ {
		e := open(t, d)
		for range 3 {
			putSweepKeys(e, nth)
			require.NoError(t, e.db.Flush())
			require.NoError(t, d.Sync())
		}
		s := e.NewStaging(1 << 20)
		require.NoError(t, s.Add(stagedKey(nth*sweepKeys), []byte("ingested")))
		require.NoError(t, s.Finish())
		b := e.NewBatch()
		b.Ingest(s)
		e.Commit(b)
		e.FinishIngestion()
		hash = content(e)
		require.NoError(t, d.Close())
	}
	return d.path, hash
}

// truncateBy returns a function that removes the last n bytes of a file.
func truncateBy(n int64) func(path string) error {
	return func(path string) error {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		return os.Truncate(path, info.Size()-n)
	}
}

// overwrite replaces the content of a file.
func overwrite(path string) error { return os.WriteFile(path, []byte("not what it was\n"), 0o644) }

// TestDamagedDirIsRefused checks that Open names a damaged file, and changes nothing.
func TestDamagedDirIsRefused(t *testing.T) {
	t.Parallel()
	used, _ := usedDir(t)
	pointToFirstManifest := func(path string) error {
		return os.Rename(path, filepath.Join(filepath.Dir(path), "marker.manifest.000001.MANIFEST-000001"))
	}
	for _, tc := range []struct {
		name    string
		pattern string
		damage  func(path string) error
		// want is a part of the description, in which FILE stands for the name of the file.
		want string
	}{
		{"missing table", "*.sst", os.Remove, "FILE is missing"},
		{"short table", "*.sst", truncateBy(1), "FILE has "},
		{"missing manifest", "MANIFEST-*", os.Remove, "FILE is missing"},
		{"short manifest", "MANIFEST-*", truncateBy(1), "FILE has "},
		{"corrupt manifest", "MANIFEST-*", flipBit(func(size int) int { return size - 9 }), "FILE is corrupt"},
		{"missing manifest marker", manifestMarkerName, os.Remove, manifestMarkerName + " is missing"},
		{"old manifest marker", manifestMarkerName, pointToFirstManifest, "names MANIFEST-000001"},
		{"missing format marker", formatMarkerName, os.Remove, formatMarkerName + " is missing"},
		{"missing segment", "turns-0*", os.Remove, "turns-* may be missing"},
		{"segment without header", "turns-0*", overwrite, "no valid header in FILE"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, os.DirFS(used)))
			path := lastFile(t, dir, tc.pattern)
			require.NoError(t, tc.damage(path))
			before := readFiles(t, dir)
			_, err := NewDirDisk(dir).Open()
			requireDamage(t, err, strings.ReplaceAll(tc.want, "FILE", filepath.Base(path)))
			require.Equal(t, before, readFiles(t, dir))
		})
	}
}

// TestDamageOfDispensableFiles checks that a disk loses nothing with the files that hold no data.
func TestDamageOfDispensableFiles(t *testing.T) {
	t.Parallel()
	used, hash := usedDir(t)
	for _, pattern := range []string{"OPTIONS-*", "*.log", manifestMarkName, "turns-synced"} {
		for _, damage := range []func(string) error{os.Remove, overwrite} {
			d := NewDirDisk(t.TempDir())
			require.NoError(t, os.CopyFS(d.path, os.DirFS(used)))
			require.NoError(t, damage(lastFile(t, d.path, pattern)))
			require.Equal(t, hash, content(open(t, d)), pattern)
			require.NoError(t, d.Close())
		}
	}
}

// TestTornManifestIsAccepted checks that the mark permits an unsynced tail, and a later manifest.
func TestTornManifestIsAccepted(t *testing.T) {
	t.Parallel()
	dir, hash := usedDir(t)
	files := readFiles(t, dir)
	manifest := lastFile(t, dir, "MANIFEST-*")
	require.NoError(t, os.WriteFile(manifest, []byte(files[filepath.Base(manifest)]+"torn"), 0o644))
	d := NewDirDisk(dir)
	require.Equal(t, hash, content(open(t, d)))
	require.NoError(t, d.Compact())
	require.NoError(t, d.Close())

	require.NotEqual(t, manifest, lastFile(t, dir, "MANIFEST-*"))
	require.NoError(t, os.WriteFile(filepath.Join(dir, manifestMarkName), []byte(files[manifestMarkName]), 0o644))
	require.Equal(t, hash, content(open(t, d)))
	require.NoError(t, d.Close())
}

// TestInterruptedStartIsNoDamage checks that a directory opens after a kill at any write of a
// start, with and without the manifest's mark, which earlier builds do not write.
func TestInterruptedStartIsNoDamage(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	d.sizes = smallLogSizes
	writeNumbered(open(t, d), 0, 10, 100)
	require.NoError(t, d.Sync())
	// The second compaction releases records that hold no batch, and so have advanced no table.
	require.NoError(t, d.Compact())
	require.NoError(t, d.Compact())
	require.NoError(t, d.Close())

	copies := copyAtEachWriteOfStart(t, d.path)
	require.NotEmpty(t, copies)
	require.NoError(t, os.Remove(filepath.Join(d.path, manifestMarkName)))
	for i, dir := range append(copies, d.path) {
		restarted := NewDirDisk(dir)
		restarted.sizes = smallLogSizes
		_, err := restarted.Open()
		require.NoError(t, err, "after %d writes", i)
		require.NoError(t, restarted.Close())
	}
}

// copyAtEachWriteOfStart opens a copy of dir, and returns directories that hold its files as they
// were before each operation that changed them.
func copyAtEachWriteOfStart(t *testing.T, dir string) (copies []string) {
	d := NewDirDisk(t.TempDir())
	d.sizes = smallLogSizes
	require.NoError(t, os.CopyFS(d.path, os.DirFS(dir)))
	var mu sync.Mutex
	d.baseFS = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() != errorfs.OpIsWrite {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		// The copy fails if Pebble deletes a file in the meantime.
		if target := t.TempDir(); os.CopyFS(target, os.DirFS(d.path)) == nil {
			copies = append(copies, target)
		}
		return nil
	}))
	open(t, d)
	require.NoError(t, d.Close())
	return copies
}

func TestAllLiveFilesAreChecked(t *testing.T) {
	t.Parallel()
	d := NewDirDisk(t.TempDir())
	e := open(t, d)
	defer func() { require.NoError(t, d.Close()) }()
	putSweepKeys(e, 1)
	require.NoError(t, e.db.Flush())

	var want []liveFile
	for name, content := range readFiles(t, d.path) {
		if strings.HasSuffix(name, tableSuffix) || strings.HasSuffix(name, blobSuffix) {
			want = append(want, liveFile{name: name, size: int64(len(content))})
		}
	}
	require.NotEmpty(t, blobFiles(t, d))
	require.ElementsMatch(t, want, listLiveFiles(d.db))
	require.NoError(t, checkSizes(vfs.Default, d.path, want))
}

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
