//go:build !long

package testutil

import (
	"os"
	"slices"

	"ordeal/internal/ballast"
)

// Long reports whether the tests were built with -tags=long.
const Long = false

// ballastBytes trades memory for processor time. The long tests check bounds on memory, and so have
// no ballast.
const ballastBytes = 32 << 20

func init() {
	// Only `go test` passes this flag. Many tests start their own executable as a short-lived helper,
	// for which the ballast would cost more than it saves.
	if slices.Contains(os.Args, "-test.paniconexit0") {
		ballast.Install(ballastBytes)
	}
}
