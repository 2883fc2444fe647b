package wal

import "io"

// Dir is the directory that holds a log. It may also contain other files.
type Dir interface {
	// List returns the names of all files.
	List() ([]string, error)
	// Open opens a file for reading and writing, creating it if necessary.
	Open(name string) (File, error)
	Remove(name string) error
	// Sync makes the directory entries durable.
	Sync() error
}

// File is a log file. Writing past its end extends it.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Size() (int64, error)
	// Sync makes all previous writes durable.
	Sync() error
}

// slot is a file that holds one segment at a time and is recycled.
type slot struct {
	File
	name string
	// header is the header of the file's current segment, or the zero value if it has none.
	header header
	// fileSize is the size of the file: the highest offset ever written.
	fileSize int64
}

// Files are preallocated in units that are small compared with the current syncs. Linux may cache each write
// as one unit (a folio), and then counts all of it as dirty and written whenever a later sync changes a byte.
// Each write is a system call, however, for which a busy log must wait.
const (
	pageBytes = 4 << 10
	// A unit is at most 1/preallocDivisor of a sync, unless it is a single page.
	preallocDivisor = 2
)

// zeros is the largest unit of a preallocation.
var zeros [16 * pageBytes]byte

// preallocate extends the file with zeros up to offset upTo, for a sync of the given size.
func (s *slot) preallocate(upTo int64, syncBytes int) error {
	unit := min(max(syncBytes/preallocDivisor/pageBytes, 1)*pageBytes, len(zeros))
	for s.fileSize < upTo {
		n := min(upTo-s.fileSize, int64(unit))
		if _, err := s.WriteAt(zeros[:n], s.fileSize); err != nil {
			return err
		}
		s.fileSize += n
	}
	return nil
}
