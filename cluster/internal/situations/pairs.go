package situations

import (
	"bytes"
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/raft"
	"ordeal/world"
)

// Cluster provides the current state of the replicas. Its methods are called in the middle of a
// store's turn.
type Cluster interface {
	// Stores returns the IDs of all stores.
	Stores() []world.NodeID
	// Up reports whether a store is running.
	Up(store world.NodeID) bool
	// PeerStatus returns the status of a running store's peer of a region, if it has one.
	PeerStatus(store world.NodeID, region uint64) (status event.PeerStatus, ok bool)
}

// Pairs counts the changes of regions by the unusual states in which they have found a replica, as in
// "learner/split". A change counts once, when the first replica applies it. A change of the leader
// counts when the new one is elected, together with the states at the start of the transfer or campaign.
type Pairs struct {
	cluster Cluster
	counts  map[pair]uint64
	regions map[uint64]*history
}

// pair is the key of a count.
type pair struct {
	state  target.ReplicaState
	change change
}

// history holds what the most advanced replicas of a region have done.
type history struct {
	// newest is the descriptor with the highest epoch, or nil.
	newest *metapb.Region
	// splitAt and mergeAt are the versions after the latest split and merge.
	splitAt, mergeAt uint64
	// confAt is the conf_ver after the latest conf change.
	confAt uint64
	// frozen is set while the region is the source of a merge, and merged once that has committed.
	frozen, merged bool
	// truncated is the highest index up to which a log has been dropped.
	truncated uint64
	// term is the term of the latest leader.
	term uint64
	// led holds the latest term in which each store has led.
	led map[world.NodeID]uint64
	// succession is the latest attempt to change the leader.
	succession succession
}

// succession is an attempt to elect a leader for a term.
type succession struct {
	term uint64
	// transferee is the store to which the leadership is being transferred, or 0.
	transferee world.NodeID
	// states holds the states of the replicas at the start of the attempt.
	states []target.ReplicaState
}

// WatchPairs counts the pairs of a cluster whose stores publish on bus.
func WatchPairs(bus *event.Bus, cluster Cluster) *Pairs {
	p := &Pairs{cluster: cluster, counts: map[pair]uint64{}, regions: map[uint64]*history{}}
	event.On(&bus.Started, func(e event.Started) {
		if h := p.historyOf(e.Region.GetId()); h.newest == nil && len(e.Region.GetPeers()) > 0 {
			h.newest = e.Region
		}
	})
	event.On(&bus.RegionChanged, p.onRegionChanged)
	event.On(&bus.MergeCommitted, func(e event.MergeCommitted) {
		if h := p.historyOf(e.Source.GetId()); !h.merged {
			h.merged = true
			p.count(mergeOut, p.statesOfAll(h, e.Store))
		}
	})
	event.On(&bus.EntryFinished, func(e event.EntryFinished) {
		if h := p.historyOf(e.Region.GetId()); e.Truncated > h.truncated {
			p.count(compaction, p.statesOfAll(h, e.Store))
			h.truncated = e.Truncated
		}
	})
	event.On(&bus.SnapshotApplied, func(e event.SnapshotApplied) {
		h := p.historyOf(e.Region.GetId())
		h.truncated = max(h.truncated, e.Index)
	})
	p.watchLeaders(bus)
	return p
}

// Counts returns the count of each pair by its name. It includes the possible pairs that have not
// occurred.
func (p *Pairs) Counts() map[string]uint64 {
	counts := map[string]uint64{}
	for _, s := range states {
		for _, c := range changes {
			if key := (pair{state: s.name, change: c}); p.counts[key] > 0 || !key.isRuledOut() {
				counts[string(s.name)+"/"+string(c)] = p.counts[key]
			}
		}
	}
	return counts
}

// historyOf returns the history of a region, and creates it on first use.
func (p *Pairs) historyOf(id uint64) *history {
	h := p.regions[id]
	if h == nil {
		h = &history{truncated: raft.InitialIndex, led: map[world.NodeID]uint64{}}
		p.regions[id] = h
	}
	return h
}

// count counts a change once for each of the different states.
func (p *Pairs) count(c change, found []target.ReplicaState) {
	for _, state := range xslices.SortedSet(found) {
		p.counts[pair{state: state, change: c}]++
	}
}

// watchLeaders counts transfers and elections. The first election of a region changes no leader.
func (p *Pairs) watchLeaders(bus *event.Bus) {
	event.On(&bus.LeaderTransferStarted, func(e event.LeaderTransferStarted) {
		h := p.historyOf(e.Region)
		to := world.NodeID(region.FindPeerByID(h.newest, e.Peer).GetStoreId())
		h.succession = succession{term: e.Term + 1, transferee: to, states: p.statesOfAll(h, 0 /* applier */)}
	})
	ofOthers := func(h *history, candidate world.NodeID) []target.ReplicaState {
		others := xslices.Filter(p.cluster.Stores(), func(n world.NodeID) bool { return n != candidate })
		return p.statesOn(others, h, 0 /* applier */)
	}
	event.On(&bus.Campaigned, func(e event.Campaigned) {
		if h := p.historyOf(e.Region); h.term > 0 && e.Term > max(h.term, h.succession.term) {
			h.succession = succession{term: e.Term, states: ofOthers(h, e.Store)}
		}
	})
	event.On(&bus.Elected, func(e event.Elected) {
		h := p.historyOf(e.Region)
		if e.Term == h.succession.term {
			kind := election
			if h.succession.transferee == e.Store {
				kind = transfer
			}
			p.count(kind, append(ofOthers(h, e.Store), h.succession.states...))
		}
		h.term = max(h.term, e.Term)
		h.led[e.Store] = e.Term
	})
}

// onRegionChanged counts the change that has led to a descriptor, unless another replica had it first.
func (p *Pairs) onRegionChanged(e event.RegionChanged) {
	h := p.historyOf(e.Region.GetId())
	epoch := e.Region.GetRegionEpoch()
	if h.newest == nil {
		h.newest = e.Region
	}
	if !region.IsEpochStale(h.newest.GetRegionEpoch(), epoch) {
		return
	}
	kind := classify(h.newest, e.Region)
	if isDeclinedMerge := kind == rollback && !h.frozen; !isDeclinedMerge {
		p.count(kind, p.statesOfAll(h, e.Store))
	}
	h.newest = e.Region
	switch kind {
	case split, batchSplit:
		h.splitAt = epoch.GetVersion()
	case mergeIn:
		h.mergeAt = epoch.GetVersion()
	case freeze, rollback:
		h.frozen = kind == freeze
	default:
		h.confAt = epoch.GetConfVer()
	}
}

// classify returns the change between two consecutive descriptors.
func classify(old, next *metapb.Region) change {
	sameRange := bytes.Equal(old.GetStartKey(), next.GetStartKey()) && bytes.Equal(old.GetEndKey(), next.GetEndKey())
	versions := next.GetRegionEpoch().GetVersion() - old.GetRegionEpoch().GetVersion()
	switch {
	case versions == 0:
		return classifyConfChange(old, next)
	case sameRange && old.GetRegionEpoch().GetConfVer() < next.GetRegionEpoch().GetConfVer():
		return freeze
	case sameRange:
		return rollback
	case !region.Contains(old, next.GetStartKey()) || !region.EndsIn(old, next.GetEndKey()):
		return mergeIn
	case versions == 1:
		return split
	}
	return batchSplit
}

// classifyConfChange is classify for descriptors of the same version.
func classifyConfChange(old, next *metapb.Region) change {
	switch {
	case region.IsJoint(next):
		return enterJoint
	case region.IsJoint(old):
		return leaveJoint
	case len(next.GetPeers()) > len(old.GetPeers()):
		return addition
	case len(next.GetPeers()) < len(old.GetPeers()):
		return removal
	case region.CountVoters(next) > region.CountVoters(old):
		return promotion
	}
	return demotion
}

// ReplicaStates implements target.ReplicaWatch.
func (p *Pairs) ReplicaStates(store world.NodeID, id uint64) []target.ReplicaState {
	return p.statesOn([]world.NodeID{store}, p.historyOf(id), 0 /* applier */)
}

// statesOfAll calls statesOn for all stores.
func (p *Pairs) statesOfAll(h *history, applier world.NodeID) []target.ReplicaState {
	return p.statesOn(p.cluster.Stores(), h, applier)
}

// statesOn returns the states of a region's replicas on some stores. applier is the store that has
// just applied a change, or 0. The results of that change do not count as its states.
func (p *Pairs) statesOn(stores []world.NodeID, h *history, applier world.NodeID) (found []target.ReplicaState) {
	id := h.newest.GetId()
	r := &replica{history: h}
	for _, store := range p.cluster.Stores() {
		if h.term > 0 && h.led[store] == h.term {
			r.leader, _ = p.cluster.PeerStatus(store, id)
		}
	}
	for _, store := range stores {
		var exists bool
		r.PeerStatus, exists = p.cluster.PeerStatus(store, id)
		if !exists {
			if !p.cluster.Up(store) && region.FindPeer(h.newest, uint64(store)) != nil {
				found = append(found, target.ReplicaDown)
			}
			continue
		}
		if r.store = store; store == applier {
			r.Region, r.Frozen = h.newest, h.frozen
		}
		for _, s := range states {
			if s.holds != nil && s.holds(r) {
				found = append(found, s.name)
			}
		}
	}
	return found
}

// isRuledOut reports whether the store's design prevents the pair.
func (p pair) isRuledOut() bool {
	return slices.ContainsFunc(exclusions, func(e exclusion) bool {
		return slices.Contains(e.states, p.state) && slices.Contains(e.changes, p.change)
	})
}
