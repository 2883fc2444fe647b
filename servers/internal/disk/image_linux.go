//go:build amd64 || arm64

package disk

import (
	"bytes"
	"io"
	"maps"
	"time"

	"golang.org/x/sys/unix"

	"ordeal/world"
)

// A process can change a file without an intercepted call: through a shared mapping, or through a descriptor
// that the filter ignores. Its syncs are still intercepted. The undo log therefore keeps an image of the
// durable content of such a file, and updates it at each sync. Once the processes have exited, the pages
// that differ from the image become ordinary unsynced changes. The functions in this file require d.mu.

const (
	// imagesMax bounds the files with an image. Together, they may have pagesMax pages that are not zeros.
	imagesMax = filesMax / 2
	// cheapPages is the number of pages that can be compared in about a millisecond.
	cheapPages = 1 << 10
	// restPerPage is the pause after a larger comparison, for each of its pages; see Disk.recordSync.
	restPerPage = 10 * time.Microsecond
	// compareBytes is the size of the reads of a comparison.
	compareBytes = 16 * pageSize
)

// zeroPage is a page of zeros.
var zeroPage [pageSize]byte

// keepImage gives a file an image, unless it has one. path may be that of a descriptor in /proc.
func (d *Disk) keepImage(st *unix.Stat_t, path string) {
	// endDurableWrite covers the synchronous writes of other threads, which track need not consider.
	f := d.track(st, path, extent{durable: true})
	if f == nil || f.image != nil {
		return
	}
	u := &d.undo
	if files, _ := u.countImages(); files >= imagesMax {
		d.untrackFile(inodeOf(st), f.name(), "is one of too many files whose writes are not intercepted")
		return
	}

	// Pages that are read ahead in a preallocated range would no longer count as holes.
	_ = unix.Fadvise(int(f.handle.Fd()), 0, 0, unix.FADV_RANDOM) // only the speed depends on it
	f.image = map[int64][]byte{}
	if u.updateImage(f, span{id: inodeOf(st), end: max(f.size, f.nextSize)}) {
		maps.Copy(f.image, f.old)
		maps.Copy(f.image, f.lost)
		u.pages -= len(f.old) + len(f.lost)
		clear(f.old)
		clear(f.lost)
	}
}

// hasImage reports whether a file has an image.
func (u *undoLog) hasImage(id inode) bool { return u.files[id] != nil && u.files[id].image != nil }

// countImages returns the number of files with an image, and the total of their pages.
func (u *undoLog) countImages() (files, pages int) {
	for _, f := range u.files {
		if f.image != nil {
			files++
			pages += len(f.image)
		}
	}
	return files, pages
}

// updateImage makes the content of a span durable. If it cannot, it stops tracking the file and returns false.
func (u *undoLog) updateImage(f *file, s span) (ok bool) {
	if f.isStale {
		return true
	}
	_, total := u.countImages()
	room := pagesMax - (total - len(f.image))
	err := f.eachChange(s, func(p int64, content []byte) error {
		if bytes.Equal(content, zeroPage[:]) {
			delete(f.image, p)
			return nil
		}
		f.image[p] = append(f.image[p][:0], content...)
		if len(f.image) > room {
			return errTooManyPages
		}
		return nil
	})
	if err != nil {
		u.giveUp(s.id, f.name(), "has writes that are not intercepted, and cannot be copied ("+err.Error()+")")
	}
	return err == nil
}

// syncImage makes a span of a file with an image durable, and as much of the size as the span needs. Unless
// the span is the whole file, the journal must have been committed.
func (u *undoLog) syncImage(f *file, s span) {
	info, err := f.handle.Stat()
	if err != nil {
		u.giveUp(s.id, f.name(), "cannot be read ("+err.Error()+")")
		return
	}
	size := info.Size()
	if s != whole(s.id) {
		size = max(f.size, min(size, s.end))
	}
	u.updateImage(f, s)
	f.setDurableSize(size)
	f.clearOrder()
}

// eachChange calls visit for each page of a span that differs from the image. content is a whole page, and is
// valid only during the call.
func (f *file) eachChange(s span, visit func(p int64, content []byte) error) error {
	compare := func(p int64, content []byte) error {
		saved := f.image[p]
		if bytes.HasPrefix(content, saved) && bytes.HasPrefix(zeroPage[:], content[len(saved):]) {
			return nil
		}
		return visit(p, content)
	}

	hasData := map[int64]bool{}
	buffer := make([]byte, compareBytes)
	err := eachExtent(f.handle, s.at, s.end, func(off, end int64) error {
		for p := off / pageSize; p < pageCount(end); {
			part := buffer[:min(compareBytes, (pageCount(end)-p)*pageSize)]
			n, err := f.handle.ReadAt(part, p*pageSize)
			if err != nil && err != io.EOF {
				return err
			}
			clear(part[n:])
			for ; len(part) > 0; p, part = p+1, part[pageSize:] {
				hasData[p] = true
				if err := compare(p, part[:pageSize]); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if len(hasData) > cheapPages {
		f.restsUntil = time.Now().Add(time.Duration(len(hasData)) * restPerPage)
	}

	// The other pages are in holes, or beyond the end of the file.
	for p := range f.image {
		if at := p * pageSize; err == nil && at+pageSize > s.at && at < s.end && !hasData[p] {
			err = compare(p, zeroPage[:])
		}
	}
	return err
}

// recordSync records a successful sync.
//
// Comparing a large file at each of many syncs would slow its program down. A sync that closely follows such a
// comparison therefore only marks the image as stale, and it is refreshed a moment later. That never happens
// during a fault, and so not while the syncs are slowed down for a power loss.
func (d *Disk) recordSync(s span) {
	f := d.undo.files[s.id]
	if d.undo.hasImage(s.id) && !f.isStale && s.end-s.at > cheapPages*pageSize && d.fault == (world.DiskFault{}) {
		if rest := time.Until(f.restsUntil); rest > 0 {
			f.isStale = true
			time.AfterFunc(rest, func() {
				d.mu.Lock()
				defer d.mu.Unlock()
				d.undo.refreshImages()
			})
		}
	}
	d.undo.recordSync(s)
}

// refreshImages makes the current content of all files with a stale image durable.
func (u *undoLog) refreshImages() {
	for id, f := range u.files {
		if !f.isStale {
			continue
		}
		if f.minSize < f.size {
			u.commitJournal() // a truncation cannot be durable before earlier directory changes
		}
		f.isStale = false
		u.syncImage(f, whole(id))
	}
}

// releaseImages replaces each image with the pages that differ from it. The processes must have exited.
func (u *undoLog) releaseImages() {
	u.refreshImages()
	for id, f := range u.files {
		if f.image == nil {
			continue
		}
		err := f.eachChange(span{id: id, end: max(f.size, f.nextSize)}, func(p int64, _ []byte) error {
			f.old[p] = f.image[p]
			u.pages++
			return nil
		})
		f.image = nil
		if err != nil {
			u.giveUp(id, f.name(), "cannot be read ("+err.Error()+")")
		}
	}
}
