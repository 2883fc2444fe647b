package runs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// partSuffix is the suffix of a file that is still being written.
const partSuffix = ".part"

// ReplaceFile replaces a file atomically. Several processes may do so at the same time. Readers see
// either the old or the new contents. The file is not synced, so it may be lost if the machine
// loses power.
func ReplaceFile(name string, write func(io.Writer) error) error {
	return replaceFile(name, 0o644, write)
}

// ReplaceSyncedFile is like ReplaceFile, but the file has its old or its new contents after a power
// loss too.
func ReplaceSyncedFile(name string, write func(io.Writer) error) error {
	return ReplaceFile(name, func(w io.Writer) error {
		if err := write(w); err != nil {
			return err
		}
		return w.(*os.File).Sync()
	})
}

// replaceFile is ReplaceFile for a file with the given permissions.
func replaceFile(name string, mode fs.FileMode, write func(io.Writer) error) error {
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*"+partSuffix)
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	writeErr := write(f)
	chmodErr := f.Chmod(mode) // a temporary file is readable only by its owner
	closeErr := f.Close()
	discard := func(cause error) error {
		return errors.Join(fmt.Errorf("write %s: %w", name, cause), os.Remove(f.Name()))
	}
	if err := errors.Join(writeErr, chmodErr, closeErr); err != nil {
		return discard(err)
	}
	if err := os.Rename(f.Name(), name); err != nil {
		return discard(err)
	}
	return nil
}
