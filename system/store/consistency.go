package store

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/raft"
)

// The consistency check works as follows. The leader appends a ComputeHash command. Each replica
// that applies the command opens a view of its data as of that entry. It hashes the view
// incrementally, together with its region descriptor, and reports the hash to the leader. The
// leader's own data may be corrupt, so the leader waits until a majority of the voters report the
// same hash, and appends that hash in a VerifyHash command. A replica with a different hash for
// that index quarantines itself, even if it is the leader. If no hash has a majority, the correct
// replica cannot be determined, and the hashes are only published as events.

// hashes runs consistency checks between replicas.
type hashes struct {
	*shared
	// hashing holds the hashes in progress, oldest first.
	hashing []*hashTask `restart:"volatile"`
}

// hashTask is a hash that is being computed.
type hashTask struct {
	// p is the peer whose data is hashed. A peer has at most one task.
	p *peer
	// at is the position of the ComputeHash entry.
	at raft.ID
	// region is the descriptor as of that entry. The peer's own may change during the computation.
	region *metapb.Region
	// view is the data as of that entry. It stays open until hashes.stop.
	view *engine.View
	// hasher covers the pairs before cursor.
	hasher *engine.Hasher
	// cursor is the user key at which to resume.
	cursor []byte
	// want is the majority's hash, if already known.
	want *ordealpb.VerifyHashCommand
}

// hashResult is the last hash that a peer computed.
type hashResult struct {
	// at is the position of the ComputeHash entry, or zero if the peer has computed no hash since
	// it was opened.
	at raft.ID
	// hash is the XOR of the hashes of the data and of the descriptor.
	hash uint64
}

// hashReport is a peer's hash as of a log index.
type hashReport struct {
	// peer is the ID of the reporting peer.
	peer uint64
	// index is the index of the ComputeHash entry, which identifies the check.
	index uint64
	// hash covers the data and the descriptor, like hashResult.hash.
	hash uint64
}

// proposeCheck starts a consistency check. p must be the leader.
func (s *hashes) proposeCheck(p *peer, req *request) *errorpb.Error {
	cmd := adminCommand(nil, &ordealpb.ComputeHashCommand{})
	return s.ops.propose(p, wire.Marshal(cmd), proposal{admin: req})
}

// applyComputeHash starts to compute the hash as of the entry that is being applied.
func (s *hashes) applyComputeHash(p *peer, pr *proposal) {
	s.applier.replyToProposal(p, pr, &ordealpb.AdminResponse{Regions: []*metapb.Region{p.region}})
	// The following VerifyHash entry must not trigger another check.
	p.lastCheckIndex = p.applied.Index + 1
	p.size.expire()
	s.stop(p)
	if len(s.hashing) >= s.cfg.HashesMax {
		return
	}
	// The view must include the earlier entries of this turn.
	s.store().putApplyState(p)
	s.store().commit()
	s.hashing = append(s.hashing, &hashTask{
		p:      p,
		at:     p.applied,
		region: p.region,
		view:   s.eng.View(),
		hasher: engine.NewHasher(),
		cursor: p.region.GetStartKey(),
	})
}

// stop cancels p's hash computation, if any.
func (s *hashes) stop(p *peer) {
	s.hashing = slices.DeleteFunc(s.hashing, func(t *hashTask) bool {
		if t.p == p {
			t.view.Close()
		}
		return t.p == p
	})
}

// tick advances the hashes in progress, oldest first. All hashes share a budget of
// Config.HashBytesPerTick, which one pair may exceed.
func (s *hashes) tick() {
	left := s.cfg.HashBytesPerTick
	for left > 0 && len(s.hashing) > 0 {
		t := s.hashing[0]
		if t.p.destroyed {
			s.stop(t.p)
			continue
		}

		more := false
		lo, hi := engine.DataRange(t.cursor, t.region.GetEndKey())
		err := t.view.Scan(lo, hi, func(k, v []byte) bool {
			if left <= 0 {
				t.cursor = append([]byte(nil), engine.UserKey(k)...)
				more = true
				return false
			}
			left -= len(k) + len(v)
			t.hasher.Add(k, v)
			s.meter.onHashed(len(k) + len(v))
			return true
		})
		if err == nil && more {
			return
		}
		s.stop(t.p)
		if err != nil {
			s.quarantines.handleReadError(t.p, err)
			continue
		}
		s.finish(t)
	}
}

// finish reports a hash to the leader. If the majority's hash is already known, it compares the two
// instead. A report is not retransmitted, and is dropped if the peer knows no leader.
func (s *hashes) finish(t *hashTask) {
	p := t.p
	event.Publish(&s.cfg.Events.StateHash, event.StateHash{
		Store:  s.id(),
		Region: t.region.GetId(),
		Index:  t.at.Index,
		Hash:   t.hasher.Sum(),
		Pairs:  t.hasher.Pairs(),
	})
	p.lastHash = hashResult{at: t.at, hash: t.hasher.Sum() ^ hashDescriptor(t.region)}
	if t.want != nil {
		s.applyVerifyHash(p, t.want)
		return
	}

	report := hashReport{peer: p.meta.GetId(), index: t.at.Index, hash: p.lastHash.hash}
	if p.group.IsLeader() {
		s.countReport(p, report)
		return
	}
	if to := p.leader(); to != nil {
		s.transport.sendExtra(p, to, &ordealpb.ExtraMessage{Body: &ordealpb.ExtraMessage_HashReport{
			HashReport: &ordealpb.HashReport{Index: report.index, Hash: report.hash},
		}})
	}
}

// hashDescriptor hashes the region descriptor, on which replicas must also agree.
func hashDescriptor(r *metapb.Region) uint64 {
	var b strings.Builder
	epoch := r.GetRegionEpoch()
	fmt.Fprintf(&b, "%d %q %q %d %d", r.GetId(), r.GetStartKey(), r.GetEndKey(), epoch.GetConfVer(), epoch.GetVersion())
	for _, m := range r.GetPeers() {
		fmt.Fprintf(&b, " %d:%d:%d", m.GetId(), m.GetStoreId(), m.GetRole())
	}
	return xxhash.Sum64String(b.String())
}

// onReport handles a hash reported by another peer.
func (s *hashes) onReport(m *ordealpb.RaftMessage, r *ordealpb.HashReport) {
	p := s.peers[m.GetRegionId()]
	if p == nil || !p.group.IsLeader() || !p.isMember() {
		return
	}
	s.countReport(p, hashReport{peer: m.GetFromPeer().GetId(), index: r.GetIndex(), hash: r.GetHash()})
}

// countReport proposes a VerifyHash once a majority of the voters have reported the same hash. It
// counts one report per voter, for the latest check only.
func (s *hashes) countReport(p *peer, r hashReport) {
	isVoter := func(id uint64) bool {
		m := region.FindPeerByID(p.region, id)
		return m != nil && region.IsVoter(m)
	}
	if !isVoter(r.peer) {
		return
	}
	// Drop the reports of earlier checks and of former voters.
	p.hashReports = slices.DeleteFunc(p.hashReports, func(o hashReport) bool {
		return o.index < r.index || !isVoter(o.peer)
	})
	// Ignore a report that is itself out of date, or a duplicate.
	if slices.ContainsFunc(p.hashReports, func(o hashReport) bool { return o.index > r.index || o.peer == r.peer }) {
		return
	}
	p.hashReports = append(p.hashReports, r)
	matching := xslices.Count(p.hashReports, func(o hashReport) bool { return o.hash == r.hash })
	majority := region.CountVoters(p.region)/2 + 1
	// Only the report that completes the majority proposes, so that a check has one VerifyHash.
	if matching != majority {
		return
	}
	event.Publish(&s.cfg.Events.HashAgreed, event.HashAgreed{Store: s.id(), Region: p.region, Index: r.index})
	cmd := adminCommand(nil, &ordealpb.VerifyHashCommand{Index: r.index, Hash: r.hash})
	// If the proposal is rejected, the next check retries.
	_ = s.ops.propose(p, wire.Marshal(cmd), proposal{})
}

// applyVerifyHash compares the majority's hash with p's hash for the same index. A peer that has no
// such hash, because it restarted or applied a later snapshot, skips the comparison.
func (s *hashes) applyVerifyHash(p *peer, c *ordealpb.VerifyHashCommand) {
	for _, t := range s.hashing {
		if t.p == p && t.at.Index == c.GetIndex() {
			// The local hash is still being computed. finish compares it.
			t.want = c
			return
		}
	}
	if p.lastHash.at.Index != c.GetIndex() || p.lastHash.hash == c.GetHash() {
		return
	}
	event.Publish(&s.cfg.Events.Inconsistent, event.Inconsistent{
		Store:    s.id(),
		Region:   p.region.GetId(),
		Index:    p.lastHash.at.Index,
		Hash:     p.lastHash.hash,
		Majority: c.GetHash(),
	})
	s.quarantines.add(p, p.region, fmt.Sprintf("hash mismatch at index %d: local %016x, majority %016x",
		c.GetIndex(), p.lastHash.hash, c.GetHash()))
}
