//go:build amd64 || arm64

package disk

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"ordeal/internal/sandbox"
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
func fdPosition(tid, fd uint32) (offset int64, flags int, err error) {
	text, err := os.ReadFile(sandbox.ProcPath(int(tid), "fdinfo/"+strconv.FormatUint(uint64(fd), 10)))
	if err != nil {
		return 0, 0, err
	}
	offset, offsetErr := strconv.ParseInt(sandbox.ProcField(text, "pos:"), 10, 64)
	f, flagsErr := strconv.ParseInt(sandbox.ProcField(text, "flags:"), 8, 64)
	return offset, int(f), cmp.Or(offsetErr, flagsErr)
}

// threadOwner returns the owner and umask that apply to the files that a thread creates.
func threadOwner(tid uint32) (uid, gid int, umask uint32, err error) {
	text, err := os.ReadFile(sandbox.ProcPath(int(tid), "status"))
	if err != nil {
		return 0, 0, 0, err
	}
	m, maskErr := strconv.ParseUint(sandbox.ProcField(text, "Umask:"), 8, 32)
	// The four IDs are real, effective, saved and file system.
	var skip int
	ids := sandbox.ProcField(text, "Uid:") + " " + sandbox.ProcField(text, "Gid:")
	_, idsErr := fmt.Sscan(ids, &skip, &skip, &skip, &uid, &skip, &skip, &skip, &gid)
	return uid, gid, uint32(m), cmp.Or(maskErr, idsErr)
}

// readMemory copies from a thread's memory into b, up to the first unmapped page, and returns the
// number of bytes read. Container engines block process_vm_readv, but not the file.
func readMemory(tid uint32, address uint64, b []byte) int {
	memory, err := os.Open(sandbox.ProcPath(int(tid), "mem"))
	if err != nil {
		return 0
	}
	defer memory.Close()
	n, _ := memory.ReadAt(b, int64(address))
	return n
}

// readPath reads a NUL-terminated path from a thread's memory.
func readPath(tid uint32, address uint64) (string, bool) {
	var b [unix.PathMax]byte
	n := readMemory(tid, address, b[:])
	path, _, terminated := bytes.Cut(b[:n], []byte{0})
	return string(path), terminated
}

// iovecsMax is the kernel's limit on the length of an iovec array (UIO_MAXIOV).
const iovecsMax = 1024

// readLength returns the total length of the buffers in an array of count iovecs in a thread's
// memory. ok is false if the array is too long or unreadable.
func readLength(tid uint32, address, count uint64) (total int64, ok bool) {
	if count == 0 {
		return 0, true
	}
	if count > iovecsMax {
		return 0, false
	}
	words := make([]int64, 2*count) // an iovec is an address and a length
	if !readValue(tid, address, words) {
		return 0, false
	}
	for i := range count {
		total += words[2*i+1]
	}
	return total, true
}

// readValue fills v, which is a pointer or a slice, from a thread's memory. It reports whether the
// memory was readable.
func readValue(tid uint32, address uint64, v any) bool {
	b := make([]byte, binary.Size(v))
	n := readMemory(tid, address, b)
	_, err := binary.Decode(b[:n], binary.LittleEndian, v)
	return err == nil
}

// ownFDFile returns the /proc path of a descriptor of this process.
func ownFDFile(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

// fetchFD returns a duplicate of a thread's descriptor. Some container engines do not permit it.
func fetchFD(tid, fd uint32) (int, error) {
	const pidfdThread = unix.O_EXCL // PIDFD_THREAD, in Linux 6.9 and later
	process, err := unix.PidfdOpen(int(tid), pidfdThread)
	if err == unix.EINVAL {
		status, _ := os.ReadFile(sandbox.ProcPath(int(tid), "status"))
		pid, _ := strconv.Atoi(sandbox.ProcField(status, "NStgid:")) // 0, which fails, if ambiguous
		process, err = unix.PidfdOpen(pid, 0)
	}
	if err != nil {
		return 0, err
	}
	defer unix.Close(process)
	return unix.PidfdGetfd(process, int(fd), 0)
}
