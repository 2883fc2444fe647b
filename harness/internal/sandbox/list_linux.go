package sandbox

import (
	"bytes"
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

// list is a file with the folders that a cell has to remove. All parts of the cell have it open and locked, so that
// whoever finds one without a lock knows that its cell is gone: the machine lost power, or everything was killed at once.
type list struct {
	mu   sync.Mutex
	file *os.File
}

// newList removes what dead cells left, and makes a list for a new one.
func newList() (*list, error) {
	var errs []error
	for _, dir := range listFolders() {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			errs = append(errs, err)
			continue
		}
		sweep(dir)
		for {
			file, err := os.CreateTemp(dir, "")
			if err != nil {
				errs = append(errs, err)
				break
			}
			l := &list{file: file}
			// Another cell that starts now may have taken the new file for a dead one.
			if l.lock() && l.exists() {
				return l, nil
			}
			file.Close()
		}
	}
	return nil, fmt.Errorf("no place for a small file: set XDG_CACHE_HOME or TMPDIR to a folder that can be written: %w",
		errors.Join(errs...))
}

// listFolders are where lists may be, the best first. They are the user's own.
func listFolders() []string {
	folders := []string{filepath.Join(os.TempDir(), fmt.Sprintf("ordeal-%d", os.Getuid()), "cells")}
	if cache, err := os.UserCacheDir(); err == nil {
		folders = append([]string{filepath.Join(cache, "ordeal", "cells")}, folders...)
	}
	return folders
}

func sweep(dir string) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return
	}
	for _, entry := range entries {
		file, err := os.OpenFile(filepath.Join(dir, entry.Name()), os.O_RDWR, 0)
		if err != nil {
			continue
		}
		l := &list{file: file}
		if l.lock() {
			l.remove()
		}
		file.Close()
	}
}

func (l *list) lock() bool { return unix.Flock(int(l.file.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil }

func (l *list) exists() bool {
	mine, err := l.file.Stat()
	if err != nil {
		return false
	}
	there, err := os.Stat(l.file.Name())
	return err == nil && os.SameFile(mine, there)
}

// temporary writes the name of the folder down before there is one.
func (l *list) temporary(parent string) (string, error) {
	parent, err := filepath.Abs(cmp.Or(parent, os.TempDir()))
	if err != nil {
		return "", err
	}
	if strings.Contains(parent, "\n") {
		return "", fmt.Errorf("the folder %q has a line break in its name: take another one", parent)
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

// add writes down what has to be removed.
func (l *list) add(path string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, err := l.file.Seek(0, io.SeekEnd); err != nil {
		return err
	}
	if _, err := l.file.WriteString(path + "\n"); err != nil {
		return fmt.Errorf("write down that %s has to be removed: %w", path, err)
	}
	return nil
}

// forgotten takes the place of a line's first byte. No absolute path begins with it.
const forgotten = "-"

// forget takes a path off the list.
func (l *list) forget(path string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	text, err := io.ReadAll(io.NewSectionReader(l.file, 0, math.MaxInt64))
	if err != nil {
		return err
	}
	if at := bytes.Index(append([]byte("\n"), text...), []byte("\n"+path+"\n")); at >= 0 {
		_, err = l.file.WriteAt([]byte(forgotten), int64(at))
	}
	return err
}

// remove removes the folders, and then the list itself. Nobody may write into them any more.
func (l *list) remove() error {
	if _, err := l.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	text, err := io.ReadAll(l.file)
	if err != nil {
		return err
	}
	var errs []error
	for line := range strings.Lines(string(text)) {
		// A line without its end was not written completely, and its folder never made.
		if dir, whole := strings.CutSuffix(line, "\n"); whole && !strings.HasPrefix(dir, forgotten) {
			errs = append(errs, removeFolder(dir))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err // the next cell tries again
	}
	if !l.exists() {
		return nil
	}
	return os.Remove(l.file.Name())
}

func removeFolder(dir string) error {
	unmountBelow(dir)
	if os.RemoveAll(dir) == nil {
		return nil
	}
	// A folder without the right to write keeps what is in it.
	filepath.WalkDir(dir, func(path string, entry fs.DirEntry, _ error) error {
		if entry != nil && entry.IsDir() {
			os.Chmod(path, 0o700)
		}
		return nil
	})
	return os.RemoveAll(dir)
}

// unmountBelow takes mounts away that the trial made, if it could not do so itself. Mounts of others are never there:
// the folder was made for the trial.
func unmountBelow(dir string) {
	text, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return
	}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 4 && strings.HasPrefix(fields[4], dir+"/") {
			unix.Unmount(fields[4], unix.MNT_DETACH)
		}
	}
}
