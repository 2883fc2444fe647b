package schedule

import (
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/pd/core"
)

// isHealthy reports whether p is a voter on a live store that keeps up with its leader.
func isHealthy(s *core.Snapshot, r *core.RegionInfo, p *metapb.Peer) bool {
	store := s.Store(p.GetStoreId())
	isAlive := store != nil && store.Alive
	keepsUp := !r.IsPending(p.GetId()) && !r.IsDown(p.GetId())
	return p.GetRole() == metapb.PeerRole_Voter && isAlive && keepsUp
}

// allHealthy reports whether every peer of r is healthy. Schedulers leave other regions to the
// checkers.
func allHealthy(s *core.Snapshot, r *core.RegionInfo) bool {
	return !slices.ContainsFunc(r.Region.GetPeers(), func(p *metapb.Peer) bool { return !isHealthy(s, r, p) })
}

// isFullyReplicated reports whether r has the desired number of peers, all of them healthy voters.
func (in Input) isFullyReplicated(r *core.RegionInfo) bool {
	return len(r.Region.GetPeers()) == in.Replicas && allHealthy(in.Snapshot, r)
}

// hasLiveLeader reports whether r has a known leader on a live store, which every operator needs.
func (in Input) hasLiveLeader(r *core.RegionInfo) bool {
	leader := in.Snapshot.Store(r.LeaderStore())
	return leader != nil && leader.Alive
}

// The results of quorumWorth, from lowest to highest.
const (
	worthUnhealthyVoter = iota // enlarges the quorum, but does not help to reach it
	worthLearner
	worthHealthyVoter
)

// quorumWorth ranks p by its effect on the number of failures that r can survive.
func quorumWorth(s *core.Snapshot, r *core.RegionInfo, p *metapb.Peer) uint64 {
	switch {
	case isHealthy(s, r, p):
		return worthHealthyVoter
	case p.GetRole() == metapb.PeerRole_Learner:
		return worthLearner
	}
	return worthUnhealthyVoter
}

// quorum returns the size of a majority of the voters.
func quorum(voters int) int { return voters/2 + 1 }

// quorumRiskReason returns the reason why it is unsafe for r to lose the listed voters and gain the
// given number of healthy voters, or "" if it is safe. The healthy voters must form a quorum both
// before the change, so that it can commit, and after it. All quorum safety checks for membership
// changes go through this function.
func quorumRiskReason(s *core.Snapshot, r *core.RegionInfo, excluded []uint64, added int) string {
	var voters, healthy int
	votersAfter := added
	healthyAfter := added
	for _, p := range r.Region.GetPeers() {
		if p.GetRole() == metapb.PeerRole_Learner {
			continue
		}
		stays := !slices.Contains(excluded, p.GetId())
		voters++
		if stays {
			votersAfter++
		}
		if isHealthy(s, r, p) {
			healthy++
			if stays {
				healthyAfter++
			}
		}
	}
	if healthy < quorum(voters) {
		return fmt.Sprintf("only %d of %d voters are healthy", healthy, voters)
	}
	if healthyAfter < quorum(votersAfter) {
		return fmt.Sprintf("only %d of %d voters would be healthy afterward", healthyAfter, votersAfter)
	}
	return ""
}
