// Package clock moves the wall clock of a process, without root and independent of its language.
//
// Programs read the time through the vDSO, a small library that the kernel maps into each process.
// [Start] stops a new process with ptrace before its first instruction, copies clock.asm into the
// unused end of its vDSO, and points the symbols of clock_gettime, gettimeofday and time to that
// code. It then detaches, so the process runs at full speed. The code adds an offset to the
// kernel's result, and [Wall.Set] changes the offset through /proc/PID/mem.
//
// The offset is invisible to a program that makes the system calls directly, and to the kernel's
// timers and file times. An exec maps a new vDSO, and thereby restores the true time.
//
// libfaketime would be simpler, but does not affect static programs. Only Linux on amd64 is
// supported.
package clock
