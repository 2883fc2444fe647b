package steps

import (
	"math/rand/v2"
	"sync/atomic" //tidy:sync the requests to a real system run in parallel
	"time"

	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A request that an absence obstructs may take long. A round therefore sends each in a proc of its own,
// and continues if it has no prompt result.

// patience returns the time within which the target performs a change that nothing obstructs.
func (r *interruption) patience() time.Duration {
	if target.IsPaced(r.Target) {
		return roundWaitElections * r.Election
	}
	return r.Election / 2
}

// adminRequest is like Operation.Request.
type adminRequest func(*Administrator, target.Region) nemesis.Injection

// start sends a request for a region in a proc of its own. The result is set once that has returned.
func (r *interruption) start(g target.Region, send adminRequest) *atomic.Pointer[nemesis.Injection] {
	a := r.Administrator
	a.Rand = rand.New(rand.NewPCG(r.Rand.Uint64(), 0))
	result := new(atomic.Pointer[nemesis.Injection])
	r.requests.Add(1)
	r.Go(func(p world.Proc) {
		defer r.requests.Add(-1)
		a.Proc = p
		if now, ok := target.RegionByID(a.Target, g.ID); ok {
			result.Store(new(send(&a, now)))
		} else {
			result.Store(new(a.Do(nil)))
		}
	})
	return result
}

// request sends a request, and reports whether it has taken effect promptly. A request that the absence
// obstructs continues, and may succeed after the return.
func (r *interruption) request(g target.Region, send adminRequest) (tookEffect bool) {
	result := r.start(g, send)
	return r.within(r.patience(), func() bool { return result.Load() != nil }) && result.Load().TookEffect
}

// propose is like start, and waits until a leader has proposed a change of the region.
func (r *interruption) propose(g target.Region, send adminRequest) *atomic.Pointer[nemesis.Injection] {
	var proposed atomic.Bool
	if feed, ok := target.As[target.ChangeFeed](r.Target); ok {
		defer feed.WatchChanges(func(c target.Change) {
			if c.Proposed && (c.Region == g.ID || c.Other == g.ID) {
				proposed.Store(true)
			}
		})()
	}
	result := r.start(g, send)
	r.within(r.patience(), func() bool { return target.IsPaced(r.Target) || proposed.Load() || result.Load() != nil })
	return result
}
