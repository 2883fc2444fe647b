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

// zeros is used to preallocate files, one page at a time. Linux may cache a larger write as one unit
// (a folio), and then counts all of it as dirty and written whenever a later sync changes a byte.
var zeros [4 << 10]byte

// preallocate extends the file with zeros up to offset upTo.
func (s *slot) preallocate(upTo int64) error {
	for s.fileSize < upTo {
		n := min(upTo-s.fileSize, int64(len(zeros)))
		if _, err := s.WriteAt(zeros[:n], s.fileSize); err != nil {
			return err
		}
		s.fileSize += n
	}
	return nil
}
