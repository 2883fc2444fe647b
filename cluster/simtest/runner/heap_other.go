//go:build !linux

package runner

func adviseHugePages([]byte) {}
