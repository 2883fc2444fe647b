package checks

import (
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/cluster/invariants"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// anyNode is the node of an outage that may concern every request.
const anyNode world.NodeID = 0

// outage is a period in which a node was not running, connected and fast.
type outage struct {
	node     world.NodeID
	from, to world.Time
}

// health decides at which times the cluster has owed the requests for a key a prompt response.
type health struct {
	*healthRecord
	// outages includes the aftermath of each.
	outages []outage
}

// aftermath returns the time for which a node counts as impaired after a fault. What the fault has lost is
// only found by timeouts, so this is the one place that depends on them.
func (h *healthRecord) aftermath() time.Duration {
	k := &h.Knobs
	return k.Late + k.WakeUpMax() + k.Elections(invariants.LeaderlessMax) +
		time.Duration(h.Config.Regions)*state.RecoverTimePerRegion
}

// withFaults combines the record with that of the faults.
func (h *healthRecord) withFaults(faults []world.FaultRecord) *health {
	outages := slices.Clone(h.incidents)
	for _, f := range faults {
		for _, i := range f.Impairments {
			for _, node := range impairedNodes(f, i) {
				outages = append(outages, outage{node: node, from: i.From(), to: i.To().Add(i.Delay())})
			}
		}
	}
	for i := range outages {
		outages[i].to = outages[i].to.Add(h.aftermath())
	}
	return &health{healthRecord: h, outages: outages}
}

// impairedNodes returns the nodes without which an impairment of a fault would not matter. Of the two
// ends of a link, that is the one with more impaired links, such as an isolated node.
func impairedNodes(f world.FaultRecord, i world.Impairment) (nodes []world.NodeID) {
	if len(i.Peers) == 0 {
		return []world.NodeID{i.Node}
	}
	links := func(n world.NodeID) int {
		return xslices.Sum(f.Impairments, func(other world.Impairment) int {
			if other.Node == n {
				return len(other.Peers)
			}
			return xslices.Count(other.Peers, func(peer world.NodeID) bool { return peer == n })
		})
	}
	own := links(i.Node)
	for _, peer := range i.Peers {
		others := links(peer)
		if own >= others {
			nodes = append(nodes, i.Node)
		}
		if others >= own {
			nodes = append(nodes, peer)
		}
	}
	return xslices.SortedSet(nodes)
}

// impairedUntil returns the last time within [from, to] at which a selected node was impaired, or 0.
func (h *health) impairedUntil(selects func(world.NodeID) bool, from, to world.Time) (until world.Time) {
	for _, o := range h.outages {
		if o.from <= to && from <= o.to && selects(o.node) {
			until = max(until, min(o.to, to))
		}
	}
	return until
}

// isImpaired reports whether a node was impaired at any time within [from, to].
func (h *health) isImpaired(node world.NodeID, from, to world.Time) bool {
	return h.impairedUntil(func(n world.NodeID) bool { return n == node }, from, to) != 0
}

// lastExcuse returns the last time within [from, to] at which a request for a key has lacked a node that it
// needs, or 0. key is nil for a request to PD. Every node other than a store is needed.
func (h *health) lastExcuse(key []byte, from, to world.Time) world.Time {
	last := h.impairedUntil(func(n world.NodeID) bool { return !h.stores[n] }, from, to)
	for _, p := range h.periods {
		if key != nil && last < to && p.from <= to && from <= p.to && region.Contains(p.region, key) {
			last = max(last, h.lastExcuseIn(p, max(from, p.from), min(to, p.to)))
		}
	}
	return last
}

// lastExcuseIn is like lastExcuse, for the keys of a region during a part of one of its periods.
func (h *health) lastExcuseIn(p *regionPeriod, from, to world.Time) (last world.Time) {
	// A leader can know that a peer lacks its data, and need not transfer to it.
	var needed []*metapb.Peer
	if m := region.FindPeerByID(p.region, p.transferee); p.transfereeHadData {
		needed = append(needed, m)
	} else if m != nil {
		last = h.impairedUntil(func(n world.NodeID) bool { return uint64(n) == m.GetStoreId() }, from, to)
	}
	// A merge needs all peers of both regions.
	if p.target != 0 {
		needed = append(needed, p.region.GetPeers()...)
		for _, other := range h.periods {
			if other.region.GetId() == p.target && other.from <= to && from <= other.to {
				needed = append(needed, other.region.GetPeers()...)
			}
		}
	}
	for _, m := range needed {
		if m != nil {
			last = max(last, h.lastAbsence(m, from, to))
		}
	}
	last = max(last, h.impairedUntil(func(n world.NodeID) bool { return n == p.leader }, from, to))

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
func (h *health) lastAbsence(m *metapb.Peer, from, to world.Time) world.Time {
	last := h.impairedUntil(func(n world.NodeID) bool { return uint64(n) == m.GetStoreId() }, from, to)
	currentFrom, hasData := h.currentFrom[m.GetId()]
	if !hasData {
		currentFrom = checker.Never
	}
	if currentFrom > from {
		last = max(last, min(currentFrom, to))
	}
	return last
}
