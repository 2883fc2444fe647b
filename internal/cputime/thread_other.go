//go:build !linux

package cputime

import "time"

// Thread returns Self, because only Linux reports the usage of a single thread.
func Thread() time.Duration { return Self() }
