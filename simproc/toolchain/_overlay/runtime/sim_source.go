package runtime

import (
	"internal/runtime/atomic"
	"internal/stringslite"
	"unsafe"
)

// The executable is built with -trimpath, so the name of each source file begins with its module.
// Stack traces show those names. Tests use runtime.Caller to find their data, so they get paths.

// simModules has a line "NAME/=ROOT/DIRECTORY/" for each module, apart from those whose name is their
// directory in the module cache. Longer names come first. ROOT is an environment variable. The part
// after "=" is empty if the files have no paths. The linker sets it; see toolchain.moduleTable.
var simModules string

// simGoSources is the location of the standard library, in the same form.
const simGoSources = "SIM_GOROOT/src/"

// simLocate returns the location of the tree that has a source file, in the form of simModules, and the
// file's path within that tree. It does not allocate.
func simLocate(file string) (location, within string) {
	for lines := simModules; lines != ""; {
		var line string
		line, lines, _ = stringslite.Cut(lines, "\n")
		name, location, _ := stringslite.Cut(line, "=")
		if within, found := stringslite.CutPrefix(file, name); found {
			return location, within
		}
	}
	switch {
	case stringslite.IndexByte(file, '/') <= 0: // it is generated, or named by a line directive
		return "", file
	case stringslite.IndexByte(file, '@') >= 0:
		return "SIM_GOMODCACHE/", file
	}
	return simGoSources, file
}

// simSource is a result of simSourcePath.
type simSource struct {
	file, path string
	next       *simSource
}

// simSources is a hash table of all results, because tests count the allocations of their loggers.
var simSources [251]atomic.Pointer[simSource]

// simSourcePath returns the path of a source file, or its name if the environment lacks its root. It
// also serves a process that runs in real time.
func simSourcePath(file string) string {
	bucket := &simSources[uintptr(unsafe.Pointer(unsafe.StringData(file)))%uintptr(len(simSources))]
	for s := bucket.Load(); s != nil; s = s.next {
		if s.file == file {
			return s.path
		}
	}
	path := file
	location, within := simLocate(file)
	variable, dir, _ := stringslite.Cut(location, "/")
	if root := gogetenv(variable); root != "" {
		path = simJoinPersistently(root, "/", dir, within)
	}
	bucket.Store(&simSource{file: file, path: path, next: bucket.Load()}) // a lost entry is added again
	return path
}

// simJoinPersistently concatenates strings outside of the heap. The race detector would take an
// allocation for a write, which races with the reads of other goroutines.
func simJoinPersistently(parts ...string) string {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	memory := (*byte)(persistentalloc(uintptr(size), 1, &memstats.other_sys))
	used := 0
	for _, part := range parts {
		used += copy(unsafe.Slice(memory, size)[used:], part)
	}
	return unsafe.String(memory, size)
}
