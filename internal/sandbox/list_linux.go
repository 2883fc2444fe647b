package sandbox

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// cleanupList is a file of the paths that a sandbox must remove. All of the sandbox's processes keep
// it open and locked, so an unlocked list is stale: the machine lost power, or all processes were
// killed at once.
//
// Each line is an absolute path. It is written before the path is created, so that no crash can
// leave an unlisted directory.
type cleanupList struct {
	// mu serializes changes to the file.
	mu   sync.Mutex
	file *os.File
}

// newList cleans up after stale sandboxes and creates a new list.
func newList() (*cleanupList, error) {
	var errs []error
	for _, dir := range listDirs() {
		l, err := newListIn(dir)
		if err == nil {
			return l, nil
		}
		errs = append(errs, err)
	}
	return nil, fmt.Errorf("create cleanup list: set XDG_CACHE_HOME or TMPDIR to a writable directory: %w",
		errors.Join(errs...))
}

// newListIn is newList for one directory, which it creates if necessary.
func newListIn(dir string) (*cleanupList, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	sweep(dir)
	for {
		file, err := os.CreateTemp(dir, "")
		if err != nil {
			return nil, err
		}
		l := &cleanupList{file: file}
		if locked := l.lock(); locked && l.exists() {
			return l, nil
		}
		// Until it is locked, the file looks stale, so a sandbox that starts at the same time may
		// have removed it.
		file.Close()
	}
}

// listDirs returns the per-user directories for lists, in order of preference.
func listDirs() []string {
	dirs := []string{filepath.Join(os.TempDir(), fmt.Sprintf("ordeal-%d", os.Getuid()), "cells")}
	if cache, err := os.UserCacheDir(); err == nil {
		dirs = append([]string{filepath.Join(cache, "ordeal", "cells")}, dirs...)
	}
	return dirs
}

// sweep removes the stale lists in dir, and the paths that they name. It ignores errors, because
// the next sandbox tries again.
func sweep(dir string) {
	entries, _ := os.ReadDir(dir) // newList reports an unusable directory
	for _, entry := range entries {
		file, err := os.OpenFile(filepath.Join(dir, entry.Name()), os.O_RDWR, 0)
		if err != nil {
			continue
		}
		l := &cleanupList{file: file}
		if stale := l.lock(); stale {
			l.remove()
		}
		file.Close()
	}
}

// lock tries to lock the file without waiting. The lock lasts until all processes have closed it.
// They inherit the locked descriptor, which package flock does not expose.
func (l *cleanupList) lock() bool {
	return unix.Flock(int(l.file.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil
}

// exists reports whether the file's name still refers to the open file.
func (l *cleanupList) exists() bool {
	opened, openedErr := l.file.Stat()
	named, namedErr := os.Stat(l.file.Name())
	return openedErr == nil && namedErr == nil && os.SameFile(opened, named)
}

// mkdirTemp creates a temporary directory, recording its name first.
func (l *cleanupList) mkdirTemp(parent string) (string, error) {
	parent, err := filepath.Abs(cmp.Or(parent, os.TempDir()))
	if err != nil {
		return "", err
	}
	if strings.Contains(parent, "\n") {
		return "", fmt.Errorf("directory name %q contains a newline; choose another directory", parent)
	}
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return "", err
	}
	dir := filepath.Join(parent, "ordeal-"+strings.ToLower(rand.Text()))
	if err := l.add(dir); err != nil {
		return "", err
	}
	return dir, os.Mkdir(dir, 0o755)
}

// add records a path for removal.
func (l *cleanupList) add(path string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, err := l.file.Seek(0, io.SeekEnd); err != nil {
		return err
	}
	if _, err := l.file.WriteString(path + "\n"); err != nil {
		return fmt.Errorf("record %s for cleanup: %w", path, err)
	}
	return nil
}

// canceledMarker overwrites the first byte of a canceled entry. No absolute path starts with it.
const canceledMarker = "-"

// read returns the whole list. It leaves the file's offset alone, which all processes of the
// sandbox share.
func (l *cleanupList) read() ([]byte, error) {
	return io.ReadAll(io.NewSectionReader(l.file, 0, math.MaxInt64))
}

// forget removes a path from the list.
func (l *cleanupList) forget(path string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	text, err := l.read()
	if err != nil {
		return err
	}
	// The added newline lets the first line match too. It also shifts the text by one byte, so the
	// index of the match is the offset of the path in the file.
	offset := strings.Index("\n"+string(text), "\n"+path+"\n")
	if offset < 0 {
		return nil
	}
	_, err = l.file.WriteAt([]byte(canceledMarker), int64(offset))
	return err
}

// remove deletes the listed paths and then the list itself. All writers must have exited.
func (l *cleanupList) remove() error {
	text, err := l.read()
	if err != nil {
		return err
	}
	var errs []error
	for line := range strings.Lines(string(text)) {
		// An unterminated line is a partial write, so its directory was never created.
		if dir, whole := strings.CutSuffix(line, "\n"); whole && !strings.HasPrefix(dir, canceledMarker) {
			errs = append(errs, removeDir(dir))
		}
	}
	if err := errors.Join(errs...); err != nil || !l.exists() {
		return err // the next sandbox retries after an error
	}
	return os.Remove(l.file.Name())
}

// removeDir removes a directory, even if a server has left mounts or read-only directories in it.
func removeDir(dir string) error {
	unmountBelow(dir)
	if err := os.RemoveAll(dir); err == nil {
		return nil
	}
	// Entries cannot be removed from a read-only directory. If a change of mode fails, the second
	// removal reports the consequence.
	filepath.WalkDir(dir, func(path string, entry fs.DirEntry, _ error) error {
		if entry != nil && entry.IsDir() {
			os.Chmod(path, 0o700)
		}
		return nil
	})
	return os.RemoveAll(dir)
}

// unmountBelow unmounts any mounts that the run left under dir. The directory belongs to the run,
// so it has no other mounts. A mount that remains makes the removal of dir fail, so errors need no
// report here.
func unmountBelow(dir string) {
	text, _ := os.ReadFile("/proc/self/mountinfo") // without it, no mounts are known
	for line := range strings.Lines(string(text)) {
		const mountPoint = 4 // index of the field; see proc_pid_mountinfo(5)
		fields := strings.Fields(line)
		if len(fields) > mountPoint && strings.HasPrefix(fields[mountPoint], dir+"/") {
			unix.Unmount(fields[mountPoint], unix.MNT_DETACH)
		}
	}
}
