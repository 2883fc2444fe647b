package simproc

import (
	"os"
	"path/filepath"
	"runtime"
	"strconv"

	"github.com/gofrs/flock"
	"golang.org/x/sys/unix"
)

// core is the CPU core to which a world and its processes are pinned, which makes turns about 20%
// cheaper. A lock on the core's sysfs directory reserves it across programs and users. If no core
// is free, the world is not pinned.
type core struct {
	// CPUSet contains the core, or is empty if none was reserved.
	unix.CPUSet
	// lock holds the reservation until it is closed. It is nil if there is none.
	lock *flock.Flock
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
		lock := flock.New(filepath.Join(dir, "cpu"+strconv.Itoa(i)), flock.SetFlag(os.O_RDONLY))
		if locked, _ := lock.TryLock(); locked { // a core that cannot be locked is not used
			c.lock = lock
			c.Set(i)
			return c
		}
	}
	return c
}

// release makes the core available to other worlds.
func (c *core) release() {
	if c.lock != nil {
		_ = c.lock.Close() // the end of the process releases it too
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
