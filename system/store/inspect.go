package store

import (
	"slices"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/raft"
	"ordeal/world"
)

// Peers returns the store's peers, sorted by region ID. Outside a simulation, it may be called only
// while the node is stopped.
func (s *Store) Peers() []event.Peer { return s.AppendPeers(nil) }

// ActivePeers returns the number of peers that the next tick visits. It includes those that have
// hibernated since the last one.
func (s *Store) ActivePeers() int { return len(s.activePeers) }

// AppendPeers appends the store's peers to a slice and returns it; see Peers.
func (s *Store) AppendPeers(all []event.Peer) []event.Peer {
	all = slices.Grow(all, len(s.sortedPeers))
	for _, p := range s.sortedPeers {
		all = append(all, s.peerInfo(p))
	}
	return all
}

// HashRegion returns the hash and the number of key-value pairs in r's range, for comparing
// replicas at the same applied index. It returns an error if the data cannot be read.
func (s *Store) HashRegion(r *metapb.Region) (hash uint64, pairs int, err error) {
	lo, hi := dataRange(r)
	v := s.eng.View()
	defer v.Close()
	return v.Hash(lo, hi)
}

// CountPeersAndPairs returns the number of peers and key-value pairs in the store. If it hits a
// corrupt block, it returns the count so far and the error.
func (s *Store) CountPeersAndPairs() (peers, pairs int, err error) {
	peers = len(s.peers)
	defer func() { err = corruptionFromPanic(recover()) }()
	lo, hi := engine.DataRange(nil, nil)
	s.eng.Scan(lo, hi, func(_, _ []byte) bool {
		pairs++
		return true
	})
	return peers, pairs, nil
}

// Peer returns the local peer of a region, if any. Outside a simulation, it may be called only
// while the node is stopped.
func (s *Store) Peer(id uint64) (v event.Peer, ok bool) {
	p := s.peers[id]
	if p == nil {
		return v, false
	}
	return s.peerInfo(p), true
}

// peerInfo returns an observer's view of p.
func (s *Store) peerInfo(p *peer) event.Peer {
	v := event.Peer{
		Store:            s.id(),
		Region:           p.region,
		Peer:             p.meta.GetId(),
		Leader:           p.group.IsLeader(),
		Term:             p.group.Term(),
		Applied:          p.applied.Index,
		Last:             p.group.LastIndex(),
		Commit:           p.group.CommitIndex(),
		LastTerm:         p.group.LastTerm(),
		Truncated:        p.group.Truncated().Index,
		Initialized:      p.initialized(),
		Merging:          p.isMerging(),
		MergeTarget:      p.merge.prepared.GetTarget().GetId(),
		Hibernating:      p.hibernation.isHibernating(),
		Paced:            p.pacing.queued,
		LeaderStore:      world.NodeID(p.leader().GetStoreId()),
		TicksSinceQuorum: s.quorumSilence(p),
	}
	isPostponed := v.Hibernating && p.hibernation.hasNewLimits
	v.SizeCheckPending = v.Leader && !isPostponed && p.size.hasPendingWork(&s.cfg)
	if v.Leader && !v.Hibernating {
		isSnapshotting := func(f raft.PeerProgress) bool { return f.Snapshotting }
		v.AwaitsFollower = p.snapshots.source != nil || s.logs.awaitsGrace(p) ||
			slices.ContainsFunc(p.group.Followers(), isSnapshotting)
	}
	numOps := func(pr proposal) int { return len(pr.ops) }
	v.PendingWrites = len(p.ops) + xslices.Sum(p.unindexed, numOps) + xslices.Sum(p.pending, numOps)
	v.Merged = xslices.Map(p.merge.history.GetRegions(), (*ordealpb.MergedRegion).GetId)
	return v
}

// ChangePending reports whether the region's local peer has an unapplied membership change in its
// log. The change may still take effect, even if no client is waiting for it.
func (s *Store) ChangePending(id uint64) bool {
	p := s.peers[id]
	if p == nil {
		return false
	}
	entries, ok := p.group.Entries(p.applied.Index, p.group.LastIndex())
	return !ok || slices.ContainsFunc(entries, raft.IsConfChange)
}

// CanVote reports whether the given peer exists on this store and is not withholding votes for a
// lease. It returns false before the store's first turn.
func (s *Store) CanVote(id, peer uint64) bool {
	p := s.peers[id]
	return s.started && !s.IsRejoining() && p != nil && p.meta.GetId() == peer && !p.group.WithholdsVotes()
}

// HasLongLogs reports whether any peer has a larger Raft log than an idle region keeps.
func (s *Store) HasLongLogs() bool {
	return slices.ContainsFunc(s.sortedPeers, func(p *peer) bool { return p.group.LogBytes() >= s.cfg.LogIdleBytes })
}

// UsesLeases reports whether the store's leaders serve reads under their leases.
func (s *Store) UsesLeases() bool { return s.cfg.LeaseReads && !s.cfg.QuorumReads }
