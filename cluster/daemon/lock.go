package daemon

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gofrs/flock"
)

// lockRetryInterval is the retry interval for a lock that another process holds.
const lockRetryInterval = 20 * time.Millisecond

// Lock creates dir if necessary and locks it exclusively until the result is closed or the
// process exits. If another process holds the lock, Lock waits up to timeout.
// The lock is advisory, and the kernel releases it, so a crash leaves no stale lock.
func Lock(dir string, timeout time.Duration) (io.Closer, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("create data directory: %w", err)
	}
	lock := flock.New(filepath.Join(dir, "lock"), flock.SetFlag(os.O_RDWR|os.O_CREATE), flock.SetPermissions(0o644))
	for deadline := time.Now().Add(timeout); ; time.Sleep(lockRetryInterval) {
		switch locked, err := lock.TryLock(); {
		case err != nil:
			return nil, fmt.Errorf("lock data directory %s: %w", dir, err)
		case locked:
			// The process ID is only used in error messages, so write errors are ignored.
			_ = os.WriteFile(lock.Path(), fmt.Appendf(nil, "%d\n", os.Getpid()), 0o644)
			return lock, nil
		case time.Now().After(deadline):
			holder, _ := os.ReadFile(lock.Path())
			return nil, fmt.Errorf("directory %s is in use by process %s: stop that process, or use another directory",
				dir, strings.TrimSpace(string(holder)))
		}
	}
}
