//go:build amd64 || arm64

package disk

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"ordeal/internal/xrand"
)

// revert reverts all changes that are not durable. The files must not be modified concurrently.
// The paths in the result are absolute, unsorted and may repeat.
func (u *undoLog) revert() (Loss, error) {
	l := Loss{Names: len(u.steps)}
	var errs []error
	for _, f := range u.files {
		n, err := f.revert()
		errs = append(errs, err)
		if n > 0 {
			l.Files = append(l.Files, f.name())
			l.Pages += n
			if f.unforgiven {
				l.Unforgiven = append(l.Unforgiven, f.name())
			}
		}
	}
	// Names follow content, because a removed file is restored from a copy of its content.
	u.copies = map[inode]*os.File{}
	for _, s := range slices.Backward(u.steps) {
		errs = append(errs, s.revert())
		l.Files = append(l.Files, s.path)
	}
	for _, f := range u.copies {
		f.Close()
	}
	u.copies = nil
	u.markAllDurable()
	return l, errors.Join(errs...)
}

// writeBackPart makes a random part of the unsynced changes durable, as the kernel may have done.
func (u *undoLog) writeBackPart() {
	rng := rand.New(rand.NewPCG(rand.Uint64(), 0))
	u.writeBackAppends(rng)
	for _, f := range u.files {
		for p := range f.old {
			// A page that a pending truncation has cut cannot be written before the journal.
			isCut := f.minSize < f.size && (p+1)*pageSize > f.minSize
			if !isCut && rng.IntN(2) == 0 {
				delete(f.old, p)
				u.pages--
			}
		}
	}
}

// writeBackAppends makes the start of each unsynced append durable, up to a random page boundary. ext4 raises
// the size on the disk whenever it has written some pages back, regardless of where a write ends.
//
// A strict log also commits the journal if that puts a rename or a truncation before the file's content.
func (u *undoLog) writeBackAppends(rng *rand.Rand) {
	commits := false
	for _, f := range u.files {
		first, last := f.appendedBoundaries()
		commits = commits || first <= last || (u.strict && f.ordered)
	}
	if !commits {
		return
	}

	u.commitJournal() // the journal has the new sizes, so it also has all earlier changes
	for _, f := range u.files {
		first, last := f.appendedBoundaries()
		if first > last {
			continue
		}
		// The page in which the file ended has been written too.
		if _, ok := f.old[first-1]; ok {
			delete(f.old, first-1)
			u.pages--
		}
		f.setDurableSize(xrand.Between(rng, first, last) * pageSize)
	}
}

// appendedBoundaries returns the numbers of the first and the last page that begin within the unsynced
// appends. first exceeds last if there is none.
func (f *file) appendedBoundaries() (first, last int64) {
	st, err := f.handle.Stat()
	if err != nil {
		return 1, 0 // revert reports the error
	}
	return f.size/pageSize + 1, (st.Size() - 1) / pageSize
}

// revert restores the durable size and content, and returns the number of pages that it has
// discarded or overwritten.
func (f *file) revert() (pages int, err error) {
	st, err := f.handle.Stat()
	if err != nil {
		return 0, err
	}
	w, err := f.openForWriting()
	if err != nil {
		return 0, err
	}
	defer w.Close()
	pages = int(max(0, pageCount(st.Size())-pageCount(f.size)))
	errs := []error{w.Truncate(f.size)}
	for _, old := range []map[int64][]byte{f.old, f.lost} {
		for p, b := range old {
			if at := p * pageSize; at < f.size {
				whole := make([]byte, min(pageSize, f.size-at))
				copy(whole, b)
				_, err := w.WriteAt(whole, at)
				errs = append(errs, err)
				pages++
			}
		}
	}
	if st.Size() != f.size {
		pages = max(pages, 1) // the size is a loss too
	}
	return pages, errors.Join(errs...)
}

// openForWriting opens the file again. The process may have a writable descriptor of a file whose
// mode forbids writes, so the mode is changed briefly if necessary.
func (f *file) openForWriting() (*os.File, error) {
	link := ownFDFile(int(f.handle.Fd()))
	w, err := os.OpenFile(link, os.O_WRONLY, 0)
	if !errors.Is(err, unix.EACCES) {
		return w, err
	}
	info, err := f.handle.Stat()
	if err != nil {
		return nil, err
	}
	if err := f.handle.Chmod(info.Mode() | unix.S_IWUSR); err != nil {
		return nil, err
	}
	defer f.handle.Chmod(info.Mode())
	return os.OpenFile(link, os.O_WRONLY, 0)
}

// truncate sets the size of the real file.
func (f *file) truncate(size int64) error {
	w, err := f.openForWriting()
	if err != nil {
		return err
	}
	defer w.Close()
	return w.Truncate(size)
}
