// Package time is patched so that the entropy of FIPS mode comes from the seed. The simulated clock
// has no jitter, and would fail the health tests of that entropy.
package time

import _ "unsafe" // for go:linkname

// These functions are implemented and documented in the overlay of package runtime.

//go:linkname simStarted runtime.simStarted
func simStarted() bool

//go:linkname simDraw runtime.simDraw
func simDraw() uint64
