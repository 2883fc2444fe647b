//go:build !linux || race

package socket

import "syscall"

// readNow reads from a socket, or returns syscall.EAGAIN.
func readNow(fd uintptr, b []byte) (int, error) { return syscall.Read(int(fd), b) }

// writeNow writes as much as a socket accepts.
func writeNow(fd uintptr, b []byte) (int, error) { return syscall.Write(int(fd), b) }
