package schedule

import (
	"time"

	"ordeal/world"
)

// Rate is a per-store token bucket rate limit. The zero value means no limit.
type Rate struct {
	// Every is the interval at which tokens are added. Zero means no limit.
	Every time.Duration
	// Burst is the capacity of the bucket. Values below 1 are treated as 1.
	Burst int
}

// bucket holds a store's tokens for one kind of change.
type bucket struct {
	// fullAt is the time at which the bucket will be full again. Taking a token postpones it.
	fullAt world.Time
}

// hasTokens reports whether n tokens are available at now. A full bucket always allows the request;
// otherwise a request larger than the burst could never proceed.
func (b bucket) hasTokens(r Rate, n int, now world.Time) bool {
	if r.Every == 0 || n == 0 {
		return true
	}
	missing := max(b.fullAt.Sub(now), 0)
	return missing == 0 || missing+time.Duration(n)*r.Every <= time.Duration(max(r.Burst, 1))*r.Every
}

func (b bucket) take(r Rate, n int, now world.Time) bucket {
	b.fullAt = max(b.fullAt, now).Add(time.Duration(n) * r.Every)
	return b
}

// storeLimiter limits the rate at which peers are added to and removed from each store, since the
// resulting disk and network load may outlast the operator.
type storeLimiter struct {
	add, remove Rate
	adds        map[uint64]bucket
	removes     map[uint64]bucket
}

func newStoreLimiter(add, remove Rate) storeLimiter {
	return storeLimiter{add: add, remove: remove, adds: map[uint64]bucket{}, removes: map[uint64]bucket{}}
}

// forEachCost calls fn with the tokens that each of o's steps needs, in step order.
func (o *Operator) forEachCost(fn func(store uint64, adds, removes int)) {
	for _, step := range o.Steps {
		switch s := step.(type) {
		case AddPeer:
			fn(s.Store, 1, 0)
		case AddLearner:
			fn(s.Store, 1, 0)
		case RemovePeer:
			fn(s.Store, 0, 1)
		}
	}
}

// findExhaustedStore returns the first store that has too few tokens for o and the kind of token, or 0 if all
// have enough. Repairs need no tokens.
func (l *storeLimiter) findExhaustedStore(o *Operator) (store uint64, what string) {
	if o.Kind.Priority() == PriorityRepair {
		return 0, ""
	}
	o.forEachCost(func(id uint64, adds, removes int) {
		switch {
		case store != 0:
		case !l.adds[id].hasTokens(l.add, adds, o.Start):
			store, what = id, "adding peers"
		case !l.removes[id].hasTokens(l.remove, removes, o.Start):
			store, what = id, "removing peers"
		}
	})
	return store, what
}

// takeTokens takes the tokens for o. Repairs also consume tokens, and may overdraw a bucket.
func (l *storeLimiter) takeTokens(o *Operator) {
	o.forEachCost(func(id uint64, adds, removes int) {
		if adds > 0 && l.add.Every > 0 {
			l.adds[id] = l.adds[id].take(l.add, adds, o.Start)
		}
		if removes > 0 && l.remove.Every > 0 {
			l.removes[id] = l.removes[id].take(l.remove, removes, o.Start)
		}
	})
}
