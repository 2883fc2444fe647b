// Package view derives the state of a cluster's regions from the states of its stores. A simulated
// cluster reads those states from the actors, and a real one polls them.
package view

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"ordeal/cluster"
	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Region is the state of a region according to its most up-to-date peer.
type Region struct {
	// Region is the descriptor with the highest epoch.
	Region *metapb.Region
	// Leader is the store of the leader with the highest term, or 0 if there is no leader.
	Leader world.NodeID
	// Term is the term of that leader.
	Term uint64
	// Frozen is true if the leader has frozen the region for a merge.
	Frozen bool
	// Awaits and Waiting are as in target.Region.
	Awaits  []uint64
	Waiting []world.NodeID
}

// Store is the state of one store's peers.
type Store struct {
	// ID is the store's node.
	ID world.NodeID
	// Up is true if the store is running.
	Up bool
	// Peers holds the store's peers. If the store is down, it holds their last known state, if any.
	Peers []event.Peer
	// Quarantined lists the regions whose peers on the store are quarantined.
	Quarantined []uint64
}

// Regions combines the stores' states into a list of regions, sorted by start key. For each
// region it takes the descriptor with the highest epoch and the leader with the highest term. It
// omits regions that any peer knows to be merged.
func Regions(all []Store) []Region {
	merged := map[uint64]bool{}
	for _, store := range all {
		for _, peer := range store.Peers {
			for _, id := range peer.Merged {
				merged[id] = true
			}
		}
	}

	var out []Region
	indexOf := map[uint64]int{} // the index in out, by region ID
	for _, store := range all {
		for _, peer := range store.Peers {
			id := peer.Region.GetId()
			if !peer.Initialized || merged[id] {
				continue
			}
			i, ok := indexOf[id]
			if !ok {
				i = len(out)
				indexOf[id] = i
				out = append(out, Region{Region: peer.Region})
			}
			r := &out[i]
			if region.IsEpochStale(r.Region.GetRegionEpoch(), peer.Region.GetRegionEpoch()) {
				r.Region = peer.Region
			}
			// The last known state of a store that is down may still claim leadership.
			if store.Up && peer.Leader && peer.Term > r.Term {
				r.Leader = store.ID
				r.Term = peer.Term
				r.Frozen = peer.Merging
			}
		}
	}
	for _, store := range all {
		for _, peer := range store.Peers {
			i, ok := indexOf[peer.Region.GetId()]
			if ok && store.Up && peer.Initialized && version(peer.Region) < version(out[i].Region) {
				noteMissedSplits(out, store, peer.Region)
			}
		}
	}

	slices.SortStableFunc(out, func(a, b Region) int {
		return bytes.Compare(a.Region.GetStartKey(), b.Region.GetStartKey())
	})
	return out
}

// noteMissedSplits adds a region to Awaits of those whose voters cannot be created on a store,
// because its outdated replica of that region still holds their keys.
func noteMissedSplits(regions []Region, store Store, outdated *metapb.Region) {
	for i := range regions {
		r := regions[i].Region
		voter := region.FindPeer(r, uint64(store.ID))
		isCreated := func(p event.Peer) bool { return p.Initialized && p.Region.GetId() == r.GetId() }
		overlaps := region.Overlaps(r.GetStartKey(), r.GetEndKey(), outdated.GetStartKey(), outdated.GetEndKey())
		if overlaps && voter != nil && region.IsVoter(voter) && !slices.ContainsFunc(store.Peers, isCreated) {
			regions[i].Awaits = append(regions[i].Awaits, outdated.GetId())
			regions[i].Waiting = append(regions[i].Waiting, store.ID)
		}
	}
}

// version returns the number that each split and merge of a region increases.
func version(r *metapb.Region) uint64 { return r.GetRegionEpoch().GetVersion() }

// ForNemesis converts regions to the form that a nemesis uses. staysJoint reports whether a
// region must stay in a joint configuration until it is explicitly taken out of it.
func ForNemesis(all []Region, staysJoint func(id uint64) bool) []target.Region {
	return xslices.Map(all, func(r Region) target.Region {
		return target.Region{
			ID:            r.Region.GetId(),
			Start:         r.Region.GetStartKey(),
			End:           r.Region.GetEndKey(),
			ConfVer:       r.Region.GetRegionEpoch().GetConfVer(),
			Version:       version(r.Region),
			Leader:        r.Leader,
			Term:          r.Term,
			Joint:         region.IsJoint(r.Region),
			ExplicitLeave: staysJoint(r.Region.GetId()),
			Merging:       r.Frozen,
			Peers:         PeersOf(r.Region),
			Awaits:        r.Awaits,
			Waiting:       r.Waiting,
		}
	})
}

// PeersOf returns the replicas of a region as the nemesis sees them.
func PeersOf(r *metapb.Region) (peers []target.Peer) {
	for _, m := range r.GetPeers() {
		peers = append(peers, target.Peer{
			ID:        m.GetId(),
			Store:     world.NodeID(m.GetStoreId()),
			Learner:   m.GetRole() == metapb.PeerRole_Learner,
			Demoting:  m.GetRole() == metapb.PeerRole_DemotingVoter,
			Promoting: m.GetRole() == metapb.PeerRole_IncomingVoter,
		})
	}
	return peers
}

// Find returns the descriptor of the region with the given ID, or nil.
func Find(all []Region, id uint64) *metapb.Region {
	return xslices.Find(all, func(r Region) bool { return r.Region.GetId() == id }).Region
}

// GapOrOverlap describes the first key that does not belong to exactly one of the regions, which
// are sorted by start key. It returns "" if there is none.
func GapOrOverlap(regions []target.Region) string {
	var next []byte // the first key that is not covered yet
	for i, g := range regions {
		order := bytes.Compare(g.Start, next)
		followsUnbounded := i > 0 && len(next) == 0
		switch {
		case followsUnbounded || order < 0:
			return "two regions contain the key " + region.FormatKey(g.Start)
		case order > 0:
			return "no region contains the key " + region.FormatKey(next)
		}
		next = g.End
	}
	if len(regions) == 0 || len(next) > 0 {
		return "no region contains the key " + region.FormatKey(next)
	}
	return ""
}

// QuiescenceBlocker returns the reason why a cluster is not quiescent, which is empty if it is. A
// cluster is quiescent if all of the following hold:
//   - It has at least one region.
//   - Every region has a leader and the configured number of replicas.
//   - All replicas are voters on running stores.
//   - The replicas of each region agree on the descriptor and the applied index.
//   - No store has a surplus or quarantined peer.
func QuiescenceBlocker(all []Store, replicas int) phrase.Text {
	current := Regions(all)
	if len(current) == 0 {
		return phrase.Format("no region is known yet")
	}
	regions := map[uint64]*metapb.Region{}
	for _, r := range current {
		if r.Leader == 0 {
			return phrase.Format("%s has no leader", names.Region(r.Region))
		}
		replicated := len(r.Region.GetPeers()) == replicas && region.CountVoters(r.Region) == replicas
		if !replicated || region.IsJoint(r.Region) {
			return phrase.Format("%s does not have the configured replicas", names.Region(r.Region))
		}
		if r.Frozen {
			return phrase.Format("%s is being merged", names.Region(r.Region))
		}
		regions[r.Region.GetId()] = r.Region
	}

	// Compare each peer with its region's descriptor and with the region's other peers.
	count := map[uint64]int{}      // the number of peers found, by region ID
	applied := map[uint64]uint64{} // the applied index of those peers
	for _, store := range all {
		name := phrase.Node(store.ID, cluster.StoreName(store.ID))
		if !store.Up {
			return phrase.Format("%s is down", name)
		}
		if len(store.Quarantined) > 0 {
			return phrase.Format("%s has a quarantined peer of %s", name, phrase.Region(store.Quarantined[0]))
		}
		for _, peer := range store.Peers {
			id := peer.Region.GetId()
			r := regions[id]
			switch {
			case !peer.Initialized:
				return phrase.Format("%s has uninitialized peer %d of %s, %s",
					name, peer.Peer, phrase.Region(id), names.Region(r))
			case region.FindPeerByID(r, peer.Peer) == nil:
				return phrase.Format("%s has peer %d, which was removed from %s",
					name, peer.Peer, names.Region(cmp.Or(r, peer.Region)))
			case !region.SameEpoch(peer.Region.GetRegionEpoch(), r.GetRegionEpoch()):
				return phrase.Format("peer %d on %s lags behind %s", peer.Peer, name, names.Region(r))
			}
			count[id]++
			if count[id] > 1 && applied[id] != peer.Applied {
				return phrase.Format("peers have different applied indexes in %s", names.Region(r))
			}
			applied[id] = peer.Applied
		}
	}

	for _, r := range current {
		if count[r.Region.GetId()] != replicas {
			return phrase.Format("a store is missing its peer of %s", names.Region(r.Region))
		}
	}
	return phrase.Text{}
}

// TargetNodes describes the given stores, the PD members and the clients for a nemesis.
func TargetNodes(c cluster.Config, stores []world.NodeID) []target.Node {
	all := xslices.Map(stores, func(n world.NodeID) target.Node {
		return target.Node{ID: n, Name: cluster.StoreName(n)}
	})
	for _, n := range c.PDIDs() {
		all = append(all, target.Node{ID: n, Name: cluster.PDName(n), Role: target.RolePD})
	}
	for _, n := range c.ClientIDs() {
		all = append(all, target.Node{ID: n, Name: fmt.Sprintf("c%d", n-cluster.FirstClient), Role: target.RoleClient})
	}
	slices.SortFunc(all, func(a, b target.Node) int { return cmp.Compare(a.ID, b.ID) })
	return all
}
