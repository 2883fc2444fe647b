//go:build !linux

package real

// detectSuspension is a no-op on systems without a clock that counts suspended time.
func (*World) detectSuspension() {}

func sinceBoot() int64 { return 0 }
