package store

import (
	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/raft"
)

// A peer is created by a bootstrap or a recovery, by a split of a local region (split_apply.go), or
// by the first message from a leader or a candidate. In the last case it is uninitialized until a
// snapshot arrives. It is destroyed when it has been removed from its region, or when its region
// has been merged into another (merge_commit.go and merge_stale.go). Two invariants hold
// throughout:
//
//   - A peer is destroyed only with proof that its region no longer needs it, and never after a
//     timeout. For a removal, the proof is the applied change, a notice from a member, a descriptor
//     from PD, or a message for a later peer on the same store.
//   - A destroyed peer never returns, since it has forgotten its votes and its log. PD allocates
//     peer IDs in increasing order, so it suffices that a tombstone keeps the highest destroyed ID
//     of each region.
//
// The tombstone lets a store reject a late message without querying PD. The store can host the
// region again, but only under a higher peer ID.
//
// A peer normally destroys itself when it applies its own removal. The remaining voters may not
// know yet that the removal is committed, or may forget it in a crash, because the commit index is
// not synced on its own. They must then still be a majority of the old configuration:
//
//   - The second of two voters keeps voting until its removal is durable (lingerAfterRemoval).
//   - With a larger even number of voters, the peer is first demoted to a learner, which still
//     responds to vote requests (region.NeedsDemotion).
//   - A joint change can replace so many voters that the rest are no majority. It therefore only
//     demotes them, and a later change removes them. A peer that has stored the later change has
//     also stored that the earlier one is committed (writeHardState in package raft).
//
// Peers can still disagree about the latest change; raft/commit_hint.go resolves that.

// createByMessage creates the uninitialized peer that a message is addressed to. It returns nil if
// the peer must not be created.
func (s *Store) createByMessage(m *ordealpb.RaftMessage, kind raft.Kind) *peer {
	id := m.GetRegionId()
	to := m.GetToPeer()
	if kind != raft.KindVote && kind != raft.KindHeartbeat {
		return nil
	}
	if to.GetId() <= s.tombstones[id] {
		// The peer, or a later one, was destroyed here. The message is stale.
		return nil
	}
	// A newer peer of the same region proves that the quarantined replica is obsolete.
	if q := s.quarantines.find(id); q != nil {
		if purged := s.quarantines.purge(q); !purged {
			return nil
		}
	}
	if s.ranges.findOverlapping(id, m.GetStartKey(), m.GetEndKey()) != nil {
		// The sender has probably applied a split that this store has not. Buffer its vote request,
		// or the new region would wait for another election timeout. If the sender has won without this
		// store, its first heartbeat lets the local peer catch up at once.
		if kind == raft.KindVote || m.GetLeaderCommit() == raft.InitialIndex {
			s.splits.bufferVote(m)
		}
		return nil
	}

	s.splits.takeVote(id) // m supersedes any buffered vote request
	p := s.openPeer(&metapb.Region{Id: id}, to)
	p.creationRegion = &metapb.Region{
		Id:          id,
		RegionEpoch: m.GetRegionEpoch(),
		StartKey:    m.GetStartKey(),
		EndKey:      m.GetEndKey(),
	}
	s.recordPeerState(p, statePeerByMessage)
	s.addPeer(p)
	event.Publish(&s.cfg.Events.PeerCreated, event.PeerCreated{Store: s.id(), Region: id, Peer: to.GetId()})
	return p
}

// openSoleVoter opens and elects the only peer of a region whose initial state was just committed.
func (s *Store) openSoleVoter(r *metapb.Region) *peer {
	meta := r.GetPeers()[0]
	p := s.openPeer(r, meta)
	s.addPeer(p)
	event.Publish(&s.cfg.Events.PeerCreated, event.PeerCreated{Store: s.id(), Region: r.GetId(), Peer: meta.GetId()})
	event.Publish(&s.cfg.Events.RegionChanged, event.RegionChanged{Store: s.id(), Region: r})
	p.group.Campaign()
	s.markReady(p)
	return p
}

// onMembershipResponse destroys a peer if PD's descriptor omits it and has a conf_ver at least as
// high as the peer's. An uninitialized peer uses the epoch of the message that created it.
func (s *Store) onMembershipResponse(p *peer, r *metapb.Region) {
	if r == nil {
		s.merges.searchTarget(p)
		return
	}
	if s.quarantines.find(p.region.GetId()) != nil {
		s.quarantines.release(p.region.GetId(), p.meta.GetId(), r.GetRegionEpoch(), r.GetPeers())
		return
	}
	known := p.lastKnownRegion().GetRegionEpoch()
	if r.GetRegionEpoch().GetConfVer() < known.GetConfVer() {
		return
	}
	if region.FindPeerByID(r, p.meta.GetId()) != nil {
		return
	}
	s.destroyWithData(p, r, "PD reports that the peer was removed")
}

// destroyWithData removes a peer and its data from this store and leaves a tombstone. r is a
// version of the region that no longer includes the peer.
func (s *Store) destroyWithData(p *peer, r *metapb.Region, reason string) {
	event.Publish(&s.cfg.Events.PeerRemoved, event.PeerRemoved{
		Store:   s.id(),
		Region:  p.region.GetId(),
		ConfVer: r.GetRegionEpoch().GetConfVer(),
	})
	s.ops.failAll(p, reason)
	if p.initialized() {
		s.batch.DeleteRange(dataRange(p.region))
	}
	s.destroyPeer(p, r.GetRegionEpoch(), nil)
	s.commit() // the overlay does not track the deletion
	s.evalFailpoint(crashAfterDestroy, p.region.GetId())
}

// destroyPeer removes p and its log, but not its data, in the current batch, and writes a
// tombstone. record is the region's merge record, or nil if the region was not merged.
// The record is kept to inform remote peers that missed the merge.
func (s *Store) destroyPeer(p *peer, epoch *metapb.RegionEpoch, record *ordealpb.MergedRegion) {
	s.dropPeer(p)
	s.snapshots.dropIncoming(p.region.GetId())
	s.tombstones[p.region.GetId()] = max(s.tombstones[p.region.GetId()], p.meta.GetId())
	if record != nil {
		s.merges.recordMerge(record)
	}
	s.writeTombstone(p.region.GetId(), epoch, p.meta)
}

// writeTombstone replaces a peer's persisted state, except its data, with a tombstone. The
// tombstone keeps delayed messages from recreating the peer after a restart.
func (s *Store) writeTombstone(id uint64, epoch *metapb.RegionEpoch, peer *metapb.Peer) {
	event.Publish(&s.cfg.Events.TombstoneWritten, event.TombstoneWritten{Store: s.id(), Region: id, Peer: peer.GetId()})
	s.batch.DeleteRange(engine.RegionRaftRange(id))
	tomb := &ordealpb.RegionLocalState{
		State:  ordealpb.PeerState_TOMBSTONE,
		Region: &metapb.Region{Id: id, RegionEpoch: epoch},
		Peer:   peer,
	}
	if record := s.merges.localRecord(id); record != nil {
		tomb.Merged = &ordealpb.Merged{Regions: []*ordealpb.MergedRegion{record}}
	}
	s.putRegionState(tomb)
	s.turn.whenDurable(func() {
		if s.peers[id] == nil {
			event.Publish(&s.cfg.Events.PeerDestroyed, event.PeerDestroyed{
				Store:  s.id(),
				Region: id,
				Peer:   peer.GetId(),
			})
		}
	})
}
