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
	// full is the time at which the bucket will be full again. Taking a token postpones it.
	full world.Time
}

// has reports whether n tokens are available at now. A full bucket always allows the request;
// otherwise a request larger than the burst could never proceed.
func (b bucket) has(r Rate, n int, now world.Time) bool {
	if r.Every == 0 || n == 0 {
		return true
	}
	missing := max(b.full.Sub(now), 0)
	return missing == 0 || missing+time.Duration(n)*r.Every <= time.Duration(max(r.Burst, 1))*r.Every
}

func (b bucket) take(r Rate, n int, now world.Time) bucket {
	b.full = max(b.full, now).Add(time.Duration(n) * r.Every)
	return b
}

// tokens limits the rate at which peers are added to and removed from each store, since the
// resulting disk and network load may outlast the operator.
type tokens struct {
	add, remove Rate
	adds        map[uint64]bucket
	removes     map[uint64]bucket
}

func newTokens(add, remove Rate) tokens {
	return tokens{add: add, remove: remove, adds: map[uint64]bucket{}, removes: map[uint64]bucket{}}
}

// costs calls fn with the tokens that each of o's steps needs, in step order.
func (o *Operator) costs(fn func(store uint64, adds, removes int)) {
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

// lacks returns the first store that has too few tokens for o and the kind of token, or 0 if all
// have enough. Repairs need no tokens.
func (t *tokens) lacks(o *Operator) (store uint64, what string) {
	if o.Kind.Priority() == PriorityRepair {
		return 0, ""
	}
	o.costs(func(id uint64, adds, removes int) {
		switch {
		case store != 0:
		case !t.adds[id].has(t.add, adds, o.Start):
			store, what = id, "adding peers"
		case !t.removes[id].has(t.remove, removes, o.Start):
			store, what = id, "removing peers"
		}
	})
	return store, what
}

// pay takes the tokens for o. Repairs also consume tokens, and may overdraw a bucket.
func (t *tokens) pay(o *Operator) {
	o.costs(func(id uint64, adds, removes int) {
		if adds > 0 && t.add.Every > 0 {
			t.adds[id] = t.adds[id].take(t.add, adds, o.Start)
		}
		if removes > 0 && t.remove.Every > 0 {
			t.removes[id] = t.removes[id].take(t.remove, removes, o.Start)
		}
	})
}
