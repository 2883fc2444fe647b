package pdcheck

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/world"
)

// forgivenRestarts is the number of times that a snapshot may start over with a clean record.
const forgivenRestarts = 2

// catchUp is the record of the consecutive reports about a peer that catches up.
type catchUp struct {
	// bests lists the reports that have surpassed all earlier ones, since the last forgiven
	// restart.
	bests []*ordealpb.PeerProgress
	// advanced is the time of the last such report, or 0.
	advanced world.Time
	// sent is the last nonzero number of snapshot bytes.
	sent uint64
	// restarts counts the times that this number has dropped.
	restarts int
	// isQueued is true if the peer's snapshot waits for a slot.
	isQueued bool
}

// add records a report, and reports whether it surpasses all earlier ones of its phase.
func (c *catchUp) add(report *ordealpb.PeerProgress) bool {
	isLog := func(p *ordealpb.PeerProgress) bool { return p.GetPhase() == ordealpb.PeerProgress_LOG }
	c.isQueued = report.GetPhase() == ordealpb.PeerProgress_QUEUED
	if sent := report.GetSnapshotBytes(); !isLog(report) {
		if sent == 0 {
			return false
		}
		if sent < c.sent {
			if c.restarts++; c.restarts <= forgivenRestarts {
				c.bests = nil
			}
		}
		c.sent = sent
	}
	isAsGood := func(earlier *ordealpb.PeerProgress) bool {
		if isLog(report) {
			return isLog(earlier) && earlier.GetEntriesBehind() <= report.GetEntriesBehind()
		}
		return !isLog(earlier) && earlier.GetSnapshotBytes() >= report.GetSnapshotBytes()
	}
	if slices.ContainsFunc(c.bests, isAsGood) {
		return false
	}
	c.bests = append(c.bests, report)
	return true
}

// recordProgress records the reports that accompany the heartbeat r, before r is accepted.
func (l *leader) recordProgress(r *regionState, reports []*ordealpb.PeerProgress) {
	if len(reports) == 0 {
		return
	}
	r.catchUps = map[uint64]catchUp{}
	old := cmp.Or(l.regions[r.GetId()], r)
	for _, report := range reports {
		p := r.peer(report.GetPeerId())
		if _, isRepeated := r.catchUps[p.GetId()]; p == nil || isRepeated {
			continue
		}
		c := old.catchUps[p.GetId()]
		if c.add(report) {
			c.advanced = r.at
			isSnapshot := report.GetPhase() == ordealpb.PeerProgress_SNAPSHOT
			if sender := l.store(r.leaderStore()); isSnapshot && sender.isRegistered {
				sender.sentAt = r.at
			}
			if receiver := l.store(p.GetStoreId()); isSnapshot && receiver.isRegistered {
				receiver.receivedAt = r.at
			}
		}
		r.catchUps[p.GetId()] = c
	}
}

// observeCatchUp updates o.progressed with the progress of the peers that o adds to r. A peer that
// responds and does not keep restarting also makes progress while it waits for other snapshots that
// advance: those to its store and, if it is queued, those of its leader's store.
func (l *leader) observeCatchUp(o *operator, r *regionState) {
	for _, p := range slices.Concat(o.added, []*metapb.Peer{o.promoted}) {
		c, isReported := r.catchUps[p.GetId()]
		o.progressed = max(o.progressed, c.advanced)
		sender := l.store(r.leaderStore())
		if isReported && !r.isDown(p) && c.restarts <= forgivenRestarts && sender.isRegistered {
			others := l.store(p.GetStoreId()).receivedAt
			if c.isQueued {
				others = max(others, sender.sentAt)
			}
			o.progressed = max(o.progressed, min(others, r.at))
		}
	}
}

// overdueReason checks the time of o's last progress, and that o has not outlasted its timeout.
func (l *leader) overdueReason(o *operator) string {
	if stalled := l.now.Sub(o.progressed); stalled >= o.Timeout {
		return fmt.Sprintf("it has timed out, after %v without progress", stalled)
	}
	return difference("the time of its last progress", o.LastProgress(), o.progressed)
}
