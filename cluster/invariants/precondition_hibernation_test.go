package invariants

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/event"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/world"
)

func endsItsTurn(f fixture) { event.Publish(&f.Load, event.Load{Store: 1}) }

func hibernatesAsLeader(f fixture) {
	event.Publish(&f.Hibernated, event.Hibernation{Store: 1, Region: leftID, Leader: true})
}

func hibernatesAsFollower(f fixture) {
	event.Publish(&f.Hibernated, event.Hibernation{Store: 1, Region: leftID})
}

func wakes(f fixture) { event.Publish(&f.Woke, event.Hibernation{Store: 1, Region: leftID}) }

func watchesHibernation(f fixture) {
	s := f.stores[1]
	s.HibernateTicks, s.WakesPerTick = 3, 1
	f.watchHibernation()
}

// extra returns a message outside of Raft between two peers of the left region.
func extra(from, to uint64, body proto.Message) *ordealpb.RaftMessage {
	m := envelope(from, to)
	m.Extra = wire.Wrap(&ordealpb.ExtraMessage{}, body)
	return m
}

func receivesExtra(from uint64, body proto.Message) action {
	return receives(&ordealpb.StorePacket{Raft: []*ordealpb.RaftMessage{extra(from, 11, body)}})
}

func sendsExtra(to uint64, body proto.Message) action {
	return func(f fixture) {
		event.Publish(&f.MessageSent, event.PeerMessage{Store: 1, Peer: 11, Envelope: extra(11, to, body)})
	}
}

func consents(peer uint64) action {
	return receivesExtra(peer, &ordealpb.Hibernate{Consent: true, Term: 6, LastIndex: 6})
}

// isInvited makes store 1 a follower of the left region, whose leader on store 2 requests
// hibernation.
func isInvited(f fixture) {
	follows(f)
	receivesExtra(12, &ordealpb.Hibernate{Term: 6, LastIndex: 6})(f)
}

// sendsProbes makes store 1 send liveness messages to the other two.
func sendsProbes(f fixture) {
	s := f.stores[1]
	for _, to := range []world.NodeID{2, 3} {
		l := s.link(uint64(to))
		m := &ordealpb.StoreAlive{StoreId: 1, Tick: s.ticks, EchoNonce: l.heardNonce, Echo: l.heardTick}
		m.SyncMillis, m.DiskHealth = s.health.disk.SyncMillis, s.health.disk.Health
		event.Publish(&f.AliveSent, event.AliveSent{Store: 1, To: to, Message: m})
	}
}

// probes lets an even number of ticks pass, in which store 1 probes the others.
func probes(ticks int) action {
	return func(f fixture) {
		for range ticks / 2 {
			waits(2)(f)
			sendsProbes(f)
		}
	}
}

// echoes makes an incarnation of a store echo the current tick of store 1.
func echoes(store, nonce uint64) action {
	return func(f fixture) {
		alive := &ordealpb.StoreAlive{StoreId: store, Nonce: nonce, Answer: true, Echo: f.stores[1].ticks}
		receives(&ordealpb.StorePacket{Alive: alive})(f)
	}
}

func TestEnteringHibernation(t *testing.T) {
	t.Parallel()
	watches, requests := watchesHibernation, sendsExtra(12, &ordealpb.Hibernate{})
	expectObjection(t, checkHibernation, "idle for 2 ticks, want 3", watches, waits(2), requests)
	expectObjection(t, checkHibernation, "request 9 ticks ago",
		watches, waits(3), requests, waits(10), requests, waits(9), requests)
	expectObjection(t, nil, "", watches, consents(12), consents(13), hibernatesAsLeader)
	expectObjection(t, nil, "", watches, probes(10), consents(12), hibernatesAsLeader)
	expectObjection(t, checkHibernation, "store 3 has not consented", watches, waits(10), consents(12), hibernatesAsLeader)
	expectObjection(t, checkHibernation, "no majority", watches, probes(10), hibernatesAsLeader)
	expectObjection(t, checkHibernation, "no leader with its term", watches, isInvited, endsItsTurn, hibernatesAsFollower)
	renews := sendsExtra(12, &ordealpb.Hibernate{Consent: true})
	expectObjection(t, checkHibernation, "no hibernating follower",
		watches, isInvited, hibernatesAsFollower, renews, wakes, renews)
}

func TestWaking(t *testing.T) {
	t.Parallel()
	watches := watchesHibernation
	isWoken := func(f fixture) { event.Publish(&f.WakeAdmitted, event.PeerAction{Store: 1, Region: leftID}) }
	sleeps := func(f fixture) {
		isInvited(f)
		hibernatesAsFollower(f)
	}
	expectObjection(t, checkWaking, "its leader is alive", watches, sleeps, probes(8), isWoken)
	expectObjection(t, checkWaking, "woke 2 peers", watches, sleeps, probes(10), isWoken, endsItsTurn, isWoken, endsItsTurn)
	expectObjection(t, checkWaking, "majority of its stores is alive",
		watches, consents(12), consents(13), hibernatesAsLeader, probes(8), isWoken)
	expectObjection(t, checkWaking, "1 ticks old", watches, probes(2), waits(1), func(f fixture) {
		event.Publish(&f.AliveSent, event.AliveSent{Store: 1, To: 2, Message: &ordealpb.StoreAlive{StoreId: 1, Tick: 3}})
	})

	isProbed := receives(&ordealpb.StorePacket{Alive: &ordealpb.StoreAlive{StoreId: 2}})
	expectObjection(t, checkWaking, "store 2 awaits", watches, isProbed, probes(2), endsItsTurn, isProbed, endsItsTurn)
	isRenewedLate := receivesExtra(13, &ordealpb.Hibernate{Consent: true, Term: 5, LastIndex: 6})
	expectObjection(t, checkWaking, "store 3 awaits",
		watches, isRenewedLate, sendsExtra(13, &ordealpb.Wake{}), endsItsTurn, isRenewedLate, endsItsTurn)
}
