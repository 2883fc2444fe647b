package testutil

import "testing"

// Size returns short by default and long if the tests were built with -tags=long, as they are in
// the nightly workflow. Tests at scale use it to choose their size; see also Seeds.
func Size[T any](short, long T) T {
	if Long {
		return long
	}
	return short
}

// quickDivisor is the factor by which the quick tests shorten a random search.
const quickDivisor = 4

// Seeds returns the number of random inputs that a test tries: usual with -tags=slow, as in CI, and long
// with -tags=long. Without a tag it returns usual divided by quickDivisor, rounded up.
func Seeds[T int | uint64](usual, long T) T {
	if !Slow {
		return (usual + quickDivisor - 1) / quickDivisor
	}
	return Size(usual, long)
}

// OnlySlow skips a test unless Slow is set. It is for tests that take more than about five seconds,
// usually because they build programs, or wait for real servers or a browser.
func OnlySlow(t *testing.T) {
	t.Helper()
	if !Slow {
		t.Skip("needs -tags=slow")
	}
}

// OnlyLong skips a test unless the tests were built with -tags=long.
func OnlyLong(t *testing.T) {
	t.Helper()
	if !Long {
		t.Skip("needs -tags=long")
	}
}

// OnlyLinux skips a test unless Linux is set. It is for tests that run programs in the sandbox or in
// simulated time.
func OnlyLinux(t *testing.T) {
	t.Helper()
	if !Linux {
		t.Skip("needs Linux")
	}
}
