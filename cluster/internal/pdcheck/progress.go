package pdcheck

import (
	"slices"

	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

// progressBounds brackets the time at which an operator last made progress. The operator must not
// expire within its timeout of the lower bound, and must send no command after its timeout from the
// upper bound. PD decides the cases in between, such as a snapshot that waits for others.
type progressBounds struct {
	// certain is the last time at which the snapshot of a new peer got further than ever, or 0.
	certain world.Time
	// possible is the last time at which the membership changed or the leader reported any
	// progress, or 0.
	possible world.Time
	// bytes is the highest number of snapshot bytes that was reported for any new peer.
	bytes uint64
	// confVer is the conf_ver in the last heartbeat, or 0.
	confVer uint64
}

// observeProgress updates o.progress with a heartbeat of the operator's region.
func (o *operator) observeProgress(r *regionState) {
	b := &o.progress
	if len(r.progress) > 0 || r.confVer() > max(b.confVer, o.origin.confVer()) {
		b.possible = r.at
	}
	b.confVer = r.confVer()
	for _, report := range r.progress {
		isNew := slices.ContainsFunc(o.added, func(p *metapb.Peer) bool { return p.GetId() == report.GetPeerId() })
		if isNew && r.peer(report.GetPeerId()) != nil && report.GetSnapshotBytes() > b.bytes {
			b.bytes = report.GetSnapshotBytes()
			b.certain = r.at
		}
	}
}
