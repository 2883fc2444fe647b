package store

import (
	"hash/crc32"
	"maps"
	"slices"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
)

// A store chooses commit timestamps above those of reads, which it may only have presumed valid;
// see pd_verify.go. If a reader has invented its timestamp, the commit is ahead of PD, and
// transactions that start after its acknowledgment would miss it. The store therefore withholds a
// response that reveals a commit timestamp until PD has reached that timestamp. It asks PD while
// the entry is being replicated.
//
// A commit that directly follows its transaction's own timestamps need not wait. To make that the
// usual case, a presumed read of single keys raises only the commits of those keys. It counts for
// its whole region once it is verified.
//
// Confirming every commit with PD would cost a request for each log entry, and would protect only a
// writer that invents its own timestamps.

// readKey identifies a key that has been read. A collision only raises a commit timestamp.
type readKey struct{ region, hash uint64 }

func newReadKey(p *peer, key []byte) readKey {
	return readKey{region: p.region.GetId(), hash: uint64(crc32.ChecksumIEEE(key))}
}

// withheldReply is a response that waits for PD to reach ts.
type withheldReply struct {
	heldRequest
	resp *ordealpb.Response
}

// observeRequest is like peer.observeRead for the read that a transactional request implies, if
// any.
func (s *pdClient) observeRequest(p *peer, req *request) (index uint64) {
	call := wire.Inner(req.body.GetTxn())
	ts := mvcc.ReadTimestamp(call)
	// A follower forwards only its region's maximum. A check of a status concerns all keys of its
	// transaction.
	if s.isAllocated(ts) || req.replicaRead || req.body.GetTxn().GetCheckTxnStatus() != nil {
		return p.observeRead(ts)
	}
	v := &s.verifier
	keys := mvcc.Keys(call)
	if len(keys) == 0 || len(v.reads)+len(keys) > s.cfg.WaitingMax {
		return p.observeRead(ts)
	}

	if v.reads == nil {
		v.reads = map[readKey]uint64{}
	}
	for _, key := range keys {
		k := newReadKey(p, key)
		v.reads[k] = max(v.reads[k], ts)
	}
	req.recordedByKey = true
	return p.reads.lastChosen
}

// widenReads makes the presumed reads up to the timestamp limit count for their whole regions.
func (s *pdClient) widenReads(limit uint64) {
	maps.DeleteFunc(s.verifier.reads, func(k readKey, ts uint64) bool {
		if p := s.peers[k.region]; p != nil && ts <= limit {
			p.observeRead(ts)
		}
		return ts <= limit
	})
}

// prepareCommit returns a timestamp at or above every read of a prewrite's keys, or 0 if p does not
// know one. It starts to verify that timestamp if the response will have to wait for it.
func (s *pdClient) prepareCommit(p *peer, req *kvrpcpb.PrewriteRequest) uint64 {
	ts := s.maxTimestamp(p)
	if ts == 0 {
		return 0
	}
	for _, m := range req.GetMutations() {
		ts = max(ts, s.verifier.reads[newReadKey(p, m.GetKey())])
	}
	if s.mustAwait(req, ts+1) {
		s.requestVerification()
	}
	return ts
}

// mustAwait reports whether other clients may have pushed a commit timestamp beyond the next one
// that PD allocates. req is the transaction's prewrite, or nil.
func (s *pdClient) mustAwait(req *kvrpcpb.PrewriteRequest, commit uint64) bool {
	return commit > mvcc.RequestedCommit(req) && !s.isAllocated(commit-1)
}

// replyWhenReached sends the response to a transactional command, as soon as PD has reached the
// commit timestamp that it reveals.
func (s *pdClient) replyWhenReached(p *peer, req *request, resp *ordealpb.Response) {
	commit := mvcc.ChosenCommit(wire.Inner(resp.GetTxn()))
	if !s.mustAwait(req.body.GetTxn().GetPrewrite(), commit) {
		s.ops.reply(req, resp)
		return
	}
	v := &s.verifier
	held := heldRequest{req: *req, ts: commit - 1, round: v.rounds.sent + 1}
	v.withheld = append(v.withheld, withheldReply{heldRequest: held, resp: resp})
	s.health.onHeld(p)
	s.ensureVerification()
}

// ensureVerification requests a timestamp, unless a request is pending.
func (s *pdClient) ensureVerification() {
	if !s.verifier.rounds.pending {
		s.requestVerification()
	}
}

// releaseWithheld sends the responses whose timestamps PD has reached, and fails the overdue ones.
func (s *pdClient) releaseWithheld() {
	v := &s.verifier
	v.withheld = slices.DeleteFunc(v.withheld, func(w withheldReply) bool {
		switch {
		case s.isAllocated(w.ts):
			s.ops.reply(&w.req, w.resp)
		case s.ticks-w.req.admittedTick >= uint64(writeElections*s.cfg.ElectionTicks):
			s.ops.replyError(&w.req, nil, region.UndeterminedResult("PD has not confirmed the commit timestamp"))
		default:
			return false
		}
		return true
	})
	// Once PD has answered that it is still behind, only ticks ask again.
	if n := len(v.withheld); n > 0 && v.withheld[n-1].round > v.rounds.done {
		s.ensureVerification()
	}
}
