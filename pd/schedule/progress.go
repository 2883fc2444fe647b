package schedule

import (
	"fmt"

	"github.com/dustin/go-humanize"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/pd/core"
	"ordeal/world"
)

// The time that a move needs depends on the region's size, the link and the other moves, so no
// timeout suits all of them. An operator therefore expires only after Operator.Timeout without
// progress. It makes progress when one of its membership changes takes effect, when its new peer
// gets further than before (see core.Progress), and while that peer waits for other snapshots that
// get further. Each of these can happen only a limited number of times, so every operator ends.

// LastProgress returns the time at which the operator last made progress, or else its start.
func (o *Operator) LastProgress() world.Time { return max(o.Start, o.progressed) }

// isTimedOut reports whether o has made no progress for as long as its timeout.
func (o *Operator) isTimedOut(now world.Time) bool {
	return now.Sub(o.LastProgress()) >= o.Timeout
}

// noteConfChanges records progress if r shows a membership change for the first time. The operator
// must not be stale, so that the change is its own.
func (o *Operator) noteConfChanges(r *core.RegionInfo, now world.Time) {
	if confVer := r.Region.GetRegionEpoch().GetConfVer(); confVer > max(o.confVer, o.Epoch.GetConfVer()) {
		o.confVer = confVer
		o.progressed = now
	}
}

// notePeerProgress records the progress of the peers that the operator adds to r.
func (o *Operator) notePeerProgress(s *core.Snapshot, r *core.RegionInfo) {
	for _, step := range o.Steps {
		peer, adds := addedPeer(step)
		if p := r.ProgressOf(peer.PeerID); adds && p != nil {
			o.progressed = max(o.progressed, p.Advanced, queueProgress(s, r, peer, p))
		}
	}
}

// addedPeer returns the peer that a step adds or promotes. adds is false for other steps.
func addedPeer(step Step) (p PeerRef, adds bool) {
	switch s := step.(type) {
	case AddPeer:
		return PeerRef(s), true
	case AddLearner:
		return PeerRef(s), true
	}
	return PeerRef{}, false
}

// queueProgress returns the last time at which a snapshot advanced for which a peer of r may be
// waiting, or 0. A queued snapshot waits for the others of its sender or its receiver. A peer that
// is not queued may still be held up by the snapshots to its store: they can fill the link, or
// cover the peer's keys after a split.
func queueProgress(s *core.Snapshot, r *core.RegionInfo, peer PeerRef, p *core.Progress) world.Time {
	sender := s.Store(r.LeaderStore())
	receiver := s.Store(peer.Store)
	if sender == nil || receiver == nil || r.IsDown(peer.PeerID) || p.IsRestarting() {
		return 0
	}
	advanced := receiver.Snapshots.Received
	if p.GetPhase() == ordealpb.PeerProgress_QUEUED {
		advanced = max(advanced, sender.Snapshots.Sent)
	}
	return min(advanced, r.Reported) // the peer is not known to have waited after its last report
}

// ProgressText describes the current step and its progress, such as "step 1 of 2, add s4:1007: sent
// 12 MiB of about 64 MiB". r is the operator's region, or nil if it is unknown.
func (o *Operator) ProgressText(r *core.RegionInfo) string {
	step := o.Steps[o.next]
	text := fmt.Sprintf("step %d of %d, %s", o.next+1, len(o.Steps), step)
	peer, adds := addedPeer(step)
	if !adds || r == nil || !AddPeer(peer).exists(r) {
		return text
	}
	p := r.ProgressOf(peer.PeerID)
	switch {
	case r.IsDown(peer.PeerID):
		return text + ": the new replica does not respond"
	case p == nil:
		return text
	}
	text += ": " + describePhase(p, r.ApproximateSize)
	if p.Restarts > 0 {
		text += fmt.Sprintf(" (attempt %d)", p.Restarts+1)
	}
	return text
}

// describePhase describes the latest report about a peer of a region with the given size in bytes,
// which is 0 if it is unknown.
func describePhase(p *core.Progress, size uint64) string {
	switch p.GetPhase() {
	case ordealpb.PeerProgress_QUEUED:
		return "waiting for a snapshot slot"
	case ordealpb.PeerProgress_LOG:
		return fmt.Sprintf("%d entries behind", p.GetEntriesBehind())
	case ordealpb.PeerProgress_SNAPSHOT:
		sent := p.GetSnapshotBytes()
		if size == 0 {
			return "sent " + humanize.IBytes(sent)
		}
		return fmt.Sprintf("sent %s of about %s", humanize.IBytes(sent), humanize.IBytes(max(size, sent)))
	default:
		return "waiting for a snapshot to start"
	}
}
