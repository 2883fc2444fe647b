package cputime

import (
	"syscall"
	"time"
)

// Thread returns the processor time that the calling thread has used so far. Two results can be
// compared only if the goroutine was locked to its thread in between.
func Thread() time.Duration { return used(syscall.RUSAGE_THREAD) }
