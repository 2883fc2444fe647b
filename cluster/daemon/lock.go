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

// diskSize returns the size in bytes of the file system that holds dir, or 0 if it is unknown.
func diskSize(dir string) uint64 {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return 0
	}
	return st.Blocks * uint64(st.Bsize)
}

const (
	// reserveDivisor makes a store reserve 1/reserveDivisor of its disk, within the bounds below.
	reserveDivisor = 20
	// reserveBytesMin covers the memtables, the entries in flight, and a small compaction.
	reserveBytesMin = 128 << 20
	// reserveBytesMax covers the largest compactions.
	reserveBytesMax = 1 << 30
	// reserveDivisorMin leaves most of a tiny disk to the data.
	reserveDivisorMin = 3
)

// reserveBytes returns the free space at which a store stops adding data, given the size of its
// disk, which is 0 if it is unknown.
func reserveBytes(diskBytes uint64) uint64 {
	if diskBytes == 0 {
		return reserveBytesMin
	}
	return min(max(diskBytes/reserveDivisor, reserveBytesMin), reserveBytesMax, diskBytes/reserveDivisorMin)
}
