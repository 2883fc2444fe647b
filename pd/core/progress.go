package core

import (
	"math"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// forgivenRestarts is the number of times that a peer's snapshot may start over, for example under
// a new leader, and still count as progress from its first byte. After that, a snapshot must get
// further than the previous one, so a peer that restarts forever makes no progress.
const forgivenRestarts = 2

// Progress describes how a pending peer or a learner catches up. It combines the latest report of
// the region's leader with the earlier ones. Stores of cluster version 1 send no reports.
type Progress struct {
	// PeerProgress is the latest report.
	*ordealpb.PeerProgress
	// Advanced is the arrival of the last heartbeat in which the peer got further than before, or 0
	// if there was none.
	Advanced world.Time
	// Restarts counts the snapshots that have started over.
	Restarts int

	// lastBytes is the last nonzero number of snapshot bytes that was reported.
	lastBytes uint64
	// mostBytes is the number of bytes that a snapshot must exceed to count as progress.
	mostBytes uint64
	// fewestBehind is the lag, in log entries, that the peer must undercut to make progress.
	fewestBehind uint64
}

// IsRestarting reports whether the peer's snapshot has started over so often that a new attempt
// does not count as progress by itself.
func (p *Progress) IsRestarting() bool { return p.Restarts > forgivenRestarts }

// SetProgress records the reports that accompany r's heartbeat. It ignores those about peers that r
// lacks, and all but the first about each peer. It must be called before r is passed to a Cluster.
func (r *RegionInfo) SetProgress(reports []*ordealpb.PeerProgress) {
	for _, report := range reports {
		id := report.GetPeerId()
		if region.FindPeerByID(r.Region, id) != nil && r.ProgressOf(id) == nil {
			r.Progress = append(r.Progress, &Progress{PeerProgress: report, fewestBehind: math.MaxUint64})
		}
	}
}

// ProgressOf returns the progress of a peer, or nil if the leader has reported none.
func (r *RegionInfo) ProgressOf(peerID uint64) *Progress {
	return xslices.Find(r.Progress, func(p *Progress) bool { return p.GetPeerId() == peerID })
}

// trackProgress compares the reports in the heartbeat r with those in old, which may be nil. It
// also records when a snapshot has advanced, for both of its stores.
func (c *Cluster) trackProgress(old, r *RegionInfo) {
	for _, p := range r.Progress {
		// Keep the peer's best marks, and replace only its report.
		if old != nil && old.ProgressOf(p.GetPeerId()) != nil {
			report := p.PeerProgress
			*p = *old.ProgressOf(p.GetPeerId())
			p.PeerProgress = report
		}
		if !p.advance() {
			continue
		}
		p.Advanced = r.Reported
		if p.GetPhase() != ordealpb.PeerProgress_SNAPSHOT {
			continue
		}
		if sender, known := c.stores.Get(r.LeaderStore()); known {
			sender.snapshots.Sent = r.Reported
		}
		peer := region.FindPeerByID(r.Region, p.GetPeerId())
		if receiver, known := c.stores.Get(peer.GetStoreId()); known {
			receiver.snapshots.Received = r.Reported
		}
	}
}

// advance takes the latest report into account, and reports whether it shows progress. A peer must
// beat its best mark, and not merely its last report, so that it cannot make progress forever.
func (p *Progress) advance() bool {
	if p.GetPhase() == ordealpb.PeerProgress_LOG {
		isCloser := p.GetEntriesBehind() < p.fewestBehind
		p.fewestBehind = min(p.fewestBehind, p.GetEntriesBehind())
		return isCloser
	}
	bytes := p.GetSnapshotBytes()
	if bytes == 0 {
		return false
	}
	if bytes < p.lastBytes {
		p.Restarts++
		if !p.IsRestarting() {
			p.mostBytes = 0
			p.fewestBehind = math.MaxUint64
		}
	}
	p.lastBytes = bytes
	isFurther := bytes > p.mostBytes
	p.mostBytes = max(p.mostBytes, bytes)
	return isFurther
}

// SnapshotActivity holds the last times at which a store's snapshots made progress. A time is 0 if
// none has since this PD leader was elected.
type SnapshotActivity struct {
	// Sent is the time for the snapshots that the store sends.
	Sent world.Time
	// Received is the time for the snapshots that the store receives.
	Received world.Time
}
