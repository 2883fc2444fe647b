package server

import (
	"errors"
	"io"
	"io/fs"
	"os"
)

// Sync syncs a file or a directory.
func Sync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// Rewrite makes up to limit bytes at the start of a file durable, if the file exists. A sync alone
// would not: after a failed sync, Linux keeps the pages in its cache, but considers them written.
func Rewrite(path string, limit int64) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(f, 0), io.NewSectionReader(f, 0, limit))
	return errors.Join(err, f.Sync(), f.Close())
}
