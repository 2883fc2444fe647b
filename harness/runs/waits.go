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

// median returns the median of the rounded times. w must not be empty.
func (w Waits) median() int64 {
	remaining := (xslices.Sum(w.times(), func(millis int64) int { return w[millis] }) + 1) / 2
	for _, millis := range w.times() {
		if remaining -= w[millis]; remaining <= 0 {
			return millis
		}
	}
	return 0
}

// AddWait counts the wait of a request that has met a change of the given kind.
func (u *UnderLoad) AddWait(kind world.ChangeKind, d time.Duration) {
	const significantMax = 100 // a rounded time has two significant digits
	unit := time.Millisecond
	for d > significantMax*unit {
		unit *= 10
	}
	u.addWaits(kind, Waits{(d + unit - 1).Truncate(unit).Milliseconds(): 1})
}

// addWaits adds to the waits of a kind.
func (u *UnderLoad) addWaits(kind world.ChangeKind, waits Waits) {
	if u.Waits == nil {
		u.Waits = map[world.ChangeKind]Waits{}
	}
	u.Waits[kind] = AddCounts(u.Waits[kind], waits)
}

// WaitsTitle names the result of DescribeWaits.
const WaitsTitle = "waits in ms (median/longest)"

// DescribeWaits returns the median and the longest wait for each kind of change, or "" if no request has
// met one.
func (u UnderLoad) DescribeWaits() string {
	kinds := xslices.Filter(CountedChanges, func(kind world.ChangeKind) bool { return len(u.Waits[kind]) > 0 })
	return xslices.Join(kinds, ", ", func(kind world.ChangeKind) string {
		return fmt.Sprintf("%s %d/%d", kind, u.Waits[kind].median(), slices.Max(u.Waits[kind].times()))
	})
}
