package invariants

import (
	"fmt"
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/raft"
)

// A hibernating peer relies on the liveness messages between stores. This file follows those
// messages, and thus knows when a peer may hibernate, when it may wake, and when it must. A store
// gives another the benefit of the doubt when it starts to monitor it, at a time that the model can
// only bound.

var checkWaking = newCheck("peer wakes or is woken wrongly",
	"A store wakes a hibernating peer only for a reason and at a bounded rate, and responds to the messages "+
		"on which other hibernating peers rely.")

// missedRenewalsMax is the number of a hibernating leader's reports after which it may miss its
// followers.
const missedRenewalsMax = 3

// link is a store's knowledge of another store.
type link struct {
	health reportedHealth
	// dependents holds the hibernating replicas that rely on the other store, by region.
	dependents map[uint64]*replica
	// neededSince is the tick since which it has had any.
	neededSince uint64
	// probedAt is the tick of the last liveness message that was no answer, and probedSince the
	// tick since which those have been regular.
	probedAt, probedSince uint64
	// heardNonce and heardTick identify the latest liveness message from the other store.
	heardNonce, heardTick uint64
	// provenAt is the highest tick that the other store has echoed.
	provenAt uint64
	// nonce is that of the message with this echo. isSettled is true if the store has certainly
	// accepted it.
	nonce     uint64
	isSettled bool
	// isMissed is true if a leader has hibernated without its follower there, which has not
	// returned since.
	isMissed bool
}

// link returns the store's knowledge of another store.
func (s *storeModel) link(store uint64) *link { return getOrCreate(s.links, store) }

// probeTicks returns the interval of a store's liveness messages.
func (s *storeModel) probeTicks() uint64 { return max(s.HeartbeatTicks, s.ElectionTicks/4) }

// mayFindSilent reports whether the store has probed another for an election timeout without an
// echo.
func (s *storeModel) mayFindSilent(l *link) bool {
	aliveAt := max(l.provenAt, l.probedSince-min(l.probedSince, s.probeTicks()))
	return s.ticks-l.probedAt <= s.probeTicks() && s.ticks-aliveAt >= s.ElectionTicks
}

// sleep is the state of a replica's latest hibernation, and of its attempt at one.
type sleep struct {
	// busyAt is the last tick at which the leader has accepted a request or appended an entry.
	busyAt uint64
	// requestedAt is the tick of its last request for consent. isUndisturbed is true if nothing
	// that may end such a request has happened since, and consented lists the peers that have
	// responded.
	requestedAt   uint64
	isUndisturbed bool
	consented     []uint64
	// leaderStore has sent the follower its last valid request, in the turn before invitedUntil.
	leaderStore, invitedUntil uint64

	// since is the tick at which the replica began to hibernate.
	since uint64
	// absent lists the stores of the members without whose consent the leader hibernates.
	absent []uint64
	// reports counts the leader's heartbeats since then.
	reports int
	// mayWake is true if a reason to wake may have arisen, and mustWake is one that certainly has,
	// or "".
	mayWake  bool
	mustWake string
}

// owedMessage is a liveness message to a store, or a wake-up of a peer, that must be sent in this
// turn.
type owedMessage struct{ store, peer uint64 }

// watchHibernation checks how peers enter and leave their hibernation.
func (pc *preconditions) watchHibernation() {
	pc.trackActivity()
	pc.trackDependents()
	pc.trackLocalDisturbances()
	event.On(&pc.PacketReceived, func(e event.PacketReceived) {
		s := pc.stores[e.Store]
		if a := e.Packet.GetAlive(); a != nil {
			s.onAlive(a)
		}
		for _, m := range e.Packet.GetRaft() {
			if m.GetExtra() != nil && m.GetToPeer().GetStoreId() == uint64(e.Store) {
				pc.onExtraMessage(s, m)
			}
		}
	})
	event.On(&pc.MessageSent, func(e event.PeerMessage) {
		if e.Raft == nil {
			pc.onExtraMessageSent(pc.stores[e.Store], e.Envelope)
		}
	})
	event.On(&pc.AliveSent, pc.onAliveSent)
	pc.onAction(&pc.WakeAdmitted, func(r *replica) {
		r.store.upkeep.wakes++
		if r.store.hasExactClock() {
			pc.verify(checkWaking, r, "woke the peer", pc.objectToWaking(r))
		}
	})
	event.On(&pc.Load, func(e event.Load) {
		s := pc.stores[e.Store]
		if s == nil {
			return
		}
		u := &s.upkeep
		if u.wakes > int(s.WakesPerTick) {
			pc.verifyStore(checkWaking, s, fmt.Sprintf("woke %d peers in one tick", u.wakes),
				fmt.Sprintf("the limit is %d", s.WakesPerTick))
		}
		if len(u.owed) > 0 {
			pc.verifyStore(checkWaking, s, "ended its turn",
				fmt.Sprintf("a hibernating peer on store %d awaits its response", u.owed[0].store))
		}
		u.owed = nil
	})
}

// trackActivity records the events that postpone the hibernation of a leader.
func (pc *preconditions) trackActivity() {
	disturb := func(r *replica) { r.sleep.isUndisturbed = false }
	occupy := func(r *replica) {
		disturb(r)
		r.sleep.busyAt = r.store.ticks
	}
	event.On(&pc.RequestStarted, func(e event.RequestStarted) { pc.withReplica(e.Store, e.Context.GetRegionId(), occupy) })
	event.On(&pc.Appended, func(e event.Appended) { pc.withReplica(e.Store, e.Region, occupy) })
	event.On(&pc.PacketReceived, func(e event.PacketReceived) {
		if command := e.Packet.GetPd().GetRegionHeartbeat(); command != nil {
			pc.withReplica(e.Store, command.GetRegionId(), disturb)
		}
	})
	pc.onAction(&pc.SpaceLacked, disturb)
}

// trackDependents checks each hibernation, and maintains the dependents of each link.
func (pc *preconditions) trackDependents() {
	event.On(&pc.Hibernated, func(e event.Hibernation) {
		r := pc.replica(e.Store, e.Region)
		if r == nil {
			return
		}
		s, z := r.store, &r.sleep
		*z = sleep{since: s.ticks, consented: z.consented, leaderStore: z.leaderStore, invitedUntil: z.invitedUntil}
		for _, m := range r.region.GetPeers() {
			store := m.GetStoreId()
			if store == uint64(s.Store) || (!e.Leader && store != z.leaderStore) {
				continue
			}
			l := s.link(store)
			if len(l.dependents) == 0 {
				l.dependents, l.neededSince = map[uint64]*replica{}, s.ticks
			}
			l.dependents[e.Region] = r
			if e.Leader && !slices.Contains(z.consented, m.GetId()) {
				z.absent = append(z.absent, store)
				l.isMissed = true
			}
		}
		z.consented = nil
		if s.hasExactClock() {
			pc.verify(checkHibernation, r, "let the peer hibernate", r.objectToMissingConsent(e.Leader))
		}
	})
	forget := func(s *storeModel, id uint64) {
		if s == nil {
			return
		}
		//tidy:maporder each link is changed independently
		for _, l := range s.links {
			delete(l.dependents, id)
		}
	}
	event.On(&pc.Woke, func(e event.Hibernation) { forget(pc.stores[e.Store], e.Region) })
	event.On(&pc.TombstoneWritten, func(e event.TombstoneWritten) { forget(pc.stores[e.Store], e.Region) })
	event.On(&pc.Quarantined, func(e event.Quarantined) { forget(pc.stores[e.Store], e.Region.GetId()) })
}

// trackLocalDisturbances records the reasons to wake that arise within a store.
func (pc *preconditions) trackLocalDisturbances() {
	event.On(&pc.DiskJudged, func(e event.DiskJudged) {
		s := pc.stores[e.Store]
		s.upkeep.judgments++
		if s.health.isSlow() {
			s.upkeep.slowUntil = s.ticks + 1
		}
	})
	event.On(&pc.Ticked, func(e event.Ticked) {
		s := pc.stores[e.Store]
		// The disk is also judged in each tick that a stall drops.
		if dropped := s.upkeep.judgments - min(s.upkeep.judgments, s.ticks-1, 1); dropped >= s.ElectionTicks {
			//tidy:maporder each replica is changed independently
			for _, r := range s.replicas {
				r.sleep.mustWake = "its store has been stalled for an election timeout"
			}
		}
		s.upkeep.judgments = 0
		s.upkeep.wakes = 0
	})
	// A peer that a client or a candidate needs does not wait for its turn.
	event.On(&pc.RequestFailed, func(e event.RequestFailed) { pc.stores[e.Store].upkeep.wakes-- })
	event.On(&pc.MessageAccepted, func(e event.PeerMessage) {
		if raft.KindOf(e.Raft.(*raft.Message)) == raft.KindVote {
			pc.stores[e.Store].upkeep.wakes--
		}
	})
}

// objectToMissingConsent objects unless a follower hibernates at the request of its leader, and a
// leader with the consent of a majority and of all followers that are not silent.
func (r *replica) objectToMissingConsent(isLeader bool) string {
	s := r.store
	if !isLeader {
		if r.sleep.invitedUntil <= s.turn {
			return "no leader with its term and log has requested that"
		}
		return ""
	}
	for _, store := range r.sleep.absent {
		heard := getOrCreate(r.contacts, region.FindPeer(r.region, store).GetId()).raftTick
		if s.ticks-heard < s.ElectionTicks || !s.mayFindSilent(s.link(store)) {
			return fmt.Sprintf("the peer on store %d has not consented, and is not silent", store)
		}
	}
	if !isMajority(r.region, func(m *metapb.Peer) bool { return !slices.Contains(r.sleep.absent, m.GetStoreId()) }) {
		return "no majority has consented"
	}
	return ""
}

// onExtraMessage records a message outside of Raft that a store is about to handle.
func (pc *preconditions) onExtraMessage(s *storeModel, m *ordealpb.RaftMessage) {
	r, from, h := s.replicas[m.GetRegionId()], m.GetFromPeer(), m.GetExtra().GetHibernate()
	isRecipient := r != nil && r.self().GetId() == m.GetToPeer().GetId()
	isCurrent := isRecipient && h.GetTerm() == pc.term(r) && h.GetLastIndex() == max(r.last, r.applied.index)
	switch {
	case isRecipient && m.GetExtra().GetWake() != nil:
		r.sleep.mustWake = "another peer has sent it a wake-up"
	case r != nil && m.GetExtra().GetHashReport() != nil:
		pc.onHashReport(r, from.GetId(), m.GetExtra().GetHashReport().GetIndex())
	case h == nil:
	case !h.GetConsent() && isCurrent:
		r.sleep.leaderStore, r.sleep.invitedUntil = from.GetStoreId(), s.turn+1
	case !h.GetConsent():
	case isCurrent && pc.isActingLeader(r):
		if !r.hibernating && !slices.Contains(r.sleep.consented, from.GetId()) {
			r.sleep.consented = append(r.sleep.consented, from.GetId())
		}
	case r == nil || (r.self() != nil && region.FindPeerByID(r.region, from.GetId()) != nil):
		// The follower hibernates with a leader that no longer exists as the follower knows it.
		s.upkeep.owed = append(s.upkeep.owed, owedMessage{store: from.GetStoreId(), peer: from.GetId()})
	}
}

// onExtraMessageSent checks a message about hibernation that a store sends.
func (pc *preconditions) onExtraMessageSent(s *storeModel, m *ordealpb.RaftMessage) {
	if to := m.GetToPeer(); m.GetExtra().GetWake() != nil {
		s.upkeep.owed = xslices.Without(s.upkeep.owed, owedMessage{store: to.GetStoreId(), peer: to.GetId()})
	}
	r, h := s.replicas[m.GetRegionId()], m.GetExtra().GetHibernate()
	if r == nil || h == nil {
		return
	}
	z := &r.sleep
	if h.GetConsent() {
		r.schedule.finish(dutyRenew)
		if !r.hibernating || pc.isActingLeader(r) {
			pc.verify(checkHibernation, r, "consented to hibernate", "it is no hibernating follower")
		}
		return
	}
	if z.requestedAt == s.ticks {
		return // the request goes to several followers
	}
	objection := ""
	switch idle := s.ticks - max(z.busyAt, r.activeSince); {
	case s.HibernateTicks == 0:
		objection = "hibernation is disabled"
	case idle < s.HibernateTicks:
		objection = fmt.Sprintf("it has been idle for %d ticks, want %d", idle, s.HibernateTicks)
	case z.isUndisturbed && s.ticks-z.requestedAt < s.ElectionTicks/2*2:
		objection = fmt.Sprintf("its followers have had too few heartbeats since its request %d ticks ago",
			s.ticks-z.requestedAt)
	}
	if s.hasExactClock() {
		pc.verify(checkHibernation, r, "requested hibernation", objection)
	}
	z.requestedAt, z.isUndisturbed, z.consented = s.ticks, true, nil
}

// onAliveSent records a liveness message, and checks that it is due.
func (pc *preconditions) onAliveSent(e event.AliveSent) {
	s := pc.stores[e.Store]
	l := s.link(uint64(e.To))
	s.upkeep.owed = xslices.Without(s.upkeep.owed, owedMessage{store: uint64(e.To)})
	if e.Message.GetAnswer() {
		return
	}
	switch elapsed := s.ticks - l.probedAt; {
	case elapsed > s.probeTicks():
		l.probedSince = s.ticks
	case elapsed < s.probeTicks() && s.hasExactClock():
		pc.verifyStore(checkWaking, s, "sent a liveness message", fmt.Sprintf("its last one is %d ticks old", elapsed))
	}
	l.probedAt = s.ticks
}

// onAlive records a liveness message from another store, which may reveal its restart or its
// return.
func (s *storeModel) onAlive(a *ordealpb.StoreAlive) {
	l := s.link(a.GetStoreId())
	if a.GetNonce() != l.heardNonce || a.GetTick() > l.heardTick {
		l.heardNonce, l.heardTick = a.GetNonce(), a.GetTick()
	}
	if len(l.dependents) == 0 && !a.GetAnswer() {
		s.upkeep.owed = append(s.upkeep.owed, owedMessage{store: a.GetStoreId()})
	}
	if a.GetEchoNonce() != s.Nonce || a.GetEcho() <= l.provenAt {
		return
	}
	isRecent := s.ticks-min(s.ticks, a.GetEcho()) < s.ElectionTicks
	mayHaveReturned := isRecent && (l.isMissed || s.mayFindSilent(l))
	hasRestarted := l.isSettled && a.GetNonce() != l.nonce
	mayHaveRestarted := !l.isSettled || hasRestarted
	l.provenAt, l.nonce, l.isMissed = a.GetEcho(), a.GetNonce(), l.isMissed && !isRecent
	if !mayHaveReturned && !mayHaveRestarted {
		return
	}

	// The store ignores an echo from before it began to monitor the sender.
	isAccepted := false
	//tidy:maporder the result does not depend on the order
	for _, r := range l.dependents {
		isAccepted = isAccepted || a.GetEcho() > r.sleep.since
	}
	l.isSettled = isAccepted || !mayHaveRestarted
	//tidy:maporder each replica is changed independently
	for _, r := range l.dependents {
		switch {
		case hasRestarted && isAccepted:
			r.sleep.mustWake = fmt.Sprintf("store %d has restarted", a.GetStoreId())
		case mayHaveReturned && slices.Contains(r.sleep.absent, a.GetStoreId()):
			r.sleep.mustWake = fmt.Sprintf("store %d, without which it hibernates, has returned", a.GetStoreId())
		case mayHaveRestarted || !region.IsVoter(region.FindPeer(r.region, a.GetStoreId())):
			r.sleep.mayWake = true // a learner cannot wake its leader by campaigning
		}
	}
}

// objectToWaking objects if the store has no reason to wake r.
func (pc *preconditions) objectToWaking(r *replica) string {
	s, z := r.store, &r.sleep
	isAlive := func(m *metapb.Peer) bool { return !s.mayFindSilent(s.link(m.GetStoreId())) }
	switch {
	case z.mayWake || z.mustWake != "":
	case !pc.isActingLeader(r):
		if !s.mayFindSilent(s.link(z.leaderStore)) {
			return "the store of its leader is alive, and has not restarted"
		}
	case isMajority(r.region, isAlive) && z.reports < missedRenewalsMax && s.upkeep.slowUntil <= z.since:
		return "a majority of its stores is alive, and none has restarted or returned"
	}
	return ""
}

// reasonToWake returns the reason that the hibernating replica r must wake, or "".
func (pc *preconditions) reasonToWake(r *replica) string {
	s, z := r.store, &r.sleep
	isAlive := func(store uint64) bool {
		isSilent := s.ticks-max(s.link(store).provenAt, z.since) >= s.ElectionTicks || slices.Contains(z.absent, store)
		return store == uint64(s.Store) || !isSilent
	}
	switch leads := pc.isActingLeader(r); {
	case !leads && !isAlive(z.leaderStore):
		return "the store of its leader is silent"
	case leads && !isMajority(r.region, func(m *metapb.Peer) bool { return isAlive(m.GetStoreId()) }):
		return "the stores of its majority are silent"
	}
	return z.mustWake
}
