package simproc

import (
	"os"
	"path/filepath"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// core is the one on which a world and all of its processes run: giving turns is a fifth cheaper then. A lock on the core's
// folder in sysfs says that it is taken, also to other programs and users. Without a free one, the world runs wherever there
// is room.
type core struct {
	unix.CPUSet
	lock *os.File
}

// coresMax is how many unix.CPUSet has room for.
const coresMax = 1024

func newCore() core { return lockCore("/sys/devices/system/cpu") }

// lockCore takes the first free core of those that have a folder in dir.
func lockCore(dir string) (c core) {
	var allowed unix.CPUSet
	if unix.SchedGetaffinity(os.Getpid(), &allowed) != nil {
		return c
	}
	for i := range coresMax {
		if !allowed.IsSet(i) {
			continue
		}
		folder, err := os.Open(filepath.Join(dir, "cpu"+strconv.Itoa(i)))
		if err != nil {
			return c
		}
		if unix.Flock(int(folder.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil {
			c.lock = folder
			c.Set(i)
			return c
		}
		_ = folder.Close() // nothing was written
	}
	return c
}

// release lets another world have it.
func (c *core) release() {
	if c.lock != nil {
		_ = c.lock.Close() // nothing was written
	}
}

// enter moves the current thread there. The rest works as well, only slower, if that fails.
func (c *core) enter() (leave func()) {
	runtime.LockOSThread()
	var before unix.CPUSet
	if c.Count() == 0 || unix.SchedGetaffinity(0, &before) != nil || unix.SchedSetaffinity(0, &c.CPUSet) != nil {
		return runtime.UnlockOSThread
	}
	return func() {
		_ = unix.SchedSetaffinity(0, &before)
		runtime.UnlockOSThread()
	}
}
