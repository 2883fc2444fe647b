package store

import (
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/raft"
)

// A frozen region serves no client, so its merge must not wait for a tick. Only a lost message is left to
// the periodic attempt. Every other obstacle ends with an event, after which the merge continues:
//
//   - The source's leader tries again whenever it or the local peer of the target has changed.
//   - A new leader of the target keeps a request that it cannot serve yet, because it has not heard
//     from all of its followers.

// mergeView is what the leader of a frozen region knew of both regions at its last attempt.
type mergeView struct {
	term           uint64
	isTransferring bool
	// target is the descriptor of the target's local peer, or nil.
	target               *metapb.Region
	targetTerm           uint64
	targetLeader         uint64
	isTargetTransferring bool
}

// commitRequest holds the arguments of proposeCommit.
type commitRequest struct {
	target  *metapb.Region
	source  uint64
	command *ordealpb.CommitMergeCommand
}

// viewOf returns the current view of the frozen leader p.
func (s *merges) viewOf(p *peer) mergeView {
	v := mergeView{term: p.group.Term(), isTransferring: p.group.Transferring()}
	if t := s.targetPeer(p.merge.prepared.GetTarget().GetId()); t != nil {
		v.target, v.targetTerm, v.targetLeader = t.region, t.group.Term(), t.group.Leader()
		v.isTargetTransferring = t.group.Transferring()
	}
	return v
}

// drive makes resume watch p, which has become the leader of a frozen region.
func (s *merges) drive(p *peer) {
	if !slices.Contains(s.driven, p) {
		s.driven = append(s.driven, p)
	}
}

// resume continues the merges whose obstacles may have ended. p is the peer that has just done its work.
func (s *merges) resume(p *peer) {
	if r := p.merge.postponed; r != nil && !p.destroyed {
		if !p.group.IsLeader() || p.allInitialized() || !s.mayHearFromFollowers(p) {
			s.proposeCommit(p, r.target, r.source, r.command)
		}
	}
	s.driven = slices.DeleteFunc(s.driven, func(source *peer) bool {
		return source.destroyed || !source.isMerging() || !source.group.IsLeader()
	})
	for _, source := range s.driven {
		if s.viewOf(source) != source.merge.attempted {
			s.advance(source)
		}
	}
}

// awaitsFirstSnapshot reports whether the leader p knows that one of its followers has no data yet.
func (p *peer) awaitsFirstSnapshot() bool {
	return slices.ContainsFunc(p.group.Followers(), func(f raft.PeerProgress) bool { return f.Match == 0 && f.Snapshotting })
}
