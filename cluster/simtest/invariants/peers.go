package invariants

import (
	"cmp"
	"slices"

	"ordeal/checker"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/world"
)

// peerKey identifies a peer by its store and region.
type peerKey struct {
	store  world.NodeID
	region uint64
}

// regionModel holds the state of one region that all stores must agree on.
type regionModel struct {
	// leaders holds the store of the leader of each recent term.
	leaders boundedMap[world.NodeID]
	// ranges holds the key range at each recent version.
	ranges boundedMap[keyRange]
	// members holds the peers at each recent conf_ver, sorted by ID.
	members boundedMap[[]RegionPeer]
	// hashes holds the data hashes of consistency checks, by applied index.
	hashes boundedMap[*indexHash]
	// states holds the region's state after each recent change, by log index.
	states boundedMap[regionState]
	// log holds the recent log entries.
	log regionLog
	// lastCommitted is the last entry that any store has reported as committed.
	lastCommitted logPosition
	// majorityIndex is the highest index that was found to be durable on a majority.
	majorityIndex uint64
	// majorityTerm is the latest term for whose leader the durable votes were counted.
	majorityTerm uint64
	// data tracks the checksum of the region's key-value pairs.
	data regionData
	// applyProgress records when each index was first applied.
	applyProgress []applyRecord
	// peers holds the region's peers, sorted by store ID.
	peers []storePeer
	// contacts records when each store last acknowledged each recent leader.
	contacts []leaderContact
	// merge records the merge in which the region ended, if any.
	merge mergeModel
	// carriedUpTo is the last index of the region's log that a proposed CommitMerge has carried, or 0.
	carriedUpTo uint64
}

// storePeer is an element of a region's peer list.
type storePeer struct {
	store world.NodeID
	state *peerState
}

// peerState holds the state that one store has reported for its peer of one region.
type peerState struct {
	// hard is the latest hard state, which may not be durable yet.
	hard hardState
	// durable is the latest hard state that survives a crash.
	durable hardState
	// commit is the highest index that the store has reported as committed since it started.
	commit uint64
	// applied is the last applied index.
	applied uint64
	// appliedKnown is true if applied is valid.
	appliedKnown bool
	// effects counts the writes and deletions of the entry that the peer is applying.
	effects int
	// epoch is the region's newest epoch.
	epoch checker.Epoch
	// initialEpoch is the epoch that the region had when the peer was created. A crash can revert
	// the peer to that epoch.
	initialEpoch checker.Epoch
	// tombstone is the highest ID among the region's peers that were destroyed on the store.
	tombstone uint64
	// durableTombstone is the highest ID among those whose destruction is durable.
	durableTombstone uint64
	// destroyed is true while the store has no peer of the region, after it has had one.
	destroyed bool
	// removed is true if the peer was removed from the region but still follows its log.
	removed bool
	// log tracks the region's log on the store's disk.
	log storedLog
	// confChangeIndex is the log index of the last membership change, or 0 if it was overwritten.
	confChangeIndex uint64
	// reads holds the minimum valid read index for each recent read. It is cleared when the store
	// restarts.
	reads []readBound
}

// region returns the state of a region, creating it if necessary.
func (ob *Observer) region(id uint64) *regionModel { return getOrCreate(ob.regions, id) }

// peer returns the state of a peer, creating it and adding it to its region if necessary.
func (ob *Observer) peer(store world.NodeID, region uint64) *peerState {
	k := peerKey{store: store, region: region}
	if k == ob.lastKey {
		return ob.last
	}
	p := ob.peers[k]
	if p == nil {
		p = &peerState{}
		ob.peers[k] = p
		ob.regionsByStore[store] = append(ob.regionsByStore[store], region)
		r := ob.region(region)
		byStore := func(p storePeer, s world.NodeID) int { return cmp.Compare(p.store, s) }
		i, _ := slices.BinarySearchFunc(r.peers, store, byStore)
		r.peers = slices.Insert(r.peers, i, storePeer{store: store, state: p})
	}
	ob.last = p
	ob.lastKey = k
	return p
}

// trackPeers maintains the shared state. It subscribes after the invariants, so that they can
// compare each event with the previous state.
func (ob *Observer) trackPeers() {
	event.On(&ob.Started, func(e event.Started) {
		// A restart resets the peer to the state on its disk.
		p := ob.peer(e.Store, e.Region.GetId())
		p.hard = hardState{term: e.Term, vote: e.Vote, commit: e.Commit}
		p.durable = p.hard
		p.commit = 0
		p.destroyed = false
		p.reads = nil
		p.applied = e.Applied
		p.appliedKnown = true
		p.epoch = epochOf(e.Region)
	})
	event.On(&ob.HardState, func(e event.HardState) {
		ob.peer(e.Store, e.Region).hard = hardState{term: e.Term, vote: e.Vote, commit: e.Commit}
	})
	event.On(&ob.Applied, func(e event.Applied) {
		p := ob.peer(e.Store, e.Region)
		r := ob.region(e.Region)
		p.applied = e.Index
		p.appliedKnown = true
		p.commit = max(p.commit, e.Index)
		ob.recordApplied(r, e.Store, e.Index)
		r.prune()
	})
	event.On(&ob.SnapshotApplied, func(e event.SnapshotApplied) {
		p := ob.peer(e.Store, e.Region.GetId())
		p.applied = e.Index
		p.appliedKnown = true
		p.destroyed = false
		p.commit = max(p.commit, e.Index)
	})
	event.On(&ob.RegionChanged, func(e event.RegionChanged) {
		if isInitialized(e.Region) {
			ob.peer(e.Store, e.Region.GetId()).epoch = epochOf(e.Region)
		}
	})
	event.On(&ob.PeerCreated, func(e event.PeerCreated) {
		p := ob.peer(e.Store, e.Region)
		// A new peer supersedes all peers with lower IDs on its store.
		*p = peerState{
			tombstone:        max(p.tombstone, e.Peer-1),
			durableTombstone: p.durableTombstone,
			epoch:            p.epoch,
			initialEpoch:     p.epoch,
		}
	})
	event.On(&ob.PeerDestroyed, func(e event.PeerDestroyed) {
		p := ob.peer(e.Store, e.Region)
		wasDestroyed := p.destroyed
		dead := max(p.tombstone, e.Peer)
		// The log is kept, because it may have counted toward a majority.
		*p = peerState{
			tombstone:        dead,
			durableTombstone: dead,
			epoch:            p.epoch,
			destroyed:        true,
			log:              p.log,
		}
		if !wasDestroyed {
			ob.onPeerGone(e.Region)
		}
	})
	event.On(&ob.Loaded, ob.onLoaded)
	// A member that has lost its disk is like a store that has restarted without any peer.
	event.On(&ob.Fenced, func(e event.Fenced) { ob.onLoaded(event.Loaded{Store: e.Store}) })
}

// onLoaded records a store's restart. A crash may have undone the creation of a peer, or hidden its
// destruction.
func (ob *Observer) onLoaded(e event.Loaded) {
	for _, id := range ob.regionsByStore[e.Store] {
		p := ob.peer(e.Store, id)
		p.tombstone = p.durableTombstone
		_, loaded := slices.BinarySearch(e.Regions, id)
		if !loaded && !p.destroyed {
			*p = peerState{
				tombstone:        p.durableTombstone,
				durableTombstone: p.durableTombstone,
				epoch:            p.initialEpoch,
				destroyed:        true,
				log:              lostDiskLog,
			}
			ob.onPeerGone(id)
		}
	}
}

// isInitialized reports whether r is initialized. A peer that has not received a snapshot has an
// uninitialized region.
func isInitialized(r *metapb.Region) bool { return r.GetRegionEpoch().GetVersion() != 0 }

func epochOf(r *metapb.Region) checker.Epoch {
	return checker.Epoch{ConfVer: r.GetRegionEpoch().GetConfVer(), Version: r.GetRegionEpoch().GetVersion()}
}

// endedMax is the number of ended regions whose full state is kept.
const endedMax = 64

// allPeersGone reports whether all known peers of a region are gone.
func (r *regionModel) allPeersGone() bool {
	return !slices.ContainsFunc(r.peers, func(p storePeer) bool { return !p.state.destroyed })
}

// onPeerGone records that a region lost a peer. A region without peers has ended. The full state of
// recently ended regions is kept, because a lagging store may still create a peer. For regions that
// ended earlier, only the tombstones and the merge state are kept.
func (ob *Observer) onPeerGone(region uint64) {
	if !ob.region(region).allPeersGone() {
		return
	}
	ob.endedRegions = append(ob.endedRegions, region)
	if len(ob.endedRegions) <= endedMax {
		return
	}
	if r := ob.region(ob.endedRegions[0]); r.allPeersGone() {
		*r = regionModel{peers: r.peers, merge: r.merge}
	}
	ob.endedRegions = slices.Delete(ob.endedRegions, 0, 1)
}

// recentMemberships is the number of recent memberships that a leader may be using. A leader may
// use an older membership because it has not applied the newest one yet.
const recentMemberships = 3

// majority returns the smallest majority among the region's recent memberships.
func (r *regionModel) majority() int {
	need := len(r.peers)
	oldest := max(0, len(r.members.values)-recentMemberships)
	for _, members := range r.members.values[oldest:] {
		need = min(need, countVoters(members)/2+1)
	}
	return need
}
