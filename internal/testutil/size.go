package testutil

import "testing"

// Size returns short by default and long if the tests were built with -tags=long, as they are in
// the nightly workflow. Random searches and tests at scale use it to choose their size.
func Size[T any](short, long T) T {
	if Long {
		return long
	}
	return short
}

// OnlySlow skips a test unless Slow is set. It is for tests that take more than about five seconds,
// usually because they build programs or wait for real servers.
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
