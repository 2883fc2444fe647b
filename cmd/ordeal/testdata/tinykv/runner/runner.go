// Package runner has the field of TinyKV's split checker that Ordeal's defaults replace.
package runner

// sizeSplitChecker decides where a region splits.
type sizeSplitChecker struct {
	splitSize uint64
}

// SplitSize returns the size of the first part of a split region, given the configured one.
func SplitSize(configured uint64) uint64 {
	checker := sizeSplitChecker{splitSize: configured}
	return checker.splitSize
}
