//go:build slow || long

package testutil

// Slow reports whether the tests were built with -tags=slow, as in CI, or with -tags=long.
const Slow = true
