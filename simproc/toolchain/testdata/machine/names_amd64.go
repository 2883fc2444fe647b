package main

import "syscall"

// changeNames leaves a directory with one file, by legacy system calls.
func changeNames() {
	call(syscall.SYS_MKDIR, path("folder"), 0o700, 0, 0)
	call(syscall.SYS_CREAT, path("folder/a"), 0o600, 0, 0)
	call(syscall.SYS_LINK, path("folder/a"), path("folder/b"), 0, 0)
	call(syscall.SYS_RENAME, path("folder/b"), path("folder/c"), 0, 0)
	call(syscall.SYS_UNLINK, path("folder/a"), 0, 0, 0)
}
