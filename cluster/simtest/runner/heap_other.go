//go:build !linux

package runner

// adviseHugePages does nothing, because the advice exists only on Linux.
func adviseHugePages([]byte) {}
