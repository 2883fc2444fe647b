package main

import (
	"context"
	"time"
)

const (
	// The scope "range" covers about a quarter of the keys of Ordeal's workloads.
	rangeStart = "k50"
	rangeEnd   = "k90"
	// muchData is the number of writes beyond which the condition "much-data" holds.
	muchData = 200
	// cacheLifetime is the time for which the effect "stale" reuses a value.
	cacheLifetime = 500 * time.Millisecond
)

// defect combines three independent choices: what goes wrong, for which requests, and when.
type defect struct {
	effect, scope, when string

	// node is the name of this node.
	node     string
	acceptor *acceptor
	election *election
	// cache is used only by the goroutine of the proposer.
	cache map[string]cachedValue
}

// cachedValue is an earlier value of a key.
type cachedValue struct {
	value   value
	expires time.Time
}

// effectOn returns the effect that the defect now has on a request, or "none".
func (d *defect) effectOn(q request) string {
	if d.covers(q) && d.isActive() {
		return d.effect
	}
	return "none"
}

// covers reports whether a request is in the scope of the defect.
func (d *defect) covers(q request) bool {
	if d.scope == "range" {
		return rangeStart <= q.key && q.key < rangeEnd
	}
	return d.scope == "all" || d.scope == d.node || d.scope == q.kind
}

// isActive reports whether the condition of the defect holds. A node notices only those faults that
// make it lose a peer, and forgets them when it restarts.
func (d *defect) isActive() bool {
	lost, regained := d.election.faults()
	switch d.when {
	case "during-fault":
		return lost
	case "after-fault":
		return regained
	case "much-data":
		return d.acceptor.totalWrites() > muchData
	}
	return true
}

// intercept has the effects that occur on any node that receives a request.
func (d *defect) intercept(ctx context.Context, q request) (_ response, intercepted bool) {
	switch d.effectOn(q) {
	case "refuses":
		return rejected("try again later"), true
	case "hangs":
		<-ctx.Done()
		return unknown, true
	case "panics":
		go crash() // package http would recover from a panic of this goroutine
		select {}
	}
	return response{}, false
}

func crash() { panic("planted defect") }

// updateFor returns the update for a request. It has the effects that occur on the leader.
func (d *defect) updateFor(q request) update {
	return func(current value) (value, response) {
		next, result := q.apply(current)
		switch d.effectOn(q) {
		case "loses":
			next = current
		case "repeats":
			next, _ = q.apply(next)
		case "stale":
			// The cache answers reads, and the swaps whose condition it contradicts.
			old := d.cached(q.key, current)
			if q.kind == "get" || (q.kind == "swap" && old != q.old) {
				next = current
				_, result = q.apply(old)
			}
		}
		return next, result
	}
}

// cached returns the value that a key had up to cacheLifetime ago.
func (d *defect) cached(key string, current value) value {
	if now := time.Now(); now.After(d.cache[key].expires) {
		d.cache[key] = cachedValue{current, now.Add(cacheLifetime)}
	}
	return d.cache[key].value
}
