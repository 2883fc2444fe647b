//go:build amd64 || arm64

package disk

import (
	"bytes"
	"errors"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

const (
	pageSize = 4096
	// Limits on the undo state. Beyond them, everything is considered durable. A kernel also writes
	// back under memory pressure, so this is a valid outcome.
	pagesMax = 1 << 16
	filesMax = 1 << 10
	stepsMax = 1 << 10
)

// undo tracks the state that files would have after a power loss. It models ext4 with default mount
// options:
//
//   - A sync makes the file's content durable, along with all earlier changes to names and sizes of
//     any file, because they share one journal.
//   - Data written to other files can still be lost, unless ext4 writes it before the journal. It
//     does so for a file that replaced another by rename or was truncated to zero.
//   - After a failed sync, pages are marked clean although they were not written. They become
//     durable only if they are rewritten.
//
// The kernel may write anything earlier than required, so treating too much as durable is always
// valid, and treating too little as durable never is.
type undo struct {
	files map[inode]*file
	steps []step
	pages int
	// mapped is the set of memory-mapped files, which are not tracked.
	mapped map[inode]bool
}

type inode struct{ dev, ino uint64 }

// Sentinels for calls that sync all files, or all memory-mapped files, instead of one.
var (
	everything = inode{}
	mappings   = inode{dev: 1<<64 - 1}
)

// file is a file with changes that are not durable.
type file struct {
	f *os.File
	// size and old are the durable state. old holds the previous content of each modified page; nil
	// is a page of zeros.
	size int64
	old  map[int64][]byte
	// lost is like old, for pages whose sync failed.
	lost map[int64][]byte
	// Size changes reach the journal before the content does: the file shrinks to minSize and then
	// grows to nextSize.
	cut, next int64
	// ordered is set if the content is written before the journal. orderedPages lists individual
	// pages for which that is true.
	ordered bool
	edges   []int64
}

// step undoes one directory change.
type step struct {
	back func() error
	// held is the file that the change removed, and removedInode is its inode.
	held *os.File
	gone inode
}

func inodeOf(st *unix.Stat_t) inode { return inode{uint64(st.Dev), st.Ino} }

// file returns the undo state of a file that is about to change, or nil if the file cannot be
// tracked. It calls open if the file has no state yet.
func (u *undo) file(st *unix.Stat_t, open func() (*os.File, error)) (*file, error) {
	if len(u.files) >= filesMax || u.pages >= pagesMax {
		u.forget()
	}
	if f := u.files[inodeOf(st)]; f != nil {
		return f, nil
	}
	if u.mapped[inodeOf(st)] {
		return nil, nil
	}
	h, err := open()
	if err != nil {
		return nil, err
	}
	f := &file{f: h, size: st.Size, cut: st.Size, next: st.Size, old: map[int64][]byte{}, lost: map[int64][]byte{}}
	if u.files == nil {
		u.files = map[inode]*file{}
	}
	u.files[inodeOf(st)] = f
	return f, nil
}

// fits reports whether the range is small enough to be saved.
func (f *file) fits(off, end int64) bool {
	return pagesOf(min(end, max(f.size, f.next))-off) <= pagesMax
}

// keep saves the pages of [off, end) before they are modified.
func (u *undo) keep(f *file, off, end int64) error {
	end = min(end, max(f.size, f.next))
	for p := off / pageSize; p*pageSize < end; p++ {
		if _, ok := f.old[p]; ok {
			continue
		}
		b, ok := f.lost[p]
		if !ok {
			var err error
			if b, err = f.read(p); err != nil {
				return err
			}
			u.pages++
		}
		delete(f.lost, p)
		f.old[p] = b
	}
	return nil
}

func (f *file) read(p int64) ([]byte, error) {
	var b [pageSize]byte
	n, err := unix.Pread(int(f.f.Fd()), b[:], p*pageSize)
	if err != nil {
		return nil, err
	}
	if b == [pageSize]byte{} {
		return nil, nil
	}
	return bytes.Clone(b[:max(n, 0)]), nil
}

// resize changes the size of a file without writing content.
func (u *undo) resize(f *file, size int64) error {
	var st unix.Stat_t
	if err := unix.Fstat(int(f.f.Fd()), &st); err != nil {
		return err
	}
	if !f.fits(size, st.Size) {
		err := unix.Ftruncate(int(f.f.Fd()), size)
		u.forget()
		return err
	}
	if size < st.Size {
		if err := u.keep(f, size, st.Size); err != nil {
			return err
		}
	}
	if err := unix.Ftruncate(int(f.f.Fd()), size); err != nil {
		return err
	}
	u.resized(f, st.Size, size)
	f.ordered = f.ordered || size == 0 && st.Size > 0
	return nil
}

// resized records a size change that wrote no content.
func (u *undo) resized(f *file, before, size int64) {
	// Data already written there has no blocks yet, so after the journal commit it reads as zeros.
	for p := pagesOf(f.next); p < pagesOf(min(before, size)) && u.pages < pagesMax; p++ {
		if _, ok := f.old[p]; !ok {
			f.old[p] = nil
			u.pages++
		}
	}
	f.fills(min(before, size))
	f.cut, f.next = min(f.cut, size), size
}

// fills records that a file ends at end, or was extended from there without content. ext4 pads that
// page with zeros and, if the page has a block, writes it before the journal.
func (f *file) fills(end int64) {
	p := end / pageSize
	if end%pageSize != 0 && p < pagesOf(f.size) && !slices.Contains(f.edges, p) {
		f.edges = append(f.edges, p)
	}
}

// exempt stops tracking a file.
func (u *undo) exempt(id inode) {
	if f := u.files[id]; f != nil {
		u.drop(id, f)
	}
	if u.mapped == nil {
		u.mapped = map[inode]bool{}
	}
	u.mapped[id] = true
}

func (u *undo) drop(id inode, f *file) {
	u.pages -= len(f.old) + len(f.lost)
	delete(u.files, id)
	f.f.Close()
}

// filesOf returns the files that a sync of id covers.
func (u *undo) filesOf(id inode) map[inode]*file {
	if id == everything {
		return u.files
	}
	if f := u.files[id]; f != nil {
		return map[inode]*file{id: f}
	}
	return nil
}

// synced records a successful sync.
func (u *undo) synced(id inode) {
	for other, f := range u.filesOf(id) {
		u.written(other, f)
	}
	u.journal()
}

// written marks a file as durable, except for pages lost by a failed sync.
func (u *undo) written(id inode, f *file) {
	u.pages -= len(f.old)
	clear(f.old)
	if len(f.lost) == 0 {
		u.drop(id, f)
		return
	}
	if st, err := f.f.Stat(); err == nil {
		f.size, f.cut, f.next = st.Size(), st.Size(), st.Size()
	}
	f.ordered, f.edges = false, nil
}

// journal makes names and sizes durable.
func (u *undo) journal() {
	for _, s := range u.steps {
		s.close()
		u.forgetRemoved(s.gone)
	}
	clear(u.steps)
	u.steps = u.steps[:0]
	for id, f := range u.files {
		switch {
		case f.ordered:
			u.written(id, f)
		case f.cut < f.size || f.next != f.size || len(f.edges) > 0:
			u.pages -= len(f.old) + len(f.lost)
			cut(f.old, f.cut, f.next)
			cut(f.lost, f.cut, f.next)
			u.pages += len(f.old) + len(f.lost)
			for _, p := range f.edges {
				if _, ok := f.old[p]; ok {
					delete(f.old, p)
					u.pages--
				}
			}
			f.size, f.cut, f.edges = f.next, f.next, nil
		}
	}
}

// forgetRemoved drops the state of a file that has no links left.
func (u *undo) forgetRemoved(id inode) {
	delete(u.mapped, id)
	f := u.files[id]
	if f == nil {
		return
	}
	var st unix.Stat_t
	if unix.Fstat(int(f.f.Fd()), &st) == nil && st.Nlink == 0 {
		u.drop(id, f)
	}
}

// cut zeroes the saved pages from size up to next, and drops those beyond next.
func cut(pages map[int64][]byte, size, next int64) {
	for p, b := range pages {
		switch at := p * pageSize; {
		case at >= next:
			delete(pages, p)
		case at >= size:
			pages[p] = nil
		case at+int64(len(b)) > size:
			pages[p] = b[:size-at]
		}
	}
}

// failed records a failed sync. The dirty pages are lost unless they are rewritten.
func (u *undo) failed(id inode) {
	for _, f := range u.filesOf(id) {
		u.failedOne(f)
	}
}

func (u *undo) failedOne(f *file) {
	for p, b := range f.old {
		f.lost[p] = b
	}
	clear(f.old)
	st, err := f.f.Stat()
	if err != nil {
		return
	}
	// The file keeps its new size, and appended data reads as zeros.
	for p := pagesOf(f.size); p*pageSize < st.Size() && u.pages < pagesMax; p++ {
		if _, ok := f.lost[p]; !ok {
			f.lost[p] = nil
			u.pages++
		}
	}
	f.size, f.cut, f.next = st.Size(), st.Size(), st.Size()
}

// forget marks everything as durable.
func (u *undo) forget() {
	for id, f := range u.files {
		u.drop(id, f)
	}
	u.journal()
}

// lose reverts all changes that are not durable. The files must not be modified concurrently.
func (u *undo) lose() (Loss, error) {
	var l Loss
	var errs []error
	for _, f := range u.files {
		n, err := f.lose()
		errs = append(errs, err)
		if n > 0 {
			l.Files++
			l.Pages += n
		}
	}
	for _, s := range slices.Backward(u.steps) {
		errs = append(errs, s.back())
		l.Names++
	}
	u.forget()
	return l, errors.Join(errs...)
}

func (f *file) lose() (pages int, err error) {
	st, err := f.f.Stat()
	if err != nil {
		return 0, err
	}
	pages = int(max(0, pagesOf(st.Size())-pagesOf(f.size)))
	errs := []error{f.f.Truncate(f.size)}
	for _, old := range []map[int64][]byte{f.old, f.lost} {
		for p, b := range old {
			at := p * pageSize
			if at >= f.size {
				continue
			}
			whole := make([]byte, min(pageSize, f.size-at))
			copy(whole, b)
			_, err := f.f.WriteAt(whole, at)
			errs = append(errs, err)
			pages++
		}
	}
	return pages, errors.Join(errs...)
}

func pagesOf(size int64) int64 { return (size + pageSize - 1) / pageSize }

func (s step) close() {
	if s.held != nil {
		s.held.Close()
	}
}
