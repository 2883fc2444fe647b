//go:build amd64 || arm64

package disk

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// Programs preallocate files of gigabytes that hold little data. Whatever covers a whole file skips
// its holes, so that time, memory and disk space are proportional to the data.

// eachExtent calls visit, in order, for the parts of [off, end) of a file that are not holes. It
// moves the file's offset, and stops at the first error.
func eachExtent(f *os.File, off, end int64, visit func(off, end int64) error) error {
	for off < end {
		data, err := unix.Seek(int(f.Fd()), off, unix.SEEK_DATA)
		if err == unix.ENXIO || (err == nil && data >= end) {
			return nil
		}
		if err != nil {
			return err
		}
		hole, err := unix.Seek(int(f.Fd()), data, unix.SEEK_HOLE)
		if err != nil {
			return err
		}
		off = min(max(hole, data+1), end) // another process may have punched a hole meanwhile
		if err := visit(data, off); err != nil {
			return err
		}
	}
	return nil
}

// copySparse copies a file to an empty one, and keeps its holes.
func copySparse(to, from *os.File, size int64) error {
	if err := to.Truncate(size); err != nil {
		return err
	}
	return eachExtent(from, 0, size, func(off, end int64) error {
		_, err := io.Copy(io.NewOffsetWriter(to, off), io.NewSectionReader(from, off, end-off))
		return err
	})
}
