//go:build !linux

package testutil

// Linux reports whether the files for Linux were built. Unlike a comparison of runtime.GOOS, it is
// false under tools/portable.sh.
const Linux = false
