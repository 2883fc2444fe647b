package invariants

import (
	"cmp"
	"slices"

	"ordeal/checker"
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

// peerKey names a region's peer by the store it is on.
type peerKey struct {
	store  world.NodeID
	region uint64
}

// regionModel is what all stores must agree on about one region.
type regionModel struct {
	leaders boundedMap[world.NodeID]
	ranges  boundedMap[keyRange]
	members boundedMap[[]RegionPeer]
	states  boundedMap[ReplicaHash]
	// hashed are the stores that have worked out the hash of their data at an index.
	hashed  boundedMap[[]world.NodeID]
	regions boundedMap[regionState]
	log     regionLog
	// newest is the last entry that some store has called committed.
	newest entryAt
	held   holding
	merge  mergeModel
	// reached is when the log was applied how far.
	reached []reachedAt
	// peers are the stores that report on the region, ascending.
	peers []peerOf
	// followed is who has followed its latest leaders, and when last.
	followed []followed
}

// peerOf is a peer among those of its region.
type peerOf struct {
	store world.NodeID
	truth *peerState
}

// peerState is what one store said about its peer of one region.
type peerState struct {
	hard, durable hardState
	// commit is the highest index that the store called committed in this life.
	commit uint64
	// applied is the index applied last; it means something if inOrder is set.
	applied uint64
	inOrder bool
	// most is the highest index that was ever applied, in whatever life.
	most uint64
	// epoch is the newest that the region had, born what it was when the peer was created: a crash can take all that
	// came since.
	epoch, born checker.Epoch
	// tombstone is the highest peer id that was destroyed on the store, durableTombstone the highest of which no
	// crash can take that back.
	tombstone, durableTombstone uint64
	gone                        bool
	// outside says that the region has no such peer any more, which still follows its log.
	outside bool
	// campaigns counts the elections that the peer started in a row without winning, the last in the term campaigned.
	campaigns  int
	campaigned uint64
	// written are the latest changes of the region, the oldest first, which may not be durable yet.
	written []onDisk
	// log is what the store's disk has of the region's log, votes are the latest of the peers that the store has
	// had of it.
	log   storedLog
	votes []voteRecord
	// made is the latest entry that names an epoch.
	made madeFor
	// quarantined is the peer that was quarantined last.
	quarantined quarantineRecord
	// changeKept is where the last membership change lies in the log, 0 if it was replaced.
	changeKept uint64
	// asked is what the latest reads of this life must see.
	asked []askedAt
}

func (v *Observer) region(id uint64) *regionModel {
	r := v.regions[id]
	if r == nil {
		r = &regionModel{}
		v.regions[id] = r
	}
	return r
}

// peer returns what is known about a peer, and makes it known to its region.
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

// followPeers keeps what invariants share. It listens after them, so that they can compare what happens with what was.
func (v *Observer) followPeers() {
	v.Started.On(func(e event.Started) {
		p, h := v.peer(e.Store, e.Region.GetId()), hardState{e.Term, e.Vote, e.Commit}
		p.hard, p.durable, p.commit, p.gone, p.written, p.asked = h, h, 0, false, nil, nil
		p.applied, p.inOrder, p.most = e.Applied, true, max(p.most, e.Applied)
		p.epoch = epochOf(e.Region)
	})
	v.HardState.On(func(e event.HardState) { v.peer(e.Store, e.Region).hard = hardState{e.Term, e.Vote, e.Commit} })
	v.Applied.On(func(e event.Applied) {
		p, r := v.peer(e.Store, e.Region), v.region(e.Region)
		p.applied, p.inOrder, p.most, p.commit = e.Index, true, max(p.most, e.Index), max(p.commit, e.Index)
		v.reach(r, e.Store, e.Index)
		r.prune()
	})
	v.SnapshotApplied.On(func(e event.SnapshotApplied) {
		p := v.peer(e.Store, e.Region.GetId())
		p.applied, p.inOrder, p.gone, p.most = e.Index, true, false, max(p.most, e.Index)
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
			born: p.epoch, votes: p.votes}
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

// loaded takes note that a store has restarted. A crash may have undone the creation of a peer, or destroyed one before
// that was told.
func (v *Observer) loaded(e event.Loaded) {
	for _, id := range v.on[e.Store] {
		p := v.peer(e.Store, id)
		p.tombstone = p.durableTombstone
		if _, there := slices.BinarySearch(e.Regions, id); !there && !p.gone {
			*p = peerState{tombstone: p.durableTombstone, durableTombstone: p.durableTombstone, epoch: p.born, most: p.most,
				gone: true, log: diskGone}
			v.end(id)
		}
	}
}

// known says whether a peer knows its region. One without a snapshot does not yet.
func known(r *metapb.Region) bool { return r.GetRegionEpoch().GetVersion() != 0 }

func epochOf(r *metapb.Region) checker.Epoch {
	return checker.Epoch{ConfVer: r.GetRegionEpoch().GetConfVer(), Version: r.GetRegionEpoch().GetVersion()}
}

// endedMax is how many regions that have ended are remembered like others.
const endedMax = 64

// deserted says whether all known peers of a region are gone.
func (r *regionModel) deserted() bool {
	return !slices.ContainsFunc(r.peers, func(p peerOf) bool { return !p.truth.gone })
}

// end records that a region has lost a peer. If that was the last one the region has ended: everything is kept of the
// newest such regions, since stores that lag may still create a peer, and only tombstones and merges of older ones.
func (v *Observer) end(region uint64) {
	if !v.region(region).deserted() {
		return
	}
	if v.ended = append(v.ended, region); len(v.ended) <= endedMax {
		return
	}
	if r := v.region(v.ended[0]); r.deserted() {
		*r = regionModel{peers: r.peers, merge: r.merge}
	}
	v.ended = slices.Delete(v.ended, 0, 1)
}

// memberships is how many of a region's latest memberships a leader may have counted by: it may not have applied the
// newest one yet.
const memberships = 3

// majority is the least number of votes that is a majority.
func (r *regionModel) majority() int {
	need := len(r.peers)
	for _, members := range r.members.value[max(0, len(r.members.value)-memberships):] {
		need = min(need, voters(members)/2+1)
	}
	return need
}
