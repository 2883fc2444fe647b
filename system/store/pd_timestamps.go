package store

import (
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/world"
)

// For one-phase and async commit, the leader chooses the commit timestamp. It must exceed the
// timestamp of every read that has missed the transaction, or that read would not be repeatable.
// Three rules ensure this:
//
//   - A leader records the timestamp of each read when the read arrives, and writes the maximum
//     into each such prewrite. Followers send their reads' timestamps with their ReadIndex
//     requests.
//   - A read that arrives later waits until those prewrites are applied.
//   - A new leader, or one whose region has absorbed another, does not know the earlier reads. It
//     first obtains a timestamp from PD, which exceeds them all.

// readTimestamps is a peer's record of reads and of the prewrites that reads must wait for.
type readTimestamps struct {
	// max is the highest timestamp of a read.
	max uint64
	// lastChosen is the index of the last entry in which this peer, as leader, chose a timestamp.
	lastChosen uint64
	// round is the first request to PD whose timestamp exceeds the reads that this leader has
	// missed.
	round uint64
	// staleSince is the tick at which this leader began to need that timestamp.
	staleSince uint64
	// scanTS is the timestamp of the latest garbage scan.
	scanTS uint64
	// scanIndex is the value that lastChosen had when that scan was first requested.
	scanIndex uint64
}

// timestampRounds tracks a store's timestamp requests to PD, which are numbered from 1. One request
// serves all peers that are waiting when it is sent.
type timestampRounds struct {
	// wanted is the highest request that a peer is waiting for.
	wanted uint64
	// sent is the last request that was attempted.
	sent uint64
	// done is the last request that returned a timestamp.
	done uint64
	// pending is set while a request is outstanding. There is at most one.
	pending bool
	// call is the ID of the outstanding request.
	call uint64
	// member is the member of PD to which that request was sent.
	member world.Addr
	// ts is the timestamp that request done returned.
	ts uint64
}

// resyncMaxTimestamp keeps p from choosing commit timestamps until PD has returned a new timestamp.
func (s *pdClient) resyncMaxTimestamp(p *peer) {
	if s.cfg.Txn && p.group.IsLeader() {
		// A request that is already outstanding may return a timestamp from before the missed
		// reads.
		s.rounds.wanted = s.rounds.sent + 1
		p.reads.round, p.reads.staleSince = s.rounds.wanted, s.ticks
		s.requestTimestamp()
	}
}

// requestTimestamp requests a timestamp if a peer needs one and no request is pending. After a
// failure, the next tick calls it again.
func (s *pdClient) requestTimestamp() { s.requestRound(&s.rounds, func() {}) }

// requestRound sends the next request of r, if one is wanted and none is pending. It calls onDone
// when the timestamp has arrived.
func (s *pdClient) requestRound(r *timestampRounds, onDone func()) {
	// Writes may be waiting, so a request to a member that has fallen silent is not left to time
	// out.
	if r.pending && r.member != s.finder.Leader() {
		s.failCall(r.call)
	}
	if r.pending || r.done >= r.wanted {
		return
	}

	onResponse := func(resp *ordealpb.PDResponse) {
		r.pending = false
		parts := resp.GetTso().GetTimestamp()
		if parts == nil {
			return
		}
		ts := uint64(parts.GetPhysical())<<logicalBits + uint64(parts.GetLogical())
		if !s.recovery.covers(ts) {
			// PD's clock has jumped. The store repeats the request until its new bound is durable.
			s.recovery.observeTimestamp(ts)
			s.recovery.saveDurably()
			s.requestRound(r, onDone)
			return
		}
		r.done, r.ts = r.sent, ts
		s.requestRound(r, onDone)
		onDone()
	}
	onFailure := func() { r.pending = false }
	r.sent++
	r.pending = s.call(0, &pdpb.TsoRequest{Header: s.header(), Count: 1}, onResponse, onFailure)
	if r.pending {
		r.call, r.member = s.calls[len(s.calls)-1].id, s.finder.Leader()
	}
}

// maxTimestamp returns a timestamp at or above every read of p's region, except those in
// verifier.reads, or 0 if p does not know one.
func (s *pdClient) maxTimestamp(p *peer) uint64 {
	if s.rounds.done < p.reads.round {
		return 0
	}
	return max(p.reads.max, s.rounds.ts)
}

// expectsTimestamp reports whether p lacks its maximum timestamp but should have it shortly.
// Clients then retry. If PD takes longer, those with a max_commit_ts fall back to two phases, which
// keeps the region available.
func (s *pdClient) expectsTimestamp(p *peer) bool {
	return s.rounds.done < p.reads.round && s.ticks < p.reads.staleSince+uint64(s.cfg.HeartbeatTicks)
}

// observeRead records the timestamp of a read, and returns the index that must be applied before
// the read is served. A follower learns that index from the leader instead.
func (p *peer) observeRead(ts uint64) (index uint64) {
	p.reads.max = max(p.reads.max, ts)
	if ts == 0 || !p.group.IsLeader() {
		return 0
	}
	return p.reads.lastChosen
}
