package main

import "syscall"

// changeNames leaves a directory with one file, by the system calls that C uses on arm64.
func changeNames() {
	const here = ^uintptr(99) // AT_FDCWD
	call(syscall.SYS_MKDIRAT, here, path("folder"), 0o700, 0)
	call(syscall.SYS_OPENAT, here, path("folder/a"), syscall.O_CREAT|syscall.O_WRONLY, 0o600)
	call(syscall.SYS_LINKAT, here, path("folder/a"), here, path("folder/b"))
	call(syscall.SYS_RENAMEAT, here, path("folder/b"), here, path("folder/c"))
	call(syscall.SYS_UNLINKAT, here, path("folder/a"), 0, 0)
}
