package syscall

import "unsafe"

// A mount is an inherited descriptor of a directory, which the program knows only by its link in
// /proc; see simproc.Mounts. The real path of that directory must never reach the heap.

const (
	// simMountsDir holds the links.
	simMountsDir = "/proc/self/fd"
	// simFirstMount follows the descriptors for the scheduler and for output.
	simFirstMount = 6
	simMountsMax  = 64
	// simPathMax is PATH_MAX.
	simPathMax = 4096
)

// simMount holds the two paths of a mounted directory.
type simMount struct{ virtual, real string }

var (
	simMounts []simMount
	// simRealPaths is the memory of each simMount.real.
	simRealPaths [simMountsMax][simPathMax]byte
	// simFirstDescriptor is the first descriptor after those of the mounts.
	simFirstDescriptor int
	// simExecutable is the target of /proc/self/exe.
	simExecutable string
)

// simLoadMounts sets the variables above from the environment.
func simLoadMounts() {
	simExecutable, _ = Getenv("SIM_EXECUTABLE")
	count, _ := Getenv("SIM_MOUNTS")
	simMounts = make([]simMount, simAtoi(count))
	for i := range simMounts {
		link := simDescriptorPath(simFirstMount + i)
		size := simReadLinkTo(&simRealPaths[i], link)
		simMounts[i] = simMount{virtual: link, real: unsafe.String(&simRealPaths[i][0], size)}
	}
	simFirstDescriptor = simFirstMount + len(simMounts)
}

// simVirtualTarget returns the target of a link in /proc as seen through the innermost mount that
// contains it, or "" if there is no such link.
func simVirtualTarget(link string) string {
	var buffer [simPathMax]byte
	target := buffer[:simReadLinkTo(&buffer, link)]
	var innermost simMount
	for _, m := range simMounts {
		if simIsWithin(unsafe.String(&buffer[0], len(target)), m.real) && len(m.real) > len(innermost.real) {
			innermost = m
		}
	}
	path := make([]byte, 0, len(innermost.virtual)+len(target)-len(innermost.real))
	path = append(append(path, innermost.virtual...), target[len(innermost.real):]...)
	return unsafe.String(unsafe.SliceData(path), len(path))
}

// simLeadsToMount reports whether a path is that of a mount or of one of its parents in /proc. They
// must all look like directories, or a program that resolves links would learn the real path.
func simLeadsToMount(path string) bool {
	for _, m := range simMounts {
		if simIsWithin(m.virtual, path) {
			return path != ""
		}
	}
	return false
}

// simGetwd implements getcwd.
func simGetwd(buffer *byte, size int) (uintptr, Errno) {
	simHold(true)
	defer simHold(false)
	path := simPathOf(simCurrentDir)
	switch {
	case !simExists(path):
		return 0, ENOENT
	case len(path) >= size:
		return 0, ERANGE
	}
	return uintptr(copy(unsafe.Slice(buffer, size), path+"\x00")), 0
}

// simReadLinkAt implements readlinkat.
func simReadLinkAt(dir int, path, buffer *byte, size int) (uintptr, Errno) {
	simHold(true)
	defer simHold(false)
	name := unsafe.String(path, simLength(path))
	target := ""
	switch {
	case simLeadsToMount(name):
		return 0, EINVAL
	case name == "/proc/self/exe":
		target = simExecutable
	case simIsWithin(name, "/proc"):
		target = simVirtualTarget(name)
	}
	if target != "" && size > 0 {
		return uintptr(copy(unsafe.Slice(buffer, size), target)), 0
	}
	n, _, err := simKernel(SYS_READLINKAT, uintptr(dir), uintptr(unsafe.Pointer(path)),
		uintptr(unsafe.Pointer(buffer)), uintptr(size), 0, 0)
	return n, err
}
