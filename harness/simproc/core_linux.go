package simproc

import (
	"os"
	"path/filepath"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// core is the CPU core to which a world and its processes are pinned, which makes turns about 20%
// cheaper. A lock on the core's sysfs directory reserves it across programs and users. If no core
// is free, the world is not pinned.
type core struct {
	// CPUSet contains the core, or is empty if none was reserved.
	unix.CPUSet
	// lock holds the reservation until it is closed. It is nil if there is none.
	lock *os.File
}

// coresMax is the capacity of unix.CPUSet.
const coresMax = 1024

// newCore reserves a free core of this machine, if there is one.
func newCore() core { return lockCore("/sys/devices/system/cpu") }

// lockCore reserves the first free core that has a directory in dir.
func lockCore(dir string) (c core) {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(os.Getpid(), &allowed); err != nil {
		return c
	}
	for i := range coresMax {
		if !allowed.IsSet(i) {
			continue
		}
		f, err := os.Open(filepath.Join(dir, "cpu"+strconv.Itoa(i)))
		if err != nil {
			return c
		}
		if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err == nil {
			c.lock = f
			c.Set(i)
			return c
		}
		_ = f.Close() // nothing was written
	}
	return c
}

// release makes the core available to other worlds.
func (c *core) release() {
	if c.lock != nil {
		// A child between its fork and its exec shares the descriptor, so closing it may leave the lock held.
		_ = unix.Flock(int(c.lock.Fd()), unix.LOCK_UN)
		_ = c.lock.Close() // nothing was written
	}
}

// enter pins the current thread to the core. A failure only costs performance and is ignored.
func (c *core) enter() (leave func()) {
	runtime.LockOSThread()
	// With this policy, which processes inherit, waking a process does not preempt the waker.
	if attr, err := unix.SchedGetAttr(0, 0); err == nil && attr.Policy == unix.SCHED_NORMAL {
		attr.Policy = unix.SCHED_BATCH
		_ = unix.SchedSetAttr(0, attr, 0)
	}

	if c.Count() == 0 {
		return runtime.UnlockOSThread
	}
	var before unix.CPUSet
	if err := unix.SchedGetaffinity(0, &before); err != nil {
		return runtime.UnlockOSThread
	}
	if err := unix.SchedSetaffinity(0, &c.CPUSet); err != nil {
		return runtime.UnlockOSThread
	}
	return func() {
		_ = unix.SchedSetaffinity(0, &before)
		runtime.UnlockOSThread()
	}
}
