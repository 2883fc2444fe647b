package store

import (
	"bytes"
	"slices"
	"time"

	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
)

// Nobody waits for the release of a committed transaction's locks. An entry of its own would cost a sync on
// each replica, and the region's next write would have to wait for it. A release therefore stays in the
// queue until that write arrives, a read needs one of its keys, or the store's timer fires. To the
// protocol, it has only arrived late.

// releaseDelayMax is the delay of that timer.
const releaseDelayMax = 10 * time.Millisecond

// isRelease reports whether an operation may wait for others.
func (op *queuedOp) isRelease() bool { return wire.IsRelease(op.req.body.GetTxn().GetResolveLock()) }

// delaysReleases reports whether p's queue has only releases that may still wait, and sets the timer if so.
func (s *operations) delaysReleases(p *peer) bool {
	isUrgent := func(op queuedOp) bool { return !op.isRelease() }
	if p.areReleasesDue || !p.group.IsLeader() || slices.ContainsFunc(p.ops, isUrgent) {
		return false
	}
	if len(s.releasing) == 0 {
		s.out.After(releaseDelayMax, tokenReleases)
	}
	if !p.isReleasing {
		p.isReleasing = true
		s.releasing = append(s.releasing, p)
	}
	return true
}

// onReleaseTimer ends the wait of all releases.
func (s *operations) onReleaseTimer() {
	for _, p := range s.releasing {
		p.isReleasing = false
		if len(p.ops) > 0 {
			p.areReleasesDue = true
			s.store().markReady(p)
		}
	}
	s.releasing = nil
}

// hurryReleases proposes p's waiting releases if a read might meet one of their locks, and lets the read wait
// for them.
func (s *operations) hurryReleases(p *peer, read *request) {
	if !p.isReleasing || len(p.ops) == 0 || !p.ops[len(p.ops)-1].isRelease() || s.inFlightLimitReached(p) {
		return
	}
	keys := mvcc.Keys(wire.Inner(read.body)) // a scan has none
	isRead := func(key []byte) bool {
		return len(keys) == 0 || slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) })
	}
	blocksRead := func(op queuedOp) bool {
		return op.isRelease() && slices.ContainsFunc(op.req.body.GetTxn().GetResolveLock().GetKeys(), isRead)
	}
	if len(keys)*len(p.ops) <= comparedKeysMax && !slices.ContainsFunc(p.ops, blocksRead) {
		return
	}
	p.areReleasesDue = true
	s.proposeQueued(p)
	if n := len(p.unindexed); n > 0 {
		read.minIndex = max(read.minIndex, p.group.LastIndex()+uint64(n))
	}
}

// comparedKeysMax bounds the search of hurryReleases. A larger read counts as blocked.
const comparedKeysMax = 256
