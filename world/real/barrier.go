package real

import (
	"fmt"
	"slices"

	"ordeal/world"
)

// barrier is a world.Barrier that waits for the disk.
type barrier struct {
	// actor receives token once the barrier has completed.
	actor *actor
	token uint64
	// sends holds the messages that may be sent only after the sync.
	sends []world.Send
}

// sendsTo reports whether the barrier has a message for an address.
func (b barrier) sendsTo(to world.Addr) bool {
	return slices.ContainsFunc(b.sends, func(s world.Send) bool { return s.To == to })
}

// size implements sized. Barriers do not count against a bound.
func (barrier) size() int { return 0 }

// syncError reports a failed sync of a node's disk.
type syncError struct{ cause error }

var _ world.DiskFailure = syncError{}

// Error implements error.
func (e syncError) Error() string {
	return fmt.Sprintf("a sync has failed, so the durable state is unknown: %v", e.cause)
}

// Unwrap returns the disk's error.
func (e syncError) Unwrap() error { return e.cause }

// DiskFailure implements world.DiskFailure.
func (syncError) DiskFailure() string { return "sync failed" }

// sync makes a batch of barriers durable. It runs on its own goroutine, so that actors keep running
// while the disk is busy, and all barriers that arrive during one sync share the next one (group
// commit). It panics if the sync fails, because the durable state is then unknown.
func (inc *incarnation) sync(batch []barrier) {
	if disk := inc.node.Disk; disk != nil {
		began := inc.w.Now()
		if err := disk.Sync(); err != nil {
			panic(syncError{cause: err})
		}
		inc.syncTime.Add(int64(inc.w.Now().Sub(began)))
	}
	if inc.ctx.Err() != nil {
		return
	}
	for i, b := range batch {
		for _, s := range b.sends {
			if slices.ContainsFunc(batch[i+1:], func(later barrier) bool { return later.sendsTo(s.To) }) {
				s.Slack = world.FullSlack // it shares the packet of the later one
			}
			inc.send(b.actor.addr, s)
		}
		post := inc.post
		if i == len(batch)-1 && inc.barriers.isEmpty() {
			post = inc.postAndRun
		}
		post(b.actor.addr.Actor, world.Event{Kind: world.EventSynced, Token: b.token})
	}
}
