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
	// What is remembered is bounded. Beyond that all is taken for written: a kernel writes as well when its memory runs
	// short, so programs can't count on losing anything.
	pagesMax = 1 << 16
	filesMax = 1 << 10
	stepsMax = 1 << 10
)

// undo remembers how files would be if the power went now. It follows ext4 as it is mounted by default:
//
//   - A sync makes the file's content durable, and with it all changes of names and sizes that came before, in whatever
//     file: they share one journal.
//   - What was written to other files stays at stake, except where ext4 writes it before the journal: to a file that
//     took the name of another, or that had been emptied.
//   - After a sync that failed, pages count as written though they are not. Only writing them again helps.
//
// The kernel may write anything earlier than it must. So taking too much for durable is never wrong, and taking too
// little always is.
type undo struct {
	files map[inode]*file
	steps []step
	pages int
	// mapped are files that are written through memory. Nothing is known of them.
	mapped map[inode]bool
}

type inode struct{ dev, ino uint64 }

// Some calls do not sync one file, but all, or those that are mapped to memory, of which nothing is known.
var (
	everything = inode{}
	mappings   = inode{dev: 1<<64 - 1}
)

// file is one with changes that are not durable.
type file struct {
	f *os.File
	// size and old are the durable state: old has the content of pages that changed since. nil is a page of zeros.
	size int64
	old  map[int64][]byte
	// lost is like old, for pages whose sync failed.
	lost map[int64][]byte
	// The journal has a change of size before it has the content: down to cut, then up to next.
	cut, next int64
	// ordered says that the content is written before the journal is, and edges are single pages of which this is true.
	ordered bool
	edges   []int64
}

// step takes back one change of names.
type step struct {
	back func() error
	// held is the file that the step removed, and gone what it is known by.
	held *os.File
	gone inode
}

func inodeOf(st *unix.Stat_t) inode { return inode{uint64(st.Dev), st.Ino} }

// file returns what is known of a file that is about to change, or nil for one that can't be followed. open is called
// for one that had no changes.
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

// fits says whether so much of a file can be kept at all.
func (f *file) fits(off, end int64) bool {
	return pagesOf(min(end, max(f.size, f.next))-off) <= pagesMax
}

// keep is called before the bytes from off to end change.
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

// resize gives a file another size, without content.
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

// resized is called when the size was changed without content.
func (u *undo) resized(f *file, before, size int64) {
	// What was written there already has no blocks yet: the journal will tell of zeros.
	for p := pagesOf(f.next); p < pagesOf(min(before, size)) && u.pages < pagesMax; p++ {
		if _, ok := f.old[p]; !ok {
			f.old[p] = nil
			u.pages++
		}
	}
	f.fills(min(before, size))
	f.cut, f.next = min(f.cut, size), size
}

// fills is called when a file ends at a place, or ended there and goes on without content. ext4 fills the page up with
// zeros, and writes it before the journal if it has a block.
func (f *file) fills(end int64) {
	p := end / pageSize
	if end%pageSize != 0 && p < pagesOf(f.size) && !slices.Contains(f.edges, p) {
		f.edges = append(f.edges, p)
	}
}

// exempt gives a file up.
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

// these are the files that a call syncs.
func (u *undo) these(id inode) map[inode]*file {
	if id == everything {
		return u.files
	}
	if f := u.files[id]; f != nil {
		return map[inode]*file{id: f}
	}
	return nil
}

// synced is called when a file was synced.
func (u *undo) synced(id inode) {
	for other, f := range u.these(id) {
		u.written(other, f)
	}
	u.journal()
}

// written takes all of a file for durable but what a failed sync lost.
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

// forgetRemoved forgets a file that has no name any more.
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

// cut makes all beyond a size zeros, up to the next size.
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

// failed is called when a sync of a file failed: what it had to write is lost, unless it is written once more.
func (u *undo) failed(id inode) {
	for _, f := range u.these(id) {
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
	// The file is as long as it was made. What was appended reads as zeros.
	for p := pagesOf(f.size); p*pageSize < st.Size() && u.pages < pagesMax; p++ {
		if _, ok := f.lost[p]; !ok {
			f.lost[p] = nil
			u.pages++
		}
	}
	f.size, f.cut, f.next = st.Size(), st.Size(), st.Size()
}

// forget takes all for durable.
func (u *undo) forget() {
	for id, f := range u.files {
		u.drop(id, f)
	}
	u.journal()
}

// lose puts all back. Nothing may change the files meanwhile.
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
