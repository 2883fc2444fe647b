// This file is added to each package whose blocks are recorded. The build appends two constants:
// ordealBlockCount is the number of the package's blocks, and ordealFirstBlock is the index of the
// first one among those of the program.

package hook

import (
	ordealSyscall "syscall"
	ordealUnsafe "unsafe"
)

var (
	// ordealEarlyBlocks records the blocks that are entered before the file is mapped.
	ordealEarlyBlocks [ordealBlockCount]byte
	// ordealBlocks has a byte for each block, which the block sets to 1. The program never reads the
	// file, so the processes that share it cannot affect each other.
	ordealBlocks = &ordealEarlyBlocks
)

// init moves ordealBlocks to the file that the harness has named, if any. It uses RawSyscall6, which
// the simulation does not intercept, so that disk faults do not apply to the file.
func init() {
	name, ok := ordealSyscall.Getenv("ORDEAL_BLOCKS")
	if !ok {
		return
	}
	path := []byte(name + "\x00")
	const currentDir = ^uintptr(99) // AT_FDCWD
	fd, _, errno := ordealSyscall.RawSyscall6(ordealSyscall.SYS_OPENAT, currentDir,
		uintptr(ordealUnsafe.Pointer(&path[0])), ordealSyscall.O_RDWR, 0, 0, 0)
	if errno != 0 {
		panic("ordeal: open " + name + ": " + errno.Error())
	}
	address, _, errno := ordealSyscall.RawSyscall6(ordealSyscall.SYS_MMAP, 0, ordealFirstBlock+ordealBlockCount,
		ordealSyscall.PROT_READ|ordealSyscall.PROT_WRITE, ordealSyscall.MAP_SHARED, fd, 0)
	if errno != 0 {
		panic("ordeal: map " + name + ": " + errno.Error())
	}
	ordealSyscall.RawSyscall6(ordealSyscall.SYS_CLOSE, fd, 0, 0, 0, 0, 0)

	ordealBlocks = (*[ordealBlockCount]byte)(ordealUnsafe.Pointer(address + ordealFirstBlock))
	for i, entered := range &ordealEarlyBlocks {
		if entered != 0 {
			ordealBlocks[i] = 1
		}
	}
}
