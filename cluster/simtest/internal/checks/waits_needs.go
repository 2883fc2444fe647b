package checks

import (
	"slices"

	"ordeal/checker"
	"ordeal/checker/health"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// needs decides at which times the cluster has owed the requests for a key a prompt response. The record of
// the regions shows which nodes those have needed, and the model of health when these were disturbed.
type needs struct {
	*regionRecord
	prompt *health.Timeline
}

// isImpaired reports whether the node of an attempt for a key was disturbed at any time within [from, to],
// or was no member of the key's region. A removed replica may learn of that only by a timeout.
func (h *needs) isImpaired(node world.NodeID, key []byte, from, to world.Time) bool {
	if h.prompt.DisturbedUntil(node, from, to) != 0 {
		return true
	}
	if key == nil || slices.Contains(h.Cluster.PDs(), node) {
		return false
	}
	for p := range h.during(from, to) {
		if region.Contains(p.region, key) && region.FindPeer(p.region, uint64(node)) == nil {
			return true
		}
	}
	return false
}

// lastExcuse returns the last time within [from, to] at which a request for a key has lacked a node that it
// needs, or 0. key is nil for a request to PD. Every member of PD is needed.
func (h *needs) lastExcuse(key []byte, from, to world.Time) world.Time {
	last := h.prompt.LastMatch(from, to, func(p *health.Period) bool { return !p.HasHealthyServices() })
	if key == nil || last == to {
		return last
	}
	for p := range h.during(from, to) {
		if region.Contains(p.region, key) {
			last = max(last, h.lastExcuseIn(p, max(from, p.from), min(to, p.to)))
		}
	}
	return last
}

// lastExcuseIn is like lastExcuse, for the keys of a region during a part of one of its periods.
func (h *needs) lastExcuseIn(p *regionPeriod, from, to world.Time) (last world.Time) {
	// A leader can know that a peer lacks its data, and need not transfer to it.
	var needed []*metapb.Peer
	if m := region.FindPeerByID(p.region, p.transferee); p.transfereeHadData {
		needed = append(needed, m)
	} else if m != nil {
		last = h.prompt.DisturbedUntil(world.NodeID(m.GetStoreId()), from, to)
	}
	// A merge needs all peers of both regions.
	if p.target != 0 {
		needed = append(needed, p.region.GetPeers()...)
		for other := range h.during(from, to) {
			if other.region.GetId() == p.target {
				needed = append(needed, other.region.GetPeers()...)
			}
		}
	}
	for _, m := range needed {
		if m != nil {
			last = max(last, h.lastAbsence(m, from, to))
		}
	}
	last = max(last, h.prompt.DisturbedUntil(p.leader, from, to))

	// A joint configuration needs a majority of both its old and its new voters.
	for _, transitional := range []metapb.PeerRole{metapb.PeerRole_DemotingVoter, metapb.PeerRole_IncomingVoter} {
		votes := func(m *metapb.Peer) bool { return m.GetRole() == metapb.PeerRole_Voter || m.GetRole() == transitional }
		absences := xslices.Select(p.region.GetPeers(), votes, func(m *metapb.Peer) world.Time {
			return h.lastAbsence(m, from, to)
		})
		if slices.Sort(absences); len(absences) > 0 {
			last = max(last, absences[len(absences)/2])
		}
	}
	return last
}

// lastAbsence returns the last time within [from, to] at which a peer was impaired or lacked its data,
// or 0.
func (h *needs) lastAbsence(m *metapb.Peer, from, to world.Time) world.Time {
	last := h.prompt.DisturbedUntil(world.NodeID(m.GetStoreId()), from, to)
	currentFrom, hasData := h.currentFrom[m.GetId()]
	if !hasData {
		currentFrom = checker.Never
	}
	if currentFrom > from {
		last = max(last, min(currentFrom, to))
	}
	return last
}
