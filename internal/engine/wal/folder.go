package wal

import "io"

// Folder is where a log lies. Files of other names may be there too.
type Folder interface {
	// List returns the names of all files.
	List() ([]string, error)
	// Open opens a file for reading and writing, and creates it if need be.
	Open(name string) (File, error)
	Remove(name string) error
	// Sync makes names durable.
	Sync() error
}

// File is a file of a log. Writes behind its end make it longer.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Size() (int64, error)
	// Sync makes what was written durable.
	Sync() error
}

// slot is a file for segments, one after the other.
type slot struct {
	File
	name string
	// header is that of the segment which the file holds; the zero value if it holds none.
	header header
	// full is how far the file was ever written.
	full int64
}

// zeros is what files are filled with.
var zeros [64 << 10]byte

// fill writes zeros behind what was written, up to a byte.
func (s *slot) fill(upTo int64) error {
	for s.full < upTo {
		n := min(upTo-s.full, int64(len(zeros)))
		if _, err := s.WriteAt(zeros[:n], s.full); err != nil {
			return err
		}
		s.full += n
	}
	return nil
}
