//go:build amd64 || arm64

package disk

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"ordeal/harness/internal/sandbox"
)

// fdFile returns the /proc path of a thread's descriptor.
func fdFile(tid, fd uint32) string {
	return sandbox.ProcPath(int(tid), "fd/"+strconv.FormatUint(uint64(fd), 10))
}

// isOpen reports whether a thread has a descriptor with this number. It returns false if the thread
// has exited.
func isOpen(tid, fd uint32) bool {
	var st unix.Stat_t
	return unix.Lstat(fdFile(tid, fd), &st) == nil
}

// fdPosition returns a descriptor's file offset and flags.
func fdPosition(tid, fd uint32) (at int64, flags int, err error) {
	text, err := os.ReadFile(sandbox.ProcPath(int(tid), "fdinfo/"+strconv.FormatUint(uint64(fd), 10)))
	at, atErr := strconv.ParseInt(sandbox.ProcField(text, "pos:"), 10, 64)
	f, flagsErr := strconv.ParseInt(sandbox.ProcField(text, "flags:"), 8, 64)
	return at, int(f), cmp.Or(err, atErr, flagsErr)
}

// threadOwner returns the owner and umask that apply to the files that a thread creates.
func threadOwner(tid uint32) (uid, gid int, umask uint32, err error) {
	text, err := os.ReadFile(sandbox.ProcPath(int(tid), "status"))
	m, maskErr := strconv.ParseUint(sandbox.ProcField(text, "Umask:"), 8, 32)
	// The four IDs are real, effective, saved and file system.
	var skip int
	ids := sandbox.ProcField(text, "Uid:") + " " + sandbox.ProcField(text, "Gid:")
	_, idsErr := fmt.Sscan(ids, &skip, &skip, &skip, &uid, &skip, &skip, &skip, &gid)
	return uid, gid, uint32(m), cmp.Or(err, maskErr, idsErr)
}

// readMemory copies from a thread's memory into b, up to the first unmapped page, and returns the
// number of bytes read. Container engines block process_vm_readv, but not the file.
func readMemory(tid uint32, at uint64, b []byte) int {
	memory, err := os.Open(sandbox.ProcPath(int(tid), "mem"))
	if err != nil {
		return 0
	}
	defer memory.Close()
	n, _ := memory.ReadAt(b, int64(at))
	return n
}

// readPath reads a NUL-terminated path from a thread's memory.
func readPath(tid uint32, at uint64) (string, bool) {
	var b [unix.PathMax]byte
	n := readMemory(tid, at, b[:])
	path, _, terminated := bytes.Cut(b[:n], []byte{0})
	return string(path), terminated
}

// iovecsMax is the kernel's limit on the length of an iovec array (UIO_MAXIOV).
const iovecsMax = 1024

// readLength returns the total length of the buffers in an array of count iovecs in a thread's
// memory. ok is false if the array is too long or unreadable.
func readLength(tid uint32, at, count uint64) (total int64, ok bool) {
	if count == 0 {
		return 0, true
	}
	if count > iovecsMax {
		return 0, false
	}
	v := make([]unix.Iovec, count)
	b := unsafe.Slice((*byte)(unsafe.Pointer(&v[0])), len(v)*int(unsafe.Sizeof(v[0])))
	if n := readMemory(tid, at, b); n != len(b) {
		return 0, false
	}
	for _, p := range v {
		total += int64(p.Len)
	}
	return total, true
}

// resolvePath resolves a path argument of a thread and reports whether it is in the data directory.
//
// dir and name are the arguments of a call such as openat: a descriptor or AT_FDCWD, and the
// address of a string. The result starts with d.realDir. Symbolic links in the argument are not
// followed, except for those in d.dir.
func (d *Disk) resolvePath(tid uint32, dir, name uint64) (string, bool) {
	p, ok := readPath(tid, name)
	if !ok || p == "" {
		return "", false
	}
	if !filepath.IsAbs(p) {
		from := sandbox.ProcPath(int(tid), "cwd")
		if int32(dir) != unix.AT_FDCWD {
			from = fdFile(tid, uint32(dir))
		}
		base, err := os.Readlink(from)
		if err != nil {
			return "", false
		}
		p = base + "/" + p
	}
	p = filepath.Clean(p)
	for _, top := range []string{d.realDir, d.dir} {
		if rest, ok := strings.CutPrefix(p, top+"/"); ok {
			return d.realDir + "/" + rest, true
		}
	}
	return "", false
}

// containsPath reports whether a path without symbolic links is below the data directory.
func (d *Disk) containsPath(path string) bool { return strings.HasPrefix(path, d.realDir+"/") }
