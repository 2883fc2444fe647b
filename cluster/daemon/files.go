package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/gofrs/flock"
)

// readJSON decodes a file that writeAtomic has written.
func readJSON(path string, dst any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, dst); err != nil {
		return fmt.Errorf("%s is %w: %w", path, errCorruptFile, err)
	}
	return nil
}

// writeAtomic atomically and durably replaces a file with the JSON encoding of v. It writes a
// temporary file next to the target, syncs it, renames it and syncs the directory, so a crash
// leaves either the old or the new content.
func writeAtomic(path string, v any) error {
	f, err := os.Create(path + ".new")
	if err != nil {
		return err
	}
	enc := json.NewEncoder(f)
	enc.SetIndent("", "  ")
	encodeErr := enc.Encode(v)
	syncErr := f.Sync()
	closeErr := f.Close()
	if err := errors.Join(encodeErr, syncErr, closeErr); err != nil {
		return err
	}

	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	renameErr := os.Rename(f.Name(), path)
	syncErr = dir.Sync()
	closeErr = dir.Close()
	return errors.Join(renameErr, syncErr, closeErr)
}

// lockRetryInterval is the retry interval for a lock that another process holds.
const lockRetryInterval = 20 * time.Millisecond

// Lock creates dir if necessary, for its user alone, and locks it exclusively until the result is closed or the
// process exits. If another process holds the lock, Lock waits up to timeout.
// The lock is advisory, and the kernel releases it, so a crash leaves no stale lock.
func Lock(dir string, timeout time.Duration) (io.Closer, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create data directory: %w", err)
	}
	lock := flock.New(filepath.Join(dir, "lock"), flock.SetFlag(os.O_RDWR|os.O_CREATE), flock.SetPermissions(0o600))
	for deadline := time.Now().Add(timeout); ; time.Sleep(lockRetryInterval) {
		switch locked, err := lock.TryLock(); {
		case err != nil:
			return nil, fmt.Errorf("lock data directory %s: %w", dir, err)
		case locked:
			// The process ID is only used in error messages, so write errors are ignored.
			_ = os.WriteFile(lock.Path(), fmt.Appendf(nil, "%d\n", os.Getpid()), 0o600)
			return lock, nil
		case time.Now().After(deadline):
			holder, _ := os.ReadFile(lock.Path())
			return nil, fmt.Errorf("directory %s is in use by process %s: stop that process, or use another directory",
				dir, strings.TrimSpace(string(holder)))
		}
	}
}

// KeepFilesPrivate makes the process create files and directories that only its user can read. Other users
// could otherwise bypass certificates and roles.
func KeepFilesPrivate() { syscall.Umask(syscall.Umask(0) | 0o077) }
