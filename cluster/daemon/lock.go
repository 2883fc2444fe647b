package daemon

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// lockRetryInterval is the retry interval for a lock that another process holds.
const lockRetryInterval = 20 * time.Millisecond

// Lock creates dir if necessary and locks it exclusively until the returned file is closed or the
// process exits. If another process holds the lock, Lock waits up to timeout.
// The lock is advisory, and the kernel releases it, so a crash leaves no stale lock.
func Lock(dir string, timeout time.Duration) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("create data directory: %w", err)
	}
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, fmt.Errorf("lock data directory: %w", err)
	}

	deadline := time.Now().Add(timeout)
	for {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			break
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) && !errors.Is(err, syscall.EINTR) {
			f.Close()
			return nil, fmt.Errorf("lock directory %s: %w", dir, err)
		}
		if time.Now().After(deadline) {
			holder, _ := os.ReadFile(f.Name())
			f.Close()
			return nil, fmt.Errorf("directory %s is in use by process %s: stop that process, or use another directory",
				dir, strings.TrimSpace(string(holder)))
		}
		time.Sleep(lockRetryInterval)
	}

	// The process ID is only used in error messages, so write errors are ignored.
	if err := f.Truncate(0); err == nil {
		_, _ = f.WriteAt(fmt.Appendf(nil, "%d\n", os.Getpid()), 0)
	}
	return f, nil
}
