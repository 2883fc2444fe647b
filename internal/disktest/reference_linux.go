package disktest

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// reference records the states through which the real file system has passed, and derives from them
// which states a power loss may leave. It shares no code with the models. The rules are:
//
//   - Directory changes persist in order. A sync of a directory makes all earlier ones durable, and
//     a sync of a file makes those up to its creation durable.
//   - Each byte of a file, and its mode, have a value that they have had since the file's last sync.
//     The size is between the smallest and the largest since then.
type reference struct {
	// trees holds the tree before the first step and after each successful one.
	trees []tree
	// committed is the index of the oldest tree that a power loss may leave.
	committed int
	// files holds all files, directories and symbolic links that have existed, by inode.
	files map[uint64]*history
}

// tree holds the entries below a directory, and the directory itself, by their relative paths.
type tree map[string]entry

// entry is the state of an inode.
type entry struct {
	inode uint64
	mode  fs.FileMode
	// content is the data of a regular file, or the target of a symbolic link.
	content []byte
}

// history holds the states of an inode that a power loss may leave.
type history struct {
	// fd keeps the inode readable after its removal, and keeps its number from being reused.
	fd int
	// created is the index of the first tree with the inode.
	created int
	// versions holds the states since the last sync, oldest first.
	versions []entry
}

func (h *history) latest() entry { return h.versions[len(h.versions)-1] }

// readTree reads a directory and everything below it.
func readTree(dir string) (tree, error) {
	t := tree{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		if err == nil {
			t[name], err = readEntry(filepath.Join(dir, name), os.Lstat)
		}
		return err
	})
	return t, err
}

// readEntry reads an inode. stat is os.Stat or os.Lstat.
func readEntry(path string, stat func(string) (fs.FileInfo, error)) (entry, error) {
	info, err := stat(path)
	if err != nil {
		return entry{}, err
	}
	e := entry{inode: info.Sys().(*syscall.Stat_t).Ino, mode: info.Mode()}
	switch e.mode.Type() {
	case 0:
		e.content, err = os.ReadFile(path)
	case fs.ModeSymlink:
		var target string
		target, err = os.Readlink(path)
		e.content = []byte(target)
	}
	return e, err
}

// observe records the current state of dir.
func (r *reference) observe(dir string) error {
	t, err := readTree(dir)
	if err != nil {
		return err
	}
	for name, e := range t {
		if r.files[e.inode] != nil {
			continue
		}
		fd, err := unix.Open(filepath.Join(dir, name), unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		r.files[e.inode] = &history{fd: fd, created: len(r.trees), versions: []entry{e}}
	}
	r.trees = append(r.trees, t)

	for _, h := range r.files {
		last := h.latest()
		if last.mode.Type() == fs.ModeSymlink {
			continue // it cannot change
		}
		e, err := readEntry(fmt.Sprint("/proc/self/fd/", h.fd), os.Stat)
		if err != nil {
			return err
		}
		if e.mode != last.mode || !bytes.Equal(e.content, last.content) {
			h.versions = append(h.versions, e)
		}
	}
	return nil
}

// close releases the inodes.
func (r *reference) close() {
	for _, h := range r.files {
		unix.Close(h.fd)
	}
}

// sync records a sync of a file or a directory.
func (r *reference) sync(h *history) {
	latest := h.latest()
	if latest.mode.IsDir() {
		r.committed = len(r.trees) - 1
		return
	}
	for i := range h.versions {
		h.versions[i].content = latest.content // fdatasync does not cover the mode
	}
	r.committed = max(r.committed, h.created)
}

// syncRange records a sync of the bytes of a file in [from, to).
func (r *reference) syncRange(h *history, from, to int) {
	latest := h.latest().content
	to = min(to, len(latest))
	if from >= to {
		return
	}
	for i, v := range h.versions {
		content := make([]byte, max(len(v.content), to))
		copy(content, v.content)
		copy(content[from:], latest[from:to])
		h.versions[i].content = content
	}
	r.committed = max(r.committed, h.created)
}

// CheckComplete returns an error unless dir is as the real file system was after the last step.
func (s *Sequence) CheckComplete(dir string) error {
	got, err := readTree(dir)
	if err != nil {
		return err
	}
	return got.match(s.trees[len(s.trees)-1], func(e entry) []entry { return []entry{e} })
}

// CheckPermitted returns an error unless a power loss after the last step may leave dir as it is.
func (s *Sequence) CheckPermitted(dir string) error {
	got, err := readTree(dir)
	if err != nil {
		return err
	}
	var errs []error
	for _, want := range s.trees[s.committed:] {
		err := got.match(want, func(e entry) []entry { return s.files[e.inode].versions })
		if err == nil {
			return nil
		}
		if len(errs) == 0 || errs[len(errs)-1].Error() != err.Error() {
			errs = append(errs, err)
		}
	}
	return fmt.Errorf("no state since the last commit matches:\n%w", errors.Join(errs...))
}

// match returns an error unless t has the names and the hard links of want, and each entry is a
// mixture of the versions of the wanted one.
func (t tree) match(want tree, versions func(entry) []entry) error {
	names := slices.Sorted(maps.Keys(t))
	if wanted := slices.Sorted(maps.Keys(want)); !slices.Equal(names, wanted) {
		return fmt.Errorf("the names are %q, want %q", names, wanted)
	}
	for _, name := range names {
		if name == "." {
			continue // the test has created it
		}
		if err := t[name].match(versions(want[name])); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		for _, other := range names {
			linked := t[name].inode == t[other].inode
			if t[name].mode.IsRegular() && linked != (want[name].inode == want[other].inode) {
				return fmt.Errorf("%s and %s: same file is %t, want %t", name, other, linked, !linked)
			}
		}
	}
	return nil
}

// match returns an error unless e is a mixture of the versions.
func (e entry) match(versions []entry) error {
	some := func(f func(v entry) bool) bool { return slices.ContainsFunc(versions, f) }
	if !some(func(v entry) bool { return v.mode == e.mode }) {
		return fmt.Errorf("unexpected mode %v", e.mode)
	}
	size := len(e.content)
	if !some(func(v entry) bool { return len(v.content) <= size }) ||
		!some(func(v entry) bool { return len(v.content) >= size }) {
		return fmt.Errorf("unexpected size %d", size)
	}
	for i, b := range e.content {
		hasByte := func(v entry) bool {
			if i >= len(v.content) {
				return b == 0
			}
			return b == v.content[i]
		}
		if !some(hasByte) {
			return fmt.Errorf("unexpected byte %q at offset %d", b, i)
		}
	}
	return nil
}
