package schedule

import (
	"fmt"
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

// buckets holds the tokens of all stores for one kind of change.
type buckets struct {
	Rate
	// change names the kind of change in messages.
	change string
	// fullAt maps each store to the time at which its bucket will be full again. Taking a token
	// postpones that time.
	fullAt map[uint64]world.Time
}

// exhaustedReason returns the reason why a store has no token at now, or "" if it has one.
func (b *buckets) exhaustedReason(store uint64, now world.Time) string {
	if b.Every == 0 || b.fullAt[store].Sub(now) <= time.Duration(max(b.Burst, 1)-1)*b.Every {
		return ""
	}
	return "reached its rate limit for " + b.change
}

// storeLimiter limits the rate at which peers are added to and removed from each store, since the
// resulting disk and network load may outlast the operator.
type storeLimiter struct{ adds, removes buckets }

func newStoreLimiter(add, remove Rate) storeLimiter {
	return storeLimiter{
		adds:    buckets{add, "adding peers", map[uint64]world.Time{}},
		removes: buckets{remove, "removing peers", map[uint64]world.Time{}},
	}
}

// costOf returns the buckets and the store from which a step takes a token, or nil if it is free.
func (l *storeLimiter) costOf(step Step) (*buckets, uint64) {
	switch s := step.(type) {
	case AddPeer:
		return &l.adds, s.Store
	case AddLearner:
		return &l.adds, s.Store
	case RemovePeer:
		return &l.removes, s.Store
	}
	return nil, 0
}

// exhaustedReason names the first store that has no token for o, or returns "" if all have one.
// Repairs need no tokens.
func (l *storeLimiter) exhaustedReason(o *Operator) string {
	for _, step := range o.Steps {
		if b, store := l.costOf(step); b != nil && o.Kind.Priority() != PriorityRepair {
			if reason := b.exhaustedReason(store, o.Start); reason != "" {
				return fmt.Sprintf("s%d %s", store, reason)
			}
		}
	}
	return ""
}

// takeTokens takes the tokens for o. Repairs also consume tokens, and may overdraw a bucket.
func (l *storeLimiter) takeTokens(o *Operator) {
	for _, step := range o.Steps {
		if b, store := l.costOf(step); b != nil {
			b.fullAt[store] = max(b.fullAt[store], o.Start).Add(b.Every)
		}
	}
}
