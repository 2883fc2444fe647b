package checker

import (
	"slices"
	"sync/atomic" //tidy:sync Options.Parallel searches several keys at a time

	"ordeal/checker/internal/frontier"
)

// narrow are limits that a search reaches in a fraction of a second.
var narrow = frontier.Limits{Width: 10_000, Work: 5_000_000}

// SearchKeys searches n keys for an order, so that one violation among many keys is found fast: first all of them within
// narrow limits, then those that are too wide for these within the usual ones, until one has no order. The keys behind
// that one are skipped, whatever was found of them: each may take seconds, and the verdict is there.
func (o *Options) SearchKeys(n int, worker func() (search func(i int, limits frontier.Limits) frontier.Answer)) (skipped []int) {
	answers := make([]frontier.Answer, n)
	o.work(n, func() func(int) {
		search := worker()
		return func(i int) { answers[i] = search(i, narrow) }
	})
	var wide []int
	for i, a := range answers {
		if a == frontier.TooWide {
			wide = append(wide, i)
		}
	}
	if slices.Contains(answers, frontier.Unexplained) {
		return wide
	}
	var end atomic.Int64 // behind the first of them that has no order
	end.Store(int64(len(wide)))
	o.work(len(wide), func() func(int) {
		search := worker()
		return func(i int) {
			if int64(i) >= end.Load() || search(wide[i], frontier.Usual) != frontier.Unexplained {
				return
			}
			for now := end.Load(); int64(i) < now && !end.CompareAndSwap(now, int64(i+1)); now = end.Load() {
			}
		}
	})
	return wide[end.Load():]
}

// SkippedKey is what is said of a key that SearchKeys has skipped.
const SkippedKey = "its operations overlap in many ways, and were not searched to the end, since a violation had been found"
