package checker

import (
	"slices"
	"sync/atomic" //tidy:sync Options.Parallel searches several keys at a time

	"ordeal/checker/internal/frontier"
)

// narrowLimits holds limits that a search reaches in a fraction of a second.
var narrowLimits = frontier.Limits{Width: 10_000, Work: 5_000_000}

// SearchKeys searches n keys in two rounds, so that one violation among many keys is found quickly.
// The first round searches all keys within narrow limits. If it finds no violation, the second
// round repeats the undecided keys with the default limits, up to the first key that fails.
// SearchKeys returns the undecided keys that it skipped because a violation had been found. The
// caller must ignore any result for them, so that the outcome does not depend on scheduling.
func (o *Options) SearchKeys(n int, worker func() (search func(i int, limits frontier.Limits) frontier.Result)) (skipped []int) {
	results := make([]frontier.Result, n)
	o.runTasks(n, func() func(int) {
		search := worker()
		return func(i int) { results[i] = search(i, narrowLimits) }
	})
	var wide []int
	for i, a := range results {
		if a == frontier.TooWide {
			wide = append(wide, i)
		}
	}
	if slices.Contains(results, frontier.NotLinearizable) {
		return wide
	}
	var end atomic.Int64 // one past the first key in wide that fails
	end.Store(int64(len(wide)))
	o.runTasks(len(wide), func() func(int) {
		search := worker()
		return func(i int) {
			if int64(i) >= end.Load() || search(wide[i], frontier.DefaultLimits) != frontier.NotLinearizable {
				return
			}
			for now := end.Load(); int64(i) < now && !end.CompareAndSwap(now, int64(i+1)); now = end.Load() {
			}
		}
	})
	return wide[end.Load():]
}

// SkippedKey is the reason reported for a key that [Options.SearchKeys] skipped.
const SkippedKey = "search skipped: the key is expensive to check, and a violation was already found"
