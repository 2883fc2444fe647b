//go:build !linux

package osmem

// UnmapExecutable does nothing outside Linux.
func UnmapExecutable() {}
