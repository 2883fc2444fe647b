package simproc

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Padding the real paths to one length would not suffice, because programs also hash and send them.
// Bind mounts need user namespaces, which many containers lack. Users and parallel runs would
// compete for a fixed directory in /tmp. Invented paths such as /data would need a translation in
// every system call, and C code would get none.

// Mounts lists the absolute paths of directories that processes see under virtual paths. The length
// of any path that a process handles affects its heap, and thereby its run. A run is therefore the
// same on another machine only if its processes see no real paths.
//
// Each process inherits a descriptor of each directory, and the virtual path is that descriptor's
// link in /proc. The real kernel resolves it, also for C code. The simulated kernel makes the link
// look like a directory.
type Mounts []string

// The overlay of package syscall shares these values.
const (
	mountPrefix  = "/proc/self/fd/"
	firstMountFD = 6
	mountsMax    = 64
)

// mountPoint returns the virtual path of the mount with an index.
func mountPoint(index int) string { return mountPrefix + strconv.Itoa(firstMountFD+index) }

// Add mounts a directory, which need not exist, and returns its virtual path.
func (m *Mounts) Add(dir string) string {
	*m = append(*m, dir)
	return mountPoint(len(*m) - 1)
}

// AddFile mounts the directory of a file, and returns the virtual path of the file.
func (m *Mounts) AddFile(path string) string {
	return m.Add(filepath.Dir(path)) + "/" + filepath.Base(path)
}

// Virtual returns a real path as seen through the first mount that contains it. It returns any other
// path unchanged.
func (m Mounts) Virtual(path string) string {
	for i, dir := range m {
		if within, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(within) {
			return filepath.Join(mountPoint(i), within)
		}
	}
	return path
}

// Real replaces the virtual paths in a text, which may be a single path, by the real ones.
func (m Mounts) Real(text string) string {
	text += "/"
	for i, dir := range m {
		text = strings.ReplaceAll(text, mountPoint(i)+"/", dir+"/")
	}
	return strings.TrimSuffix(text, "/")
}

// JoinPath is filepath.Join for a directory that may be virtual. It leaves ".." to the kernel then,
// because the parent of a mount has no virtual path of its own.
func JoinPath(dir, name string) string {
	if strings.HasPrefix(dir, mountPrefix) && strings.Contains(name, "..") {
		return dir + "/" + name
	}
	return filepath.Join(dir, name)
}

// open returns a file for each mount. The caller must close them, even after an error.
func (m Mounts) open() (files []*os.File, err error) {
	for _, dir := range m {
		f, err := os.Open(dir)
		if err != nil {
			f, err = os.Open(os.DevNull) // the later descriptors must have the same numbers
		}
		if err != nil {
			return files, err
		}
		files = append(files, f)
	}
	return files, nil
}
