// Package cputime measures processor time, which is the sum of user time and system time. Unlike
// elapsed time, it hardly depends on the other work of a machine.
package cputime

import (
	"os"
	"syscall"
	"time"
)

// Self returns the processor time that all threads of this process have used so far. It does not
// include child processes.
func Self() time.Duration { return used(syscall.RUSAGE_SELF) }

// Of returns the processor time of a process that has exited, or 0 if state is nil.
func Of(state *os.ProcessState) time.Duration {
	if state == nil {
		return 0
	}
	return state.UserTime() + state.SystemTime()
}

// used returns the processor time of a subject of getrusage, such as RUSAGE_SELF.
func used(who int) time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(who, &usage) // it fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
