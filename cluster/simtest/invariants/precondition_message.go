package invariants

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/raft"
)

var checkMessage = newCheck("message handled without its precondition",
	"A peer accepts only its own messages, keeps its lease promises, and is silent while it hibernates.")

// endpoint is the message state of a peer, which need not be initialized.
type endpoint struct {
	// peer is the ID of the peer.
	peer uint64
	// promisedUntil is the tick before which a leader's lease may rely on the peer not to vote.
	promisedUntil uint64
	// turn is the store's turn to which the remaining fields refer.
	turn uint64
	// sent counts the Raft messages that the peer has sent.
	sent uint64
	// barred lists the candidates whose vote requests the peer's promise forbids it to grant.
	barred []uint64
	// eligible lists the candidates of all other vote requests.
	eligible []uint64
}

// endpointOf returns the state of a message's local peer in the current turn.
func (s *storeModel) endpointOf(e event.PeerMessage) *endpoint {
	p := getOrCreate(s.endpoints, e.Envelope.GetRegionId())
	if p.peer != e.Peer {
		*p = endpoint{peer: e.Peer}
		if s.hasRestarted { // the peer may have made a promise just before
			p.promisedUntil = s.ElectionTicks - 1
		}
	}
	if p.turn != s.turn {
		*p = endpoint{peer: p.peer, promisedUntil: p.promisedUntil, turn: s.turn}
	}
	return p
}

// watchMessages checks the messages between peers.
func (pc *preconditions) watchMessages() {
	event.On(&pc.Load, func(e event.Load) {
		if s := pc.stores[e.Store]; s != nil {
			s.turn++
			s.turnTick = s.ticks
		}
	})
	// A suspended store publishes no ticks, so the model no longer knows when its promises end.
	event.On(&pc.Resumed, func(e event.Resumed) {
		pc.stores[e.Store].LeaseReads = false
	})
	// The child of a split may replace an uninitialized peer with its ID, and has its own
	// allowance.
	event.On(&pc.Split, func(e event.Split) {
		s := pc.stores[e.Store]
		if s == nil {
			return
		}
		for _, part := range e.Parts {
			if p := s.endpoints[part.GetId()]; p != nil {
				p.sent = 0
			}
		}
	})
	event.On(&pc.MessageCreatedPeer, func(e event.PeerMessage) {
		pc.verifyMessage(e, "created the recipient", objectToCreation(e.Raft.(*raft.Message)))
	})
	event.On(&pc.MessageAccepted, pc.onMessageAccepted)
	event.On(&pc.MessageSent, pc.onMessageSent)
}

// verifyMessage counts a check of a message, and records a violation if the objection is not empty.
func (pc *preconditions) verifyMessage(e event.PeerMessage, decision, objection string) {
	pc.countCheck(checkMessage)
	if objection == "" {
		return
	}
	m := e.Envelope
	pc.fail(checkMessage,
		untimedEvent("%s had a %v from peer %d to peer %d", phrase.Region(m.GetRegionId()),
			e.Raft.(*raft.Message).GetType(), m.GetFromPeer().GetId(), m.GetToPeer().GetId()),
		pc.eventNow("%s %s, although %s", phrase.Store(e.Store), decision, objection))
}

// objectToCreation returns the reason that msg must not create its recipient, or "".
func objectToCreation(msg *raft.Message) string {
	if kind := raft.KindOf(msg); kind != raft.KindVote && kind != raft.KindHeartbeat {
		return "such a message lacks the region's range"
	}
	return ""
}

// onMessageAccepted checks an incoming Raft message, and records whether a vote may be granted.
func (pc *preconditions) onMessageAccepted(e event.PeerMessage) {
	msg := e.Raft.(*raft.Message)
	pc.verifyMessage(e, "accepted it", pc.objectToAccepting(e, msg))
	if raft.KindOf(msg) != raft.KindVote {
		return
	}
	s := pc.stores[e.Store]
	p := s.endpointOf(e)
	candidate := e.Envelope.GetFromPeer().GetId()
	// Only the vote requests of a leader transfer have a context. They are exempt from promises.
	if s.LeaseReads && s.ticks < p.promisedUntil && len(msg.GetContext()) == 0 {
		p.barred = append(p.barred, candidate)
	} else {
		p.eligible = append(p.eligible, candidate)
	}
}

// objectToAccepting returns the reason that a peer must drop an incoming message, or "".
func (pc *preconditions) objectToAccepting(e event.PeerMessage, msg *raft.Message) string {
	m := e.Envelope
	if to := m.GetToPeer(); to.GetId() != e.Peer || to.GetStoreId() != uint64(e.Store) {
		return fmt.Sprintf("it is not addressed to the local peer %d", e.Peer)
	}
	if raft.KindOf(msg) != raft.KindVote {
		return ""
	}
	r := pc.replica(e.Store, m.GetRegionId())
	if r == nil || m.GetRegionEpoch().GetConfVer() > epochOf(r.region).ConfVer {
		return "" // the candidate may have been added since
	}
	if region.FindPeerByID(r.region, m.GetFromPeer().GetId()) == nil {
		return "the candidate was removed from " + names.Describe(r.region)
	}
	return ""
}

// onMessageSent checks an outgoing message, and records the promise that it implies.
func (pc *preconditions) onMessageSent(e event.PeerMessage) {
	s := pc.stores[e.Store]
	r := s.replicas[e.Envelope.GetRegionId()]
	if h := e.Envelope.GetExtra().GetHibernate(); h != nil && !h.GetConsent() && r != nil {
		objection := cmp.Or(r.objectToService(), pc.objectToHibernation(r, true /* leader */))
		pc.verify(checkHibernation, r, "requested hibernation", objection)
	}
	msg, isRaft := e.Raft.(*raft.Message)
	if !isRaft {
		return
	}

	p := s.endpointOf(e)
	p.sent++
	if raft.IsReadRoundAck(msg) {
		p.promisedUntil = s.turnTick + s.ElectionTicks
	}
	to := e.Envelope.GetToPeer().GetId()
	grants := raft.IsVoteGranted(msg) || raft.IsPreVoteGranted(msg)
	objection := ""
	switch {
	case grants && slices.Contains(p.barred, to) && !slices.Contains(p.eligible, to):
		objection = "a lease may rely on the sender's promise not to vote"
	case e.Envelope.GetToPeer() == nil:
		objection = "the recipient is unknown"
	case s.corruptPeers[e.Envelope.GetRegionId()] == e.Peer:
		objection = "the sender's data is corrupt"
	case r != nil && r.hibernating:
		objection = "the sender hibernates"
	case raft.KindOf(msg) == raft.KindSnapshot && len(msg.GetSnapshot().GetData()) == 0:
		objection = "no snapshot was built"
	case r != nil && r.owesCommitHint(msg) && msg.GetCommit() < r.applied.index:
		objection = fmt.Sprintf("its commit hint is index %d, want %d", msg.GetCommit(), r.applied.index)
	case p.sent > s.MessagesPerTurnMax:
		objection = fmt.Sprintf("the sender has reached its limit of %d messages per turn", s.MessagesPerTurnMax)
	}
	pc.verifyMessage(e, "sent it", objection)
}

// owesCommitHint reports whether a message of r must name its last applied entry. Otherwise a candidate
// and a learner that disagree about a membership change could block each other forever.
func (r *replica) owesCommitHint(msg *raft.Message) bool {
	if r.changedTick == r.store.ticks {
		return false // the message may precede a snapshot that r has just applied
	}
	return raft.KindOf(msg) == raft.KindVote || (raft.IsVoteRefusal(msg) && r.self().GetRole() == metapb.PeerRole_Learner)
}
