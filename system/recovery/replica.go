package recovery

import (
	"cmp"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
)

// replica is one store's report about one region.
type replica struct {
	*ordealpb.ReplicaReport
	store uint64
}

// holdsRange reports whether the store has data for the region, even if that data is corrupt.
func (r replica) holdsRange() bool { return len(r.GetRegion().GetPeers()) > 0 }

func (r replica) version() uint64 { return r.GetRegion().GetRegionEpoch().GetVersion() }

// isMember reports whether the replica is a member of its region. A removed replica may follow the
// log for a while, but does not apply the writes in it.
func (r replica) isMember() bool { return region.FindPeerByID(r.GetRegion(), r.GetPeerId()) != nil }

// last returns the position of the last entry in the replica's log.
func (r replica) last() *ordealpb.LogPosition {
	if unapplied := r.GetUnapplied(); len(unapplied) > 0 {
		return unapplied[len(unapplied)-1]
	}
	return r.GetApplied()
}

// hasEntry reports whether the replica has applied the committed entry at the given position, or
// has it in its log.
func (r replica) hasEntry(at *ordealpb.LogPosition) bool {
	if at.GetIndex() <= r.GetApplied().GetIndex() {
		return true
	}
	// Unapplied lists the last entry of each term, so the first one at or after the index has the
	// term of that index.
	for _, termEnd := range r.GetUnapplied() {
		if at.GetIndex() <= termEnd.GetIndex() {
			return at.GetTerm() == termEnd.GetTerm()
		}
	}
	return false
}

// isAheadOf reports whether r is a better source than other for the keys that both hold. The better
// source has every write that the other has applied.
func (r replica) isAheadOf(other replica) bool {
	if r.version() != other.version() {
		return r.version() > other.version()
	}
	// Overlapping regions have different versions, so these are replicas of the same region.
	if !r.isMember() || !other.isMember() {
		confVer := r.GetRegion().GetRegionEpoch().GetConfVer()
		otherConfVer := other.GetRegion().GetRegionEpoch().GetConfVer()
		return confVer > otherConfVer || (confVer == otherConfVer && r.isMember())
	}
	// The log that would win an election may still lack a committed entry, since the survivors are
	// not a majority; see figure 8 of the Raft paper.
	if !r.hasEntry(other.GetApplied()) {
		return false
	}
	if !other.hasEntry(r.GetApplied()) {
		return true
	}
	order := cmp.Or(
		cmp.Compare(r.last().GetTerm(), other.last().GetTerm()),
		cmp.Compare(r.last().GetIndex(), other.last().GetIndex()),
		cmp.Compare(r.GetApplied().GetIndex(), other.GetApplied().GetIndex()),
	)
	return order > 0
}

// canServe reports whether the region of its most advanced replica, best, can elect a leader from
// the survivors, now and after each membership change in that replica's log.
func (s *survey) canServe(best replica) bool {
	if best.ReplicaReport == nil || !s.hasCandidate(best.GetRegion()) {
		return false
	}
	configurations := append([]*metapb.Region{best.GetRegion()}, best.GetPendingConfigurations()...)
	for _, r := range configurations {
		// Outside a joint configuration, both majorities are the same.
		if !s.hasMajority(r, metapb.PeerRole_IncomingVoter) || !s.hasMajority(r, metapb.PeerRole_DemotingVoter) {
			return false
		}
	}
	return true
}

// hasCandidate reports whether a voter of r is in service and initialized, so that it can campaign.
func (s *survey) hasCandidate(r *metapb.Region) bool {
	return slices.ContainsFunc(s.replicas[r.GetId()], func(local replica) bool {
		peer := region.FindPeerByID(r, local.GetPeerId())
		return peer != nil && peer.GetRole() != metapb.PeerRole_Learner && local.holdsRange()
	})
}

// hasMajority reports whether a majority can vote among r's voters and its peers of the given role.
func (s *survey) hasMajority(r *metapb.Region, jointRole metapb.PeerRole) bool {
	voters := xslices.Filter(r.GetPeers(), func(p *metapb.Peer) bool {
		return p.GetRole() == metapb.PeerRole_Voter || p.GetRole() == jointRole
	})
	available := xslices.Count(voters, func(p *metapb.Peer) bool { return s.canVote(r.GetId(), p) })
	return 2*available > len(voters)
}

// canVote reports whether a peer is on a surviving store and has not been destroyed. A peer that
// does not exist yet is created by the first request for its vote, or by a pending split.
func (s *survey) canVote(regionID uint64, p *metapb.Peer) bool {
	if !slices.ContainsFunc(s.stores, func(store *metapb.Store) bool { return store.GetId() == p.GetStoreId() }) {
		return false
	}
	local := xslices.Find(s.replicas[regionID], func(r replica) bool { return r.store == p.GetStoreId() })
	return local.GetDestroyedPeerId() < p.GetId() && local.GetPeerId() <= p.GetId()
}
