package invariants

import (
	"cmp"
	"slices"

	"ordeal/checker"
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

// peerKey identifies a peer by its store and region.
type peerKey struct {
	store  world.NodeID
	region uint64
}

// regionModel holds the state of one region that all stores must agree on.
type regionModel struct {
	leaders boundedMap[world.NodeID]
	ranges  boundedMap[keyRange]
	members boundedMap[[]RegionPeer]
	states  boundedMap[ReplicaHash]
	// hashed lists, for each index, the stores that computed their data hash at that index.
	hashed  boundedMap[[]world.NodeID]
	regions boundedMap[regionState]
	log     regionLog
	// newest is the last entry that any store has reported as committed.
	newest entryAt
	held   regionData
	merge  mergeModel
	// reached records when each index was first applied.
	reached []reachedAt
	// peers holds the region's peers, sorted by store ID.
	peers []peerOf
	// followed records when each store last acknowledged each recent leader.
	followed []followed
}

// peerOf is an element of a region's peer list.
type peerOf struct {
	store world.NodeID
	state *peerState
}

// peerState holds the state that one store has reported for its peer of one region.
type peerState struct {
	hard, durable hardState
	// commit is the highest index that the store has reported as committed since it started.
	commit uint64
	// applied is the last applied index. It is valid only if the flag below is true.
	applied uint64
	inOrder bool
	// maxApplied is the highest index ever applied, across restarts.
	maxApplied uint64
	// epoch is the region's newest epoch. initialEpoch is its epoch when the peer was created, to
	// which a crash can revert.
	epoch, initialEpoch checker.Epoch
	// tombstone is the highest peer ID destroyed on the store, and durableTombstone the highest
	// whose destruction is durable.
	tombstone, durableTombstone uint64
	gone                        bool
	// outside is true if the peer was removed from the region but still follows its log.
	outside bool
	// The number of consecutive elections that the peer has lost, and the term of the latest one.
	campaigns  int
	campaigned uint64
	// written holds the latest region changes, oldest first. They may not be durable yet.
	written []onDisk
	// log tracks the region's log on the store's disk, and votes holds the latest votes of the
	// store's peers of the region.
	log   storedLog
	votes []voteRecord
	// made is the latest entry that carries an epoch.
	made proposedEpoch
	// quarantined is the most recently quarantined peer.
	quarantined quarantineRecord
	// changeKept is the log index of the last membership change, or 0 if it was overwritten.
	changeKept uint64
	// reads holds the minimum read indexes of the recent reads since the store started.
	reads []readBound
}

func (v *Observer) region(id uint64) *regionModel {
	r := v.regions[id]
	if r == nil {
		r = &regionModel{}
		v.regions[id] = r
	}
	return r
}

// peer returns the state of a peer, creating it and adding it to its region if necessary.
func (v *Observer) peer(store world.NodeID, region uint64) *peerState {
	k := peerKey{store, region}
	if k == v.lastKey {
		return v.last
	}
	p := v.peers[k]
	if p == nil {
		p = &peerState{}
		v.peers[k] = p
		v.on[store] = append(v.on[store], region)
		r := v.region(region)
		i, _ := slices.BinarySearchFunc(r.peers, store,
			func(p peerOf, s world.NodeID) int { return cmp.Compare(p.store, s) })
		r.peers = slices.Insert(r.peers, i, peerOf{store, p})
	}
	v.last, v.lastKey = p, k
	return p
}

// followPeers maintains the shared state. It subscribes after the invariants, so that they can
// compare each event with the previous state.
func (v *Observer) followPeers() {
	v.Started.On(func(e event.Started) {
		p, h := v.peer(e.Store, e.Region.GetId()), hardState{e.Term, e.Vote, e.Commit}
		p.hard, p.durable, p.commit, p.gone, p.written, p.reads = h, h, 0, false, nil, nil
		p.applied, p.inOrder, p.maxApplied = e.Applied, true, max(p.maxApplied, e.Applied)
		p.epoch = epochOf(e.Region)
	})
	v.HardState.On(func(e event.HardState) { v.peer(e.Store, e.Region).hard = hardState{e.Term, e.Vote, e.Commit} })
	v.Applied.On(func(e event.Applied) {
		p, r := v.peer(e.Store, e.Region), v.region(e.Region)
		p.applied, p.inOrder, p.maxApplied, p.commit = e.Index, true, max(p.maxApplied, e.Index), max(p.commit, e.Index)
		v.reach(r, e.Store, e.Index)
		r.prune()
	})
	v.SnapshotApplied.On(func(e event.SnapshotApplied) {
		p := v.peer(e.Store, e.Region.GetId())
		p.applied, p.inOrder, p.gone, p.maxApplied = e.Index, true, false, max(p.maxApplied, e.Index)
		p.commit = max(p.commit, e.Index)
	})
	v.RegionChanged.On(func(e event.RegionChanged) {
		if known(e.Region) {
			v.peer(e.Store, e.Region.GetId()).epoch = epochOf(e.Region)
		}
	})
	v.PeerCreated.On(func(e event.PeerCreated) {
		p := v.peer(e.Store, e.Region)
		*p = peerState{tombstone: max(p.tombstone, e.Peer-1), durableTombstone: p.durableTombstone, epoch: p.epoch,
			initialEpoch: p.epoch, votes: p.votes}
	})
	v.PeerDestroyed.On(func(e event.PeerDestroyed) {
		p := v.peer(e.Store, e.Region)
		was, dead := p.gone, max(p.tombstone, e.Peer)
		*p = peerState{tombstone: dead, durableTombstone: dead, epoch: p.epoch, gone: true, log: p.log, votes: p.votes}
		if !was {
			v.end(e.Region)
		}
	})
	v.Loaded.On(v.loaded)
	v.Fenced.On(func(e event.Fenced) { v.loaded(event.Loaded{Store: e.Store}) })
}

// loaded records a store's restart. A crash may have undone the creation of a peer, or hidden its
// destruction.
func (v *Observer) loaded(e event.Loaded) {
	for _, id := range v.on[e.Store] {
		p := v.peer(e.Store, id)
		p.tombstone = p.durableTombstone
		if _, there := slices.BinarySearch(e.Regions, id); !there && !p.gone {
			*p = peerState{tombstone: p.durableTombstone, durableTombstone: p.durableTombstone, epoch: p.initialEpoch, maxApplied: p.maxApplied,
				gone: true, log: diskGone}
			v.end(id)
		}
	}
}

// known reports whether r is initialized. A peer that has not received a snapshot has an
// uninitialized region.
func known(r *metapb.Region) bool { return r.GetRegionEpoch().GetVersion() != 0 }

func epochOf(r *metapb.Region) checker.Epoch {
	return checker.Epoch{ConfVer: r.GetRegionEpoch().GetConfVer(), Version: r.GetRegionEpoch().GetVersion()}
}

// endedMax is the number of ended regions whose full state is kept.
const endedMax = 64

// allPeersGone reports whether all known peers of a region are gone.
func (r *regionModel) allPeersGone() bool {
	return !slices.ContainsFunc(r.peers, func(p peerOf) bool { return !p.state.gone })
}

// end records that a region lost a peer. A region without peers has ended. The full state of
// recently ended regions is kept, because a lagging store may still create a peer. Older ones keep
// only their tombstones and merge state.
func (v *Observer) end(region uint64) {
	if !v.region(region).allPeersGone() {
		return
	}
	if v.ended = append(v.ended, region); len(v.ended) <= endedMax {
		return
	}
	if r := v.region(v.ended[0]); r.allPeersGone() {
		*r = regionModel{peers: r.peers, merge: r.merge}
	}
	v.ended = slices.Delete(v.ended, 0, 1)
}

// memberships is the number of recent memberships that a leader may be using, because it may not
// have applied the newest yet.
const memberships = 3

// majority returns the smallest majority among the region's recent memberships.
func (r *regionModel) majority() int {
	need := len(r.peers)
	for _, members := range r.members.value[max(0, len(r.members.value)-memberships):] {
		need = min(need, voters(members)/2+1)
	}
	return need
}
