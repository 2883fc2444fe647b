//go:build !linux

package ballast

// adviseHugePages does nothing, because the advice exists only on Linux.
func adviseHugePages([]byte) {}
