package store

import (
	"ordeal/internal/proto/ordealpb"
	"ordeal/raft"
)

// progressOf returns the state of the snapshot from the leader p to a peer of its region that needs
// one. acked is the number of bytes that the peer has acknowledged of the current stream. open
// reports whether that stream exists, and queued whether the snapshot waits because this store or
// the peer's store is at its limit of concurrent snapshots.
func (s *snapshots) progressOf(p *peer, to uint64) (acked uint64, open, queued bool) {
	o := s.findOutgoing(p, to)
	if o != nil && o.window.acked > 0 {
		return o.ackedBytes, true, false
	}
	// A snapshot that has to wait is requested again after each heartbeat.
	deferredAt := p.snapshots.deferredAt
	return 0, o != nil, deferredAt > 0 && s.ticks-deferredAt < uint64(s.cfg.ElectionTicks)
}

// describeProgress returns the leader p's report to PD about a follower that is catching up.
// isPending is true if the follower needs a snapshot or is far behind; see isPendingPeer.
func (s *snapshots) describeProgress(p *peer, f raft.PeerProgress, isPending bool) *ordealpb.PeerProgress {
	report := &ordealpb.PeerProgress{PeerId: f.Peer}
	acked, open, queued := s.progressOf(p, f.Peer)
	switch {
	case isPending && queued:
		report.Phase = ordealpb.PeerProgress_QUEUED
	case open:
		report.Phase = ordealpb.PeerProgress_SNAPSHOT
		report.SnapshotBytes = acked
	case !isPending && f.Match > 0:
		report.Phase = ordealpb.PeerProgress_LOG
		report.EntriesBehind = p.group.LastIndex() - min(f.Match, p.group.LastIndex())
	}
	return report
}
