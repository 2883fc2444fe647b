//go:build amd64 || arm64

package disk

import (
	"bytes"
	"errors"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// pageSize is the unit, in bytes, in which content is kept or lost.
	pageSize = 4096

	// Limits on the undo state. Beyond them, everything is considered durable. A kernel also writes
	// back under memory pressure, so this is a valid outcome.
	pagesMax = 1 << 16
	filesMax = 1 << 10
	stepsMax = 1 << 10
)

// undoLog tracks the state that files would have after a power loss. It models ext4 with default
// mount options:
//
//   - A sync makes the file's content durable, along with all earlier changes to names and sizes of
//     any file, because they share one journal.
//   - Data written to other files can still be lost, unless ext4 writes it before the journal. It
//     does so for a file that replaced another by rename or was truncated to zero, unless the log
//     is strict.
//   - After a failed sync, pages are marked clean although they were not written. They become
//     durable only if they are rewritten.
//
// The kernel may write anything earlier than required, so treating too much as durable is always
// valid, and treating too little as durable never is.
//
// The real files always hold the newest data, which the processes read as they would from the page
// cache. The log holds what is needed to return to the durable state.
type undoLog struct {
	// files holds the files whose content or size is not durable.
	files map[inode]*file
	// steps undoes the directory changes since the last journal commit. It is ordered oldest first.
	steps []undoStep
	// pages is the total number of saved pages of all files.
	pages int
	// untracked is the set of files whose content is always considered durable.
	untracked map[inode]bool
	// giveUp stops tracking a file, and reports the reason.
	giveUp func(id inode, path, reason string)
	// strict is the argument of New.
	strict bool
	// copies holds the files that restoreFile has copied, by their old inodes, during a revert.
	copies map[inode]*os.File
	// suspended is set while all changes are considered durable.
	suspended bool
}

// inode identifies a file across renames and hard links.
type inode struct{ dev, ino uint64 }

func inodeOf(st *unix.Stat_t) inode { return inode{dev: uint64(st.Dev), ino: st.Ino} }

// isRegular reports whether st describes a regular file.
func isRegular(st *unix.Stat_t) bool { return st.Mode&unix.S_IFMT == unix.S_IFREG }

// allFiles stands for a file in calls that sync all of them.
var allFiles = inode{}

// span is the byte range [at, end) of a file.
type span struct {
	id      inode
	at, end int64
}

// whole returns the span of a whole file.
func whole(id inode) span { return span{id: id, end: math.MaxInt64} }

// file is a file with changes that are not durable.
type file struct {
	// handle is the log's own descriptor, which stays valid after a rename or a removal. It is
	// read-only, because a file that is open for writing cannot be executed.
	handle *os.File
	// size is the durable size.
	size int64
	// old holds the durable content of each modified page, by page number. nil is a page of zeros.
	old map[int64][]byte
	// lost is like old, for pages whose sync failed.
	lost map[int64][]byte
	// image, if not nil, holds all durable pages, and replaces old and lost. A missing page is one of zeros.
	image map[int64][]byte
	// isStale is set if the image lacks a sync. All content then counts as durable.
	isStale bool
	// restsUntil is the end of the pause after a long comparison with the image.
	restsUntil time.Time
	// minSize is the smallest size since the last journal commit. Size changes reach the journal
	// before the content does: the file shrinks to minSize and then grows to nextSize.
	minSize int64
	// nextSize is the size that the next journal commit makes durable.
	nextSize int64
	// ordered is set if ext4 writes the content before the journal.
	ordered bool
	// orderedPages lists individual pages for which that is true.
	orderedPages []int64
	// unforgiven is set if a strict log has committed the journal without that content.
	unforgiven bool
}

// name returns the latest path of the file.
func (f *file) name() string { return currentName(ownFDFile(int(f.handle.Fd()))) }

// undoStep undoes one directory change.
type undoStep struct {
	// path is the name that the change created or removed.
	path string
	// revert is nil if the change cannot be undone.
	revert func() error
	// removedFile, if not nil, keeps the content of the file that the change removed.
	removedFile *os.File
	// removedInode is the inode that had the removed name.
	removedInode inode
}

// track returns the undo state of a file that is about to change, or nil if the file cannot be
// tracked. The path may be that of a descriptor in /proc, because the file may be unlinked.
func (u *undoLog) track(st *unix.Stat_t, path string) (*file, error) {
	if len(u.files) >= filesMax || u.pages >= pagesMax {
		u.markAllDurable()
	}
	if f := u.files[inodeOf(st)]; f != nil || u.untracked[inodeOf(st)] || u.suspended {
		return f, nil
	}
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	f := &file{
		handle:   os.NewFile(uintptr(fd), path),
		size:     st.Size,
		minSize:  st.Size,
		nextSize: st.Size,
		old:      map[int64][]byte{},
		lost:     map[int64][]byte{},
	}
	u.files[inodeOf(st)] = f
	return f, nil
}

// canSave reports whether the range is small enough to be saved.
//
// A caller that cannot save a range makes everything durable instead.
func (f *file) canSave(off, end int64) bool {
	return f.image != nil || pageCount(min(end, max(f.size, f.nextSize))-off) <= pagesMax
}

// savePages saves the pages of [off, end) before they are modified.
//
// A page is saved only before its first change. Pages beyond the durable and the journaled size
// need no copy, because revert truncates the file.
func (u *undoLog) savePages(f *file, off, end int64) error {
	if f.image != nil {
		return nil
	}
	end = min(end, max(f.size, f.nextSize))
	for p := off / pageSize; p*pageSize < end; p++ {
		if _, ok := f.old[p]; ok {
			continue
		}
		// The durable content of a lost page is its saved copy, and not what the file holds.
		b, ok := f.lost[p]
		if !ok {
			var err error
			b, err = f.read(p)
			if err != nil {
				return err
			}
			u.pages++
		}
		delete(f.lost, p)
		f.old[p] = b
	}
	return nil
}

// errTooManyPages is the error of a change that would exceed pagesMax.
var errTooManyPages = errors.New("too many pages to save")

// saveData is like savePages for a range that is about to be removed or zeroed. It skips holes,
// which that leaves as they are.
func (u *undoLog) saveData(f *file, off, end int64) error {
	return eachExtent(f.handle, off, end, func(off, end int64) error {
		if u.pages >= pagesMax || !f.canSave(off, end) {
			return errTooManyPages
		}
		return u.savePages(f, off, end)
	})
}

// read returns the current content of page p, or nil if it has only zeros. The last page of a file
// may be short.
func (f *file) read(p int64) ([]byte, error) {
	var b [pageSize]byte
	n, err := unix.Pread(int(f.handle.Fd()), b[:], p*pageSize)
	if err != nil || b == [pageSize]byte{} {
		return nil, err
	}
	return bytes.Clone(b[:max(n, 0)]), nil
}

// resize changes the size of a file without writing content. If it fails, the size is unchanged.
func (u *undoLog) resize(f *file, size int64) error {
	var st unix.Stat_t
	if err := unix.Fstat(int(f.handle.Fd()), &st); err != nil {
		return err
	}
	if err := u.saveData(f, size, st.Size); err != nil {
		return err
	}
	if err := f.truncate(size); err != nil {
		return err
	}
	u.recordResize(f, st.Size, size)
	if size == 0 && st.Size > 0 {
		f.ordered = true // ext4 takes a truncation to zero as the replacement of the file
	}
	return nil
}

// recordResize records a size change that wrote no content.
func (u *undoLog) recordResize(f *file, before, size int64) {
	// Data already written there has no blocks yet, so after the journal commit it reads as zeros.
	u.saveZeros(f, f.old, f.nextSize, min(before, size))
	f.recordPartialPage(min(before, size))
	f.minSize = min(f.minSize, size)
	f.nextSize = size
}

// saveZeros adds a page of zeros to pages for each missing page of f that starts in [off, end) and
// is not a hole. A page that it misses, beyond pagesMax or after an error, is durable.
func (u *undoLog) saveZeros(f *file, pages map[int64][]byte, off, end int64) {
	if f.image != nil {
		return
	}
	_ = eachExtent(f.handle, pageCount(off)*pageSize, end, func(off, end int64) error {
		for p := off / pageSize; p < pageCount(end) && u.pages < pagesMax; p++ {
			if _, ok := pages[p]; !ok {
				pages[p] = nil
				u.pages++
			}
		}
		return nil
	})
}

// recordPartialPage records that a file ends at end, or was extended from there without content.
// ext4 pads that page with zeros and, if the page has a block, writes it before the journal.
func (f *file) recordPartialPage(end int64) {
	p := end / pageSize
	if end%pageSize != 0 && p < pageCount(f.size) && !slices.Contains(f.orderedPages, p) {
		f.orderedPages = append(f.orderedPages, p)
	}
}

// untrack stops tracking a file.
func (u *undoLog) untrack(id inode) {
	if f := u.files[id]; f != nil {
		f.image = nil
	}
	u.forget(id)
	u.untracked[id] = true
}

// forget makes the current content and size of a file durable, including pages whose sync failed. It spares
// a file with an image, whose changes can be undone without having been seen.
func (u *undoLog) forget(id inode) {
	f := u.files[id]
	if f == nil || f.image != nil {
		return
	}
	u.drop(id, f)
	if f.minSize < f.size {
		u.commitJournal() // a truncation cannot be durable before earlier directory changes
	}
}

// drop forgets a file, which makes its current content durable.
func (u *undoLog) drop(id inode, f *file) {
	u.pages -= len(f.old) + len(f.lost)
	delete(u.files, id)
	f.handle.Close()
}

// recordSync records a successful sync, which also commits the journal. Only a file with an image keeps its
// unsynced changes outside the span.
func (u *undoLog) recordSync(s span) {
	if u.hasImage(s.id) && s != whole(s.id) {
		u.commitJournal()
		if f := u.files[s.id]; f != nil {
			u.syncImage(f, s)
		}
		return
	}
	for id, f := range u.files {
		if s.id == allFiles || s.id == id {
			u.markDurable(id, f)
		}
	}
	u.commitJournal()
}

// markDurable marks a file as durable, except for pages lost by a failed sync.
func (u *undoLog) markDurable(id inode, f *file) {
	if f.image != nil {
		u.syncImage(f, whole(id))
		return
	}
	u.pages -= len(f.old)
	clear(f.old)
	if len(f.lost) == 0 {
		u.drop(id, f)
		return
	}
	if st, err := f.handle.Stat(); err == nil {
		f.setDurableSize(st.Size())
	}
	f.clearOrder()
}

// clearOrder records that no content waits for the journal.
func (f *file) clearOrder() {
	f.ordered = false
	f.orderedPages = nil
	f.unforgiven = false
}

// setDurableSize records that the file has the given size on disk, with no size change pending.
func (f *file) setDurableSize(size int64) {
	f.size = size
	f.minSize = size
	f.nextSize = size
}

// commitJournal makes names and sizes durable.
//
// The content of an ordered file becomes durable too, unless the log is strict. Any other file gets its
// new size but keeps its saved pages, so a power loss can leave it with old data or zeros.
func (u *undoLog) commitJournal() {
	for _, s := range u.steps {
		u.dropIfUnlinked(s)
		s.close()
	}
	clear(u.steps)
	u.steps = u.steps[:0]

	for id, f := range u.files {
		resized := f.minSize < f.size || f.nextSize != f.size
		switch {
		case f.ordered && !u.strict:
			u.markDurable(id, f)
		case resized || len(f.orderedPages) > 0:
			u.pages -= len(f.old) + len(f.lost)
			truncatePages(f.old, f.minSize, f.nextSize)
			truncatePages(f.lost, f.minSize, f.nextSize)
			truncatePages(f.image, f.minSize, f.nextSize)
			for _, p := range f.orderedPages {
				delete(f.old, p)
				if f.image != nil {
					u.updateImage(f, span{id: id, at: p * pageSize, end: (p + 1) * pageSize})
				}
			}
			u.pages += len(f.old) + len(f.lost)
			f.setDurableSize(f.nextSize)
			f.orderedPages = nil
		}
		if f.ordered && u.strict {
			f.ordered = false
			f.unforgiven = f.isDirty()
		}
	}
}

// isDirty reports whether a file has unsynced content.
func (f *file) isDirty() bool {
	st, err := f.handle.Stat()
	dirty := err == nil && (st.Size() != f.size || len(f.old) > 0)
	if f.image != nil && !dirty {
		_ = f.eachChange(span{end: f.size}, func(int64, []byte) error { // releaseImages reports an error
			dirty = true
			return nil
		})
	}
	return dirty
}

// dropIfUnlinked drops the state of the file that a step has removed, if it has no links left.
func (u *undoLog) dropIfUnlinked(s undoStep) {
	var st unix.Stat_t
	if s.removedFile == nil || unix.Fstat(int(s.removedFile.Fd()), &st) != nil || st.Nlink > 0 {
		return
	}
	id := s.removedInode
	delete(u.untracked, id)
	if f := u.files[id]; f != nil {
		u.drop(id, f)
	}
}

// truncatePages zeroes the saved pages from size up to next, and drops those beyond next.
func truncatePages(pages map[int64][]byte, size, next int64) {
	for p, b := range pages {
		at := p * pageSize
		switch {
		case at >= next:
			delete(pages, p)
		case at >= size:
			pages[p] = nil
		case at+int64(len(b)) > size:
			pages[p] = b[:size-at]
		}
	}
}

// recordFailedSync records a failed sync. The dirty pages are lost unless they are rewritten.
//
// Those of a file with an image stay dirty, because rewriting the same bytes could not be detected.
func (u *undoLog) recordFailedSync(id inode) {
	for other, f := range u.files {
		if f.image == nil && (id == allFiles || id == other) {
			maps.Copy(f.lost, f.old)
			clear(f.old)
			// The file keeps its new size, and appended data reads as zeros.
			if st, err := f.handle.Stat(); err == nil {
				u.saveZeros(f, f.lost, f.size, st.Size())
				f.setDurableSize(st.Size())
			}
		}
	}
}

// markAllDurable marks everything as durable.
func (u *undoLog) markAllDurable() {
	for id, f := range u.files {
		if f.image == nil {
			u.drop(id, f)
		}
	}
	u.recordSync(whole(allFiles))
}

// pageCount returns the number of pages that size bytes occupy.
func pageCount(size int64) int64 { return (size + pageSize - 1) / pageSize }

// close releases a step that will not be reverted again.
func (s undoStep) close() {
	if s.removedFile != nil {
		s.removedFile.Close()
	}
}
