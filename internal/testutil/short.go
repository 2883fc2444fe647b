//go:build !long

package testutil

import "ordeal/internal/ballast"

// Long reports whether the tests were built with -tags=long.
const Long = false

// ballastBytes trades memory for processor time. The long tests check bounds on memory, and so have
// no ballast.
const ballastBytes = 32 << 20

func init() { ballast.Install(ballastBytes) }
