//go:build !long

package testutil

import "runtime/debug"

// Long reports whether the tests were built with -tags=long.
const Long = false

// gcPercent trades memory for CPU time. The short tests allocate a lot and retain little; the long
// tests check memory bounds, so they keep the default.
const gcPercent = 400

func init() { debug.SetGCPercent(gcPercent) }
