// Refused uses the unsupported feature that its argument names.
package main

import (
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
	"unsafe"
)

func main() {
	switch os.Args[1] {
	case "exec":
		_ = exec.Command("/bin/true").Run()
	case "epoll":
		_, _ = syscall.EpollWait(0, nil, 0)
	case "timer":
		_, _, _ = syscall.Syscall(syscall.SYS_SETITIMER, 0, 0, 0)
	case "silent":
		_ = os.Stderr.Close()
		time.Sleep(time.Minute)
		runtime.SetCPUProfileRate(100)
	case "same status":
		println("simproc: only a line of the program")
		os.Exit(97)
	case "file of C":
		path, here := []byte("file\x00"), -100
		kernel(syscall.SYS_OPENAT, uintptr(here), uintptr(unsafe.Pointer(&path[0])),
			syscall.O_CREAT|syscall.O_RDWR, 0o600)
		time.Sleep(time.Hour)
	}
}

// kernel calls the real kernel, as C code does.
func kernel(trap, a1, a2, a3, a4 uintptr)
