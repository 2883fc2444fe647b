package invariants

import (
	"cmp"

	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/raft"
	"ordeal/world"
)

// A store that skips a precondition often does damage only after further faults. The files
// precondition*.go therefore check each decision when it is made. They keep their own model of the
// replicas, and share no logic with the store's guards. Where the model cannot know what a leader
// knows, it assumes the best case. It repeats none of the store's periods, thresholds or
// heuristics, which the scripts in system/store/testdata test. A model of those policies would find
// more mutants, but every tuning would have to be made twice.
//
// Comparing replicas cannot replace the model, because all of them may make the same mistake. A new
// admin command therefore needs a new case in it.

// preconditions is the model against which decisions are checked.
type preconditions struct {
	*Observer
	// stores holds the current incarnation of each store. PD's members have none.
	stores map[world.NodeID]*storeModel
	// lineages holds the committed history of each region.
	lineages map[uint64]*lineage
	// extents holds the high-water marks of each region on each store.
	extents map[peerKey]*extent
	// commands caches decoded payloads by their hash.
	commands map[uint64]*command
}

// storeModel is the state of a store since its last start.
type storeModel struct {
	event.Configured
	storeCauses
	// hasRestarted is set if an earlier incarnation has handled messages of peers.
	hasRestarted bool
	// ticks is the store's logical clock.
	ticks uint64
	// replicas holds the initialized peers that are in service, by region.
	replicas map[uint64]*replica
	// droppedSources lists the merged regions whose replicas were destroyed in this turn.
	droppedSources []*replica
	// turn counts the completed turns.
	turn uint64
	// turnTick is the value of ticks at the start of the current turn.
	turnTick uint64
	// staleTarget is the target of the merge request being handled, if the local replica differs.
	staleTarget *metapb.Region
	// endpoints holds the message state of all peers, including uninitialized ones, by region.
	endpoints map[uint64]*endpoint
	// corruptPeers holds the IDs of the peers whose data was found to be corrupt, by region.
	corruptPeers map[uint64]uint64
	// diskLow is true if the free space was below the reserve when the store last measured it.
	diskLow bool
	// removed is true if the store has learned that it was removed as failed.
	removed bool
	// checkpointTick is the store's own clock when it adopted its latest checkpoint.
	checkpointTick uint64
	// rehearsal describes the next entry that the store applies. Its Report is nil if there is none.
	rehearsal event.RecoveryRehearsed
}

// lineage is the committed history of a region.
type lineage struct {
	// latest is the newest descriptor.
	latest *metapb.Region
	// freezes holds the recent merge attempts, by the version at which the region was frozen.
	freezes boundedMap[*freeze]
	// merged is the attempt that committed, or nil.
	merged *freeze
}

// extent holds upper bounds on all states that a region has had on a store. Crashes do not lower
// them, because a leader may still act on an earlier acknowledgment.
type extent struct {
	// peer is the highest ID of a peer that was initialized.
	peer uint64
	// removed is the highest ID of a peer that was removed. Adding that ID again does not revive
	// it.
	removed uint64
	// last is the highest log index.
	last uint64
	// truncated is the highest compacted index.
	truncated uint64
}

// replica is the state of an initialized peer.
type replica struct {
	replicaCauses
	// store hosts the replica.
	store *storeModel
	// lineage is shared by all replicas of the region.
	lineage *lineage
	// extent outlives the replica.
	extent *extent
	// region is the descriptor at the applied index.
	region *metapb.Region
	// changedTick is the tick at which the descriptor last changed.
	changedTick uint64
	// peer is the ID of the peer, or 0 if it was removed before its store started.
	peer uint64
	// applied is the last applied entry. Its term is 0 until the replica applies an entry.
	applied logPosition
	// last is the index of the entry that was appended last, or 0 if it is unknown.
	last uint64
	// truncated is the index of the last compacted entry.
	truncated uint64
	// confChange is the membership change that was appended last.
	confChange logPosition
	// lastComplex is the index of the last applied admin command or range deletion, or 0.
	lastComplex uint64
	// prediction describes the entry that is being applied.
	prediction prediction
	// proposingUntil is the first turn after that of the replica's last proposal, or 0.
	proposingUntil uint64
	// quarantined holds the IDs of the members that have reported their quarantine to the replica.
	quarantined map[uint64]bool
	// leaderTerm is the last term in which the replica was elected, or 0.
	leaderTerm uint64
	// hibernating is true while the replica hibernates.
	hibernating bool
	// choices lists the unapplied entries in which the replica, as leader, chose commit timestamps.
	choices []timestampChoice
}

func init() { register(func(ob *Observer) { newPreconditions(ob) }) }

// newPreconditions returns an empty model that subscribes to the events of ob.
func newPreconditions(ob *Observer) *preconditions {
	pc := &preconditions{
		Observer: ob,
		stores:   map[world.NodeID]*storeModel{},
		lineages: map[uint64]*lineage{},
		extents:  map[peerKey]*extent{},
		commands: map[uint64]*command{},
	}
	pc.trackReplicas()
	pc.trackLogs()
	pc.trackQuarantines()
	pc.trackRecoveries()
	pc.watchProposals()
	pc.watchEntries()
	pc.watchMergeMessages()
	pc.watchDestruction()
	pc.watchService()
	pc.watchRequests()
	pc.watchRefusals()
	pc.watchMessages()
	pc.watchGarbageScans()
	pc.watchRecoverySteps()
	return pc
}

// verify counts a check of r's decision, and records a violation if the objection is not empty.
func (pc *preconditions) verify(c *check, r *replica, decision, objection string) {
	pc.countCheck(c)
	if objection != "" {
		pc.accuse(c, r, decision+", although "+objection)
	}
}

// accuse records a violation by r. The predicate completes the sentence "the store ...".
func (pc *preconditions) accuse(c *check, r *replica, predicate string) {
	actor := phrase.Format("the store").Briefly("in %s, %s",
		phrase.Region(r.region.GetId()), phrase.Store(r.store.Store))
	pc.fail(c,
		untimedEvent("%s had %s at applied index %d", phrase.Store(r.store.Store),
			names.Describe(r.region), r.applied.index).asDetail(),
		pc.eventNow("%s %s", actor, predicate))
}

// verifyStore is like verify, for a decision that needs no initialized replica.
func (pc *preconditions) verifyStore(c *check, s *storeModel, decision, objection string) {
	pc.countCheck(c)
	if objection == "" {
		return
	}
	actor := phrase.Format("the store").Briefly("%s", phrase.Store(s.Store))
	pc.fail(c,
		untimedEvent("%s was in recovery generation %d", phrase.Store(s.Store), s.Generation).asDetail(),
		pc.eventNow("%s %s, although %s", actor, decision, objection))
}

// replica returns a region's replica on a store, or nil.
func (pc *preconditions) replica(store world.NodeID, id uint64) *replica {
	if s := pc.stores[store]; s != nil {
		return s.replicas[id]
	}
	return nil
}

// getOrCreate returns the value of a key, which it first sets to a zero value if it is absent.
func getOrCreate[K comparable, V any](m map[K]*V, key K) *V {
	v := m[key]
	if v == nil {
		v = new(V)
		m[key] = v
	}
	return v
}

// extentOf returns the high-water marks of a region on the store of m.
func (pc *preconditions) extentOf(id uint64, m *metapb.Peer) *extent {
	return getOrCreate(pc.extents, peerKey{store: world.NodeID(m.GetStoreId()), region: id})
}

// term returns r's current term.
func (pc *preconditions) term(r *replica) uint64 {
	return pc.peer(r.store.Store, r.region.GetId()).hard.term
}

// mayLead reports whether r was elected in its current term. It may have stepped down since.
func (pc *preconditions) mayLead(r *replica) bool {
	return r.leaderTerm != 0 && r.leaderTerm == pc.term(r)
}

// self returns r's entry in its descriptor, or nil if r was removed from the region.
func (r *replica) self() *metapb.Peer { return region.FindPeer(r.region, uint64(r.store.Store)) }

// truncate records that r's log starts after index.
func (r *replica) truncate(index uint64) {
	r.truncated = index
	r.extent.truncated = max(r.extent.truncated, index)
	r.extent.last = max(r.extent.last, index)
}

// advance records a committed descriptor.
func (l *lineage) advance(desc *metapb.Region) {
	if !epochOf(desc).Before(epochOf(l.latest)) {
		l.latest = desc
	}
}

// adopt records a store's descriptor of a region and returns the replica, or nil on PD's bus.
func (pc *preconditions) adopt(store world.NodeID, desc *metapb.Region) *replica {
	s := pc.stores[store]
	if s == nil {
		return nil
	}
	id := desc.GetId()
	r := s.replicas[id]
	if r == nil {
		r = &replica{
			store:       s,
			lineage:     getOrCreate(pc.lineages, id),
			extent:      getOrCreate(pc.extents, peerKey{store: store, region: id}),
			applied:     logPosition{index: raft.InitialIndex},
			quarantined: map[uint64]bool{},
		}
		r.truncate(raft.InitialIndex)
		s.replicas[id] = r
	}
	r.region = desc
	r.changedTick = s.ticks
	r.peer = cmp.Or(r.self().GetId(), r.peer)
	r.lineage.advance(desc)
	r.extent.peer = max(r.extent.peer, r.self().GetId())
	return r
}

// trackReplicas maintains the stores and the descriptors of their replicas.
func (pc *preconditions) trackReplicas() {
	event.On(&pc.Configured, func(e event.Configured) {
		old := pc.stores[e.Store]
		pc.stores[e.Store] = &storeModel{
			hasRestarted: old != nil && (old.hasRestarted || len(old.endpoints) > 0),
			Configured:   e,
			storeCauses:  storeCauses{timestampCalls: map[uint64]bool{}, lowDisks: map[world.NodeID]bool{}},
			replicas:     map[uint64]*replica{},
			endpoints:    map[uint64]*endpoint{},
			corruptPeers: map[uint64]uint64{},
		}
	})
	event.On(&pc.Ticked, func(e event.Ticked) { pc.stores[e.Store].ticks++ })
	event.On(&pc.Started, func(e event.Started) {
		if r := pc.adopt(e.Store, e.Region); r != nil {
			r.applied.index = e.Applied
			r.truncate(e.Truncated)
		}
	})
	event.On(&pc.RegionChanged, func(e event.RegionChanged) { pc.adopt(e.Store, e.Region) })
	event.On(&pc.Elected, func(e event.Elected) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			r.leaderTerm = e.Term
			r.choices = nil
		}
	})
	event.On(&pc.PeerSuspected, func(e event.PeerSuspected) { pc.stores[e.Store].corruptPeers[e.Region] = e.Peer })
	event.On(&pc.Quarantined, func(e event.Quarantined) {
		if s := pc.stores[e.Store]; s != nil {
			delete(s.replicas, e.Region.GetId())
			s.corruptPeers[e.Region.GetId()] = e.Peer
		}
	})
}

// trackLogs maintains the bounds of the replicas' logs.
func (pc *preconditions) trackLogs() {
	event.On(&pc.Appended, func(e event.Appended) {
		r := pc.replica(e.Store, e.Region)
		if r == nil {
			return
		}
		r.last = e.Index
		r.extent.last = max(r.extent.last, e.Index)
		if e.Payload.ConfChange {
			r.confChange = logPosition{index: e.Index, term: e.Term}
		}
	})
	event.On(&pc.SnapshotApplied, func(e event.SnapshotApplied) {
		if r := pc.replica(e.Store, e.Region.GetId()); r != nil {
			r.applied = logPosition{index: e.Index, term: e.Term}
			r.last = e.Index
			r.truncate(e.Index)
		}
	})
}

// trackQuarantines records the members of each replica's region that report their quarantine to it.
func (pc *preconditions) trackQuarantines() {
	event.On(&pc.PacketReceived, func(e event.PacketReceived) {
		for _, m := range e.Packet.GetRaft() {
			if m.GetExtra().GetQuarantined() == nil || m.GetToPeer().GetStoreId() != uint64(e.Store) {
				continue
			}
			r, from := pc.replica(e.Store, m.GetRegionId()), m.GetFromPeer().GetId()
			if r != nil && region.FindPeerByID(r.region, from) != nil {
				r.quarantined[from] = true
			}
		}
	})
}
