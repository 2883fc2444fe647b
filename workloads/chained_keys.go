package workloads

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"ordeal/checker"
)

// An unconditional write repairs a replica that has missed, repeated or reordered earlier writes of
// the key, usually long before that replica serves a read. Some keys are therefore chained: each of
// their writes depends on the previous one. A replica with a wrong value rejects all later writes,
// and still has that value when the ending of the run reads it.

// chainedOdds is the number of keys among which one is chained.
const chainedOdds = 3

// isChained reports whether the client writes a key only conditionally. All clients that support
// compare-and-swap choose the same keys.
func (c *Ctx) isChained(key string) bool {
	return xxhash.Sum64String(key)%chainedOdds == 0 && maySwap(c, Value{}) && maySwap(c, Value{Found: true})
}

// replace gives a key a new value, and returns the key's resulting state. last is the state in
// which the client has last seen the key. If that is outdated, the first swap of a chained key
// fails, and the second one expects the state that the first has seen.
func (c *Ctx) replace(key string, last keyState) keyState {
	value := c.value()
	if !c.isChained(key) {
		return c.put(key, value)
	}
	seen := c.cas(key, last, value)
	if !seen.known || seen == present(value) {
		return seen
	}
	c.waitForRateLimit()
	return c.cas(key, seen, c.value())
}

// remove deletes a key if it has the given value, and returns the key's resulting state.
//
// For a chained key, it first tries to create the key, which usually fails. A replica that applies
// these two writes to a later state, in which the key is absent, creates the key instead and keeps
// it. Most other sequences of writes have the same result if they are applied again.
func (c *Ctx) remove(key, value string) keyState {
	if !c.isChained(key) {
		return c.compareAndDelete(key, value)
	}
	first := c.Rec.Len()
	seen := c.cas(key, absent, c.value())
	if slices.ContainsFunc(c.Rec.Since(first), func(op *checker.Op) bool { return op.Outcome != checker.Ok }) {
		return seen // a second request would probably wait as long
	}
	if seen.found {
		value = seen.value
	}
	c.waitForRateLimit()
	return c.compareAndDelete(key, value)
}
