package runs

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// Waits counts requests by the time for which their clients have waited, in milliseconds. Times are
// rounded up, so the counts of many runs stay few.
type Waits map[int64]int

// times returns the rounded times in ascending order.
func (w Waits) times() []int64 { return slices.Sorted(maps.Keys(w)) }

// Median returns the median wait. w must not be empty.
func (w Waits) Median() time.Duration {
	remaining := (xslices.Sum(w.times(), func(millis int64) int { return w[millis] }) + 1) / 2
	for _, millis := range w.times() {
		if remaining -= w[millis]; remaining <= 0 {
			return time.Duration(millis) * time.Millisecond
		}
	}
	return 0
}

// Longest returns the longest wait. w must not be empty.
func (w Waits) Longest() time.Duration {
	return time.Duration(slices.Max(w.times())) * time.Millisecond
}

// AddWait counts the wait of a request that has met a change of the given kind.
func (u *UnderLoad) AddWait(kind world.ChangeKind, d time.Duration) {
	const significantMax = 100 // a rounded time has two significant digits
	unit := time.Millisecond
	for d > significantMax*unit {
		unit *= 10
	}
	u.waitsOf(kind)[(d+unit-1).Truncate(unit).Milliseconds()]++
}

// addWaits adds other to the waits of u.
func (u *UnderLoad) addWaits(other map[world.ChangeKind]Waits) {
	for _, kind := range slices.Sorted(maps.Keys(other)) {
		for _, millis := range other[kind].times() {
			u.waitsOf(kind)[millis] += other[kind][millis]
		}
	}
}

// waitsOf returns the waits of a kind, which it creates if necessary.
func (u *UnderLoad) waitsOf(kind world.ChangeKind) Waits {
	if u.Waits == nil {
		u.Waits = map[world.ChangeKind]Waits{}
	}
	if u.Waits[kind] == nil {
		u.Waits[kind] = Waits{}
	}
	return u.Waits[kind]
}

// WaitsTitle names the result of DescribeWaits.
const WaitsTitle = "waits in ms (median/longest)"

// DescribeWaits returns the median and the longest wait for each kind of change, or "" if no request has
// met one.
func (u UnderLoad) DescribeWaits() string {
	kinds := xslices.Filter(CountedChanges, func(kind world.ChangeKind) bool { return len(u.Waits[kind]) > 0 })
	return xslices.Join(kinds, ", ", func(kind world.ChangeKind) string {
		waits := u.Waits[kind]
		return fmt.Sprintf("%s %d/%d", kind, waits.Median().Milliseconds(), waits.Longest().Milliseconds())
	})
}
