package engine

import (
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// When Pebble opens a directory, it deletes every file that its manifest does not list, and it
// starts a new database if it finds no manifest. A real disk therefore first checks its directory
// without changing it. The check reads the manifest and the sizes of the files. Corruption inside
// tables and blob files is found when they are read; see tables_check.go and blobs_check.go.

// formatMarkerName stands for the empty file whose name tells Pebble its format.
const formatMarkerName = "marker.format-version.*"

// checkedDir describes a directory that has passed checkDir. Its zero value describes a new one.
type checkedDir struct {
	// flushed is the state of the tables.
	flushed flushedState
	// files lists the live tables and blob files.
	files []liveFile
}

// liveFile is a table or a blob file that the manifest lists.
type liveFile struct {
	name string
	// size is the length of the file in bytes.
	size int64
}

// checkDir returns an error if Pebble must not open a directory, which the caller has locked.
func checkDir(fs vfs.FS, dir string, lock *pebble.Lock) (c checkedDir, err error) {
	names, err := fs.List(dir)
	if err != nil {
		return c, err
	}
	mark, err := readManifestMark(fs, dir)
	if err != nil {
		return c, err
	}
	found, err := pebble.Peek(dir, fs)
	if err != nil {
		return c, corruptUnlessFailed("marker.*", err)
	}
	// A crash during the first start may leave a directory without markers, but also without data.
	hasData := slices.ContainsFunc(names, isDataFile)
	switch {
	case !found.Exists && (hasData || mark.Number > 0):
		return c, errMissing(manifestMarkerName)
	case !found.Exists:
		return c, nil
	case found.FormatMajorVersion == pebble.FormatDefault && hasData:
		return c, errMissing(formatMarkerName)
	}

	manifest := fs.PathBase(found.ManifestFilename)
	if err := mark.verify(fs, dir, manifest); err != nil {
		return c, err
	}
	return c, c.checkTables(fs, dir, lock, manifest)
}

// isDataFile reports whether a file holds keys or Raft entries.
func isDataFile(name string) bool {
	kind := kindOfFile(name)
	return kind == segmentFile || kind == tableFile || kind == blobFile
}

// corruptUnlessFailed blames a file for an error of its parser. It returns the error of a failed
// file operation unchanged.
func corruptUnlessFailed(name string, err error) error {
	if _, failed := errors.AsType[syscall.Errno](err); failed {
		return err
	}
	return errCorrupt(name, err)
}

// checkTables opens the database for reading, checks the files that its manifest lists, and sets
// c.files and c.flushed.
func (c *checkedDir) checkTables(fs vfs.FS, dir string, lock *pebble.Lock, manifest string) (err error) {
	o := dirOptions(&damageTracker{})
	o.FS = unusedFilesFS{FS: fs}
	o.Lock = lock
	o.ReadOnly = true
	o.DisableConsistencyCheck = true // it omits blob files
	o.Experimental.CompactionScheduler = immediateScheduler{}
	db, err := pebble.Open(dir, o)
	if err != nil {
		return corruptUnlessFailed(manifest, err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()

	c.files = listLiveFiles(db)
	if err := checkSizes(fs, dir, c.files); err != nil {
		return err
	}
	c.flushed, err = readFlushedState(db)
	return err
}

// listLiveFiles returns the tables and blob files of db. A table that was partly excised may occur
// several times.
func listLiveFiles(db database) (files []liveFile) {
	// Despite its name, this is the only way to list the blob files.
	version := db.(*pebble.DB).DebugCurrentVersion()
	for _, level := range version.Levels {
		for t := range level.All() {
			backing := t.TableBacking
			files = append(files, liveFile{name: backing.DiskFileNum.String() + tableSuffix, size: int64(backing.Size)})
		}
	}
	for b := range version.BlobFiles.All() {
		files = append(files, liveFile{name: blobName(uint64(b.Physical.FileNum)), size: int64(b.Physical.Size)})
	}
	return files
}

// checkSizes returns an error for the first file that is missing or has another size.
func checkSizes(fs vfs.FS, dir string, files []liveFile) error {
	for _, f := range files {
		info, err := fs.Stat(fs.PathJoin(dir, f.name))
		switch {
		case errors.Is(err, os.ErrNotExist):
			return errMissing(f.name)
		case err != nil:
			return err
		case info.Size() != f.size:
			return errWrongSize(f.name, info.Size(), f.size)
		}
	}
	return nil
}

// unusedFilesFS makes two kinds of files appear empty, so that their damage has no effect: Pebble's
// own WAL, which is disabled, and the copy of its options, which each start writes anew.
type unusedFilesFS struct{ vfs.FS }

// Unwrap implements vfs.FS.
func (fs unusedFilesFS) Unwrap() vfs.FS { return fs.FS }

// Open implements vfs.FS.
func (fs unusedFilesFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	name := fs.PathBase(path)
	if strings.HasPrefix(name, optionsPrefix) || strings.HasSuffix(name, pebbleLogSuffix) {
		return vfs.NewMemFile(nil), nil
	}
	return fs.FS.Open(path, opts...)
}
