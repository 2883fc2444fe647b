package store

import (
	"fmt"
	"math"
	"time"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// A read at a timestamp that PD has not allocated would push later commits into the future, where
// other clients miss them. A write at such a timestamp would block its key until then, and a
// rebuilt PD would have to continue from there. A safe point in the future would end all
// transactions. A store therefore holds a request with a timestamp above the last one that it has
// obtained from PD, obtains another, and rejects the request if its timestamp is still higher. One
// request to PD serves all requests that are held when it is sent.
//
// Nearly every transaction starts above the store's last timestamp, so that alone would add a round
// trip to each. Timestamps follow PD's clock, however. For a short time after a response, the store
// presumes that a timestamp is valid if it is not ahead of that clock. The presumption always
// starts from a response of PD, so errors do not accumulate: no timestamp in the data is ever more
// than aheadMax ahead of PD. No commit is acknowledged on the presumption of another client's
// timestamp; see pd_commit_wait.go.
//
// Stores choose commit timestamps above those of reads and earlier commits, and clients pass them
// on. A correct client can thus inherit a timestamp that was wrongly presumed valid. A write that
// is at most aheadMax ahead therefore gets a retryable error instead of a rejection.
//
// If PD does not respond, a write gets a retryable error too. The leader serves a read unverified,
// and does not record its timestamp. It chooses no commit timestamps until PD has returned a new
// timestamp, which exceeds that of the read if the read was valid. A rebuilt PD must exceed it too, so
// a read far beyond the store's checkpoint also gets the retryable error.

const (
	// presumeFor is the time after a response of PD during which the store extrapolates PD's clock.
	presumeFor = 100 * time.Millisecond
	// presumeSlack covers the rounding of timestamps to milliseconds, and the jitter of a response.
	presumeSlack = 2 * time.Millisecond
	// aheadMax exceeds the time by which a presumed timestamp, or a commit timestamp that a store
	// chooses above it, can be ahead of PD.
	aheadMax = presumeFor + 2*presumeSlack
)

// verifier holds the requests whose timestamps are being verified.
type verifier struct {
	// rounds tracks the requests to PD for that purpose.
	rounds timestampRounds
	// respondedAt is the time at which rounds.ts arrived.
	respondedAt world.Time
	// unreachable is set from the timeout of a held request until PD's next response. Requests are
	// not held meanwhile.
	unreachable bool
	// held holds the waiting requests, oldest first. They count as pending; see admit.
	held []heldRequest
	// withheld holds the waiting responses, oldest first. Their requests count as pending too.
	withheld []withheldReply
	// reads holds the highest presumed timestamp at which each key was read; see pd_commit_wait.go.
	// Beyond Config.WaitingMax keys, further reads count for their whole regions.
	reads map[readKey]uint64
}

// heldRequest is a request that waits for a timestamp from PD.
type heldRequest struct {
	req request
	// ts is the timestamp to verify.
	ts uint64
	// round is the first request to PD that was sent after req had arrived.
	round uint64
}

// claimedTimestamp returns the highest timestamp in a request that PD must have allocated, or 0.
func claimedTimestamp(body *ordealpb.Request) uint64 {
	if call := body.GetTxn(); call != nil {
		return mvcc.ClaimedTimestamp(wire.Inner(call))
	}
	gc := body.GetAdmin().GetCollectGarbage()
	return max(gc.GetSafePoint(), gc.GetLocksUntil())
}

// holdUnlessVerified reports whether it has taken over an admitted request, whose timestamp has to
// be verified. It later rejects the request, or starts it again.
func (s *pdClient) holdUnlessVerified(req *request) bool {
	if !s.cfg.Txn || req.unverified {
		return false
	}
	v := &s.verifier
	ts := claimedTimestamp(req.body)
	if s.isAllocated(ts) {
		return false
	}
	if s.isPresumed(req, ts) {
		// Renew the timestamp early, so that a busy store holds no requests.
		if s.now.Sub(v.respondedAt) > presumeFor/2 {
			s.ensureVerification()
		}
		return false
	}

	v.held = append(v.held, heldRequest{req: *req, ts: ts, round: v.rounds.sent + 1})
	s.requestVerification()
	if v.unreachable {
		s.releaseHeld()
	}
	return true
}

// isAllocated reports whether PD is known to have reached ts.
func (s *pdClient) isAllocated(ts uint64) bool { return ts <= max(s.verifier.rounds.ts, s.rounds.ts) }

// isPresumed reports whether ts, which req claims, is presumed valid. Safe points never are, and
// neither are the timestamps of forced locks.
func (s *pdClient) isPresumed(req *request, ts uint64) bool {
	if !s.isAllocated(mvcc.ForcedLockTimestamp(req.body.GetTxn().GetPrewrite())) {
		return false
	}
	v := &s.verifier
	age := s.now.Sub(v.respondedAt)
	isRecent := v.rounds.done > 0 && age >= 0 && age <= presumeFor
	return isRecent && req.body.GetAdmin() == nil && v.isWithin(ts, age+presumeSlack)
}

// isWithin reports whether ts is at most d ahead of the last timestamp from PD.
func (v *verifier) isWithin(ts uint64, d time.Duration) bool {
	millis, lastMillis := ts>>logicalBits, v.rounds.ts>>logicalBits
	return millis <= lastMillis+uint64(d/time.Millisecond)
}

// requestVerification requests a timestamp now, or after the pending request has ended.
func (s *pdClient) requestVerification() {
	s.verifier.rounds.wanted = s.verifier.rounds.sent + 1
	s.requestRound(&s.verifier.rounds, s.onVerification)
}

// onVerification handles a new timestamp from PD.
func (s *pdClient) onVerification() {
	s.verifier.respondedAt = s.now
	s.verifier.unreachable = false
	s.widenReads(s.verifier.rounds.ts)
	s.releaseWithheld()
	s.releaseHeld()
}

// tickVerifier repeats a failed request to PD, and stops waiting after half an election timeout.
func (s *pdClient) tickVerifier() {
	v := &s.verifier
	s.requestRound(&v.rounds, s.onVerification)
	if len(v.held) > 0 && s.ticks-v.held[0].req.admittedTick >= uint64(s.cfg.ElectionTicks/2) {
		v.unreachable = true
		s.releaseHeld()
	}

	s.releaseWithheld()
	if len(v.withheld) > 0 {
		s.ensureVerification()
	}
	if s.now.Sub(v.respondedAt) > presumeFor { // an idle store keeps no reads
		s.widenReads(math.MaxUint64)
		v.reads = nil
	}
}

// releaseHeld starts or rejects the held requests that need not wait any longer.
func (s *pdClient) releaseHeld() {
	v := &s.verifier
	held := v.held
	v.held = nil
	for i := range held {
		h := &held[i]
		isAnswered := h.round <= v.rounds.done
		isWrite := h.req.body.GetTxn() != nil && !isRead(h.req.body)
		switch {
		case s.isAllocated(h.ts) || s.isPresumed(&h.req, h.ts):
			s.ops.restart(h.req)
		case isAnswered && isWrite && v.isWithin(h.ts, aheadMax):
			busy := region.BusyWithBackoff("the timestamp is slightly ahead of PD's", storeBackoff)
			s.ops.replyError(&h.req, nil, busy)
		case isAnswered:
			reason := fmt.Sprintf("timestamp %d has not been allocated by PD, whose latest is %d: "+
				"obtain timestamps from PD", h.ts, v.rounds.ts)
			s.ops.reply(&h.req, wire.RejectRequest(h.req.body, nil, reason))
		case !v.unreachable:
			v.held = append(v.held, *h)
		case isWrite || h.req.body.GetAdmin() != nil || !s.recovery.covers(h.ts):
			busy := region.BusyWithBackoff("cannot reach PD to verify the timestamp", storeBackoff)
			s.ops.replyError(&h.req, nil, busy)
		default:
			h.req.unverified = true
			s.ops.restart(h.req)
		}
	}
}

// observeUnverifiedRead is like peer.observeRead for a read at a leader whose timestamp could not
// be verified.
func (s *pdClient) observeUnverifiedRead(p *peer) (index uint64) {
	// PD is known to be slow, so prewrites fall back to two phases without a wait.
	since := p.reads.staleSince
	s.resyncMaxTimestamp(p)
	p.reads.staleSince = since
	return p.reads.lastChosen
}
