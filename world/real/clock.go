//go:build !linux

package real

// detectSuspension is a no-op on systems without a clock that counts suspended time.
func (*World) detectSuspension() {}

// sinceBoot returns 0, because only detectSuspension on Linux uses the boot clock.
func sinceBoot() int64 { return 0 }
