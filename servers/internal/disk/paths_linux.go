//go:build amd64 || arm64

package disk

import (
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"ordeal/internal/sandbox"
	"ordeal/simproc"
)

const (
	// symlinksMax is the number of symbolic links that the kernel follows in one path.
	symlinksMax = 40
	// deletedSuffix ends the path of an unlinked file in /proc.
	deletedSuffix = " (deleted)"
)

// pathArgument returns the path at an address of the calling thread, or "" if it is unreadable.
func (s *supervisor) pathArgument(c *call, address uint64) string {
	name, ok := readPath(c.tid, address)
	if !ok {
		s.checkAccess(c)
		return ""
	}
	return name
}

// resolvePath returns the absolute path that a name has for a thread, or "" if the name cannot be
// that of a directory entry. dir is a descriptor or AT_FDCWD, as for openat.
//
// The kernel resolves the parent directory, so symbolic links into and out of the data directory
// have their usual meaning. A link in the last component is followed only if follow is set. A
// trailing slash is kept.
func resolvePath(tid uint32, dir uint64, name string, follow bool) string {
	from := dirFile(tid, dir)
	for range symlinksMax + 1 {
		parent, base := filepath.Split(strings.TrimRight(name, "/"))
		if base == "" || base == "." || base == ".." {
			return ""
		}
		from = realDirectory(threadPath(tid, from, parent))
		if from == "" {
			return ""
		}
		path := filepath.Join(from, base)
		if strings.HasSuffix(name, "/") {
			return path + "/"
		}
		if !follow {
			return path
		}
		target, err := os.Readlink(path)
		if err != nil {
			return path
		}
		if strings.HasSuffix(target, deletedSuffix) {
			return ""
		}
		name = target
	}
	return ""
}

// dirFile returns the /proc path of a thread's directory descriptor, which may be AT_FDCWD.
func dirFile(tid uint32, dir uint64) string {
	if int32(dir) == unix.AT_FDCWD {
		return sandbox.ProcPath(int(tid), "cwd")
	}
	return fdFile(tid, uint32(dir))
}

// threadPath returns the path by which this process reaches a thread's directory name. A relative
// name starts at from.
func threadPath(tid uint32, from, name string) string {
	if !filepath.IsAbs(name) {
		return from + "/" + name
	}
	for _, self := range []string{"/proc/self/", "/proc/thread-self/"} {
		if rest, ok := strings.CutPrefix(name, self); ok {
			return sandbox.ProcPath(int(tid), rest)
		}
	}
	if rest, ok := strings.CutPrefix(name, "/dev/fd/"); ok {
		return sandbox.ProcPath(int(tid), "fd/"+rest)
	}
	return sandbox.ProcPath(int(tid), "root"+name)
}

// realDirectory returns the path of a directory without symbolic links, or "" if there is none.
func realDirectory(path string) string {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	defer unix.Close(fd)
	resolved, _ := os.Readlink(ownFDFile(fd)) // "" if it is too long
	return resolved
}

// currentName returns the latest path of an open file, given the /proc path of its descriptor.
func currentName(link string) string {
	path, _ := os.Readlink(link) // "" if the process has exited
	return strings.TrimSuffix(path, deletedSuffix)
}

// containsPath reports whether a path without symbolic links is below the data directory or the
// temporary directory.
func (d *Disk) containsPath(path string) bool {
	path = strings.TrimSuffix(path, "/")
	return strings.HasPrefix(path, d.realDir+"/") || strings.HasPrefix(path, d.tempDir+"/")
}

// enclosesDataDir reports whether a resolved path is one of those directories or of their ancestors.
func (d *Disk) enclosesDataDir(path string) bool {
	dir := strings.TrimSuffix(path, "/")
	return path != "" && (strings.HasPrefix(d.realDir+"/", dir+"/") || dir == d.tempDir)
}

// relative returns the name of a resolved path in messages.
func (d *Disk) relative(path string) string { return simproc.NameOnDisk(path, d.realDir) }
