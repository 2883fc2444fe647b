package invariants

import (
	"cmp"

	"ordeal/cluster/internal/names"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/raft"
	"ordeal/world"
)

// A store that skips a precondition often does damage only after further faults. The files
// precondition*.go therefore check each decision when it is made. They keep their own model of the
// replicas, and share no logic with the store's guards. Where the model cannot know what a leader
// knows, it assumes the best case. See docs/decisions/invariants.md.

// preconditions is the model against which decisions are checked.
type preconditions struct {
	*Observer
	// stores holds the current incarnation of each store. PD's members have none.
	stores map[world.NodeID]*storeModel
	// wasFull holds the stores that have ever measured less than three quarters of their reserve.
	// Other stores may not have learned that this has ended.
	wasFull map[world.NodeID]bool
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
	// hasResumed is true if the store has been suspended, during which it published no ticks.
	hasResumed bool
	// current holds the demands and the output of the current turn.
	current turnLog
	// streams holds the snapshots that the store sends and receives.
	streams streams
	// absorbed holds the regions that the store has merged into their targets.
	absorbed map[uint64]bool
	// hasForgotten is true once a merge history on the store lacks old merges, and so may prove nothing.
	hasForgotten bool
	// frozenLeaders lists the replicas that may lead a frozen region.
	frozenLeaders []*replica
	// reads holds the tick at which each pending read was accepted.
	reads map[*ordealpb.Request]uint64
	// rehearsal describes the next entry that the store applies. Its Report is nil if there is none.
	rehearsal event.RecoveryRehearsed
	// health is what the store's heartbeats and messages must reflect.
	health health
	// links holds the store's knowledge of other stores, by ID.
	links map[uint64]*link
	// upkeep is the state of the store's background work.
	upkeep upkeep
	// hot is the region that the store may split because of its load.
	hot hotRegion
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
	// snapshot is the index of the snapshot that was built last, or 0.
	snapshot uint64
	// overBudget is the index of the last compaction that the store's budget for logs has forced.
	overBudget uint64
	// prediction describes the entry that is being applied.
	prediction prediction
	// activeSince is the tick of the last election or wake-up, from which silence counts.
	activeSince uint64
	// lastMessage is the tick at which the replica was initialized or last accepted a Raft message.
	lastMessage uint64
	// proposingUntil is the first turn after that of the replica's last proposal, or 0.
	proposingUntil uint64
	// contacts holds the replica's knowledge of other peers, by peer ID.
	contacts map[uint64]*contact
	// leaderTerm is the last term in which the replica was elected, or 0.
	leaderTerm uint64
	// deposedTerm is the last of those terms in which it has stepped down, or 0.
	deposedTerm uint64
	// follows is the ID of the other peer that the replica knows to lead, or 0.
	follows uint64
	// merging describes the replica's last steps in merges.
	merging mergeSteps
	// hibernating is true while the replica hibernates.
	hibernating bool
	// transfer is the leader transfer that the replica started last.
	transfer transfer
	// choices lists the unapplied entries in which the replica, as leader, chose commit timestamps.
	choices []timestampChoice
	// reporting is what the replica's heartbeats must reflect.
	reporting reporting
	// sizing is what the replica has measured of its region's size.
	sizing sizing
	// load is the replica's load in its store's current window.
	load windowLoad
	// sleep is the state of the replica's latest hibernation.
	sleep sleep
	// schedule is the state of the replica's periodic work.
	schedule schedule
	// following describes how the replica keeps up with its leader.
	following following
}

// contact is the knowledge that a replica has of another peer.
type contact struct {
	// tick is the time of the peer's last message, or of the last change of its role.
	tick uint64
	// raftTick is the time at which the replica last accepted a Raft message from the peer, or 0.
	raftTick uint64
	// acknowledged is the index in the peer's last acknowledgment of entries, and the leader's term.
	acknowledged logPosition
	// matched is the highest of the acknowledgments in the latest term.
	matched logPosition
	// quarantined is true if the peer has reported its quarantine.
	quarantined bool
	// stream is the index of the snapshot that is being sent to the peer, and the sender's term.
	stream logPosition
	// streamNeeded is the sender's truncated index at the start of that stream. A peer whose log
	// ends before it depends on the snapshot.
	streamNeeded uint64
	// abandoned is the last compaction that was allowed to drop entries which the peer needs, and
	// the leader's term. It is reset when the peer acknowledges that index.
	abandoned logPosition
}

func init() { register(watchPreconditions) }

// watchPreconditions checks the decisions of the stores.
func watchPreconditions(ob *Observer) {
	pc := newPreconditions(ob)
	pc.watchDueReports()
	pc.watchSizes()
	pc.watchLoad()
	pc.watchHealth()
	pc.watchHibernation()
	pc.watchDuties()
	pc.watchFollowers()
}

// newPreconditions returns an empty model that subscribes to the events of ob.
func newPreconditions(ob *Observer) *preconditions {
	pc := &preconditions{
		Observer: ob,
		stores:   map[world.NodeID]*storeModel{},
		wasFull:  map[world.NodeID]bool{},
		lineages: map[uint64]*lineage{},
		extents:  map[peerKey]*extent{},
		commands: map[uint64]*command{},
	}
	pc.trackReplicas()
	pc.trackLogs()
	pc.trackContacts()
	pc.trackRecoveries()
	pc.watchDemands()
	pc.watchRemovalDemands()
	pc.watchMergeDemands()
	pc.watchStreams()
	pc.watchRefusals()
	pc.watchProposals()
	pc.watchEntries()
	pc.watchMergeMessages()
	pc.watchDestruction()
	pc.watchService()
	pc.watchRequests()
	pc.watchMessages()
	pc.watchGarbageScans()
	pc.watchRecoverySteps()
	pc.watchReports()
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

// leads reports whether r was the leader when its store last looked at the Raft group.
func (r *replica) leads() bool { return r.leaderTerm != r.deposedTerm }

// isCurrent reports whether r is still in service.
func (r *replica) isCurrent() bool { return r.store.replicas[r.region.GetId()] == r }

// isActingLeader reports whether r leads, has not seen a later term, and is still a member. Only such a
// replica does the periodic work of a leader.
func (pc *preconditions) isActingLeader(r *replica) bool {
	return r.leads() && pc.mayLead(r) && r.self() != nil
}

// hasExactClock reports whether ticks equals the store's own clock, which also runs during a
// suspension.
func (s *storeModel) hasExactClock() bool { return !s.hasResumed && s.Attempt == 0 && !s.removed }

// onAction calls f for each action of a replica.
func (pc *preconditions) onAction(topic *event.Topic[event.PeerAction], f func(*replica)) {
	event.On(topic, func(e event.PeerAction) { pc.withReplica(e.Store, e.Region, f) })
}

// withReplica calls f with a region's replica on a store, if there is one.
func (pc *preconditions) withReplica(store world.NodeID, id uint64, f func(*replica)) {
	if r := pc.replica(store, id); r != nil {
		f(r)
	}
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
			contacts:    map[uint64]*contact{},
			lastMessage: s.ticks,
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
		pc.stores[e.Store] = &storeModel{
			Configured:   e,
			replicas:     map[uint64]*replica{},
			endpoints:    map[uint64]*endpoint{},
			corruptPeers: map[uint64]uint64{},
			absorbed:     map[uint64]bool{},
			reads:        map[*ordealpb.Request]uint64{},
			links:        map[uint64]*link{},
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
			r.follows = 0
		}
	})
	event.On(&pc.LeaderChanged, func(e event.LeaderChanged) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			r.deposedTerm = r.leaderTerm
			r.follows = e.Leader
			if e.Leader == r.transfer.to {
				r.transfer = transfer{} // it has succeeded
			}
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

// trackLogs maintains the bounds of the replicas' logs, and the snapshots that they send.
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
	// A leader publishes its unchanged state whenever it builds a snapshot.
	event.On(&pc.RegionState, func(e event.RegionState) {
		if r := pc.replica(e.Store, e.Region); r != nil && !e.Changed {
			r.snapshot = e.Index
		}
	})
	event.On(&pc.LogOverBudget, func(e event.LogOverBudget) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			r.overBudget = e.Index
		}
	})
	event.On(&pc.MessageAccepted, func(e event.PeerMessage) {
		r := pc.replica(e.Store, e.Envelope.GetRegionId())
		m, _ := e.Raft.(*raft.Message)
		if r == nil || !raft.IsAppendAck(m) {
			return
		}
		c := getOrCreate(r.contacts, m.GetFrom())
		if m.GetTerm() == c.abandoned.term && m.GetIndex() >= c.abandoned.index {
			c.abandoned = logPosition{}
		}
		if cmp.Or(cmp.Compare(m.GetTerm(), c.matched.term), cmp.Compare(m.GetIndex(), c.matched.index)) > 0 {
			c.matched = logPosition{index: m.GetIndex(), term: m.GetTerm()}
		}
	})
	event.On(&pc.StreamOpened, func(e event.SnapshotStream) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			c := getOrCreate(r.contacts, e.To)
			c.stream = logPosition{index: e.Index, term: pc.term(r)}
			c.streamNeeded = r.truncated
		}
	})
	event.On(&pc.StreamClosed, func(e event.SnapshotStream) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			getOrCreate(r.contacts, e.To).stream = logPosition{}
		}
	})
}

// trackContacts records the messages that each replica receives from the members of its region.
func (pc *preconditions) trackContacts() {
	activate := func(store world.NodeID, id uint64) {
		if r := pc.replica(store, id); r != nil {
			r.activeSince = r.store.ticks
		}
	}
	event.On(&pc.Elected, func(e event.Elected) { activate(e.Store, e.Region) })
	event.On(&pc.Woke, func(e event.Hibernation) { activate(e.Store, e.Region) })
	event.On(&pc.PacketReceived, func(e event.PacketReceived) {
		s := pc.stores[e.Store]
		for _, m := range e.Packet.GetRaft() {
			c := s.recordContact(m.GetRegionId(), m.GetFromPeer())
			if c != nil && m.GetExtra().GetQuarantined() != nil && m.GetToPeer().GetStoreId() == uint64(e.Store) {
				c.quarantined = true
			}
		}
		for _, chunk := range e.Packet.GetSnapshotChunks() {
			s.recordContact(chunk.GetRegionId(), chunk.GetFromPeer())
		}
		for _, ack := range e.Packet.GetSnapshotAcks() {
			s.recordContact(ack.GetRegionId(), ack.GetFromPeer())
		}
	})
}

// recordContact records a message for a region. It returns nil if the sender is not a member.
func (s *storeModel) recordContact(id uint64, from *metapb.Peer) *contact {
	r := s.replicas[id]
	if r == nil || region.FindPeerByID(r.region, from.GetId()) == nil {
		return nil
	}
	c := getOrCreate(r.contacts, from.GetId())
	c.tick = s.ticks
	return c
}

// silence returns the number of ticks for which the leader r has expected a message from m. A
// hibernating leader expects none.
func (r *replica) silence(m *metapb.Peer) uint64 {
	if m.GetId() == r.self().GetId() || r.hibernating {
		return 0
	}
	return r.store.ticks - max(r.activeSince, getOrCreate(r.contacts, m.GetId()).tick)
}

// matchOf returns the highest index that a peer has acknowledged in r's last term as the leader, or 0.
func (r *replica) matchOf(peer uint64) uint64 {
	if matched := getOrCreate(r.contacts, peer).matched; matched.term == r.leaderTerm {
		return matched.index
	}
	return 0
}

// knowsLogOf reports whether the leader r certainly knows that the member m has the entry at index. It
// forgets the log of a peer that is removed, even if the same ID is added again.
func (pc *preconditions) knowsLogOf(r *replica, m *metapb.Peer, index uint64) bool {
	wasRemoved := pc.extentOf(r.region.GetId(), m).removed >= m.GetId()
	return m.GetId() == r.peer || (!wasRemoved && r.matchOf(m.GetId()) >= index)
}
