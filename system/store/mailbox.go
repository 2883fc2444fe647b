package store

import (
	"sync" //tidy:sync the shards of a store run at the same time in the real world

	"ordeal/internal/proto/ordealpb"
	"ordeal/world"
)

// MailboxMax is how many parcels may wait for a shard. More are dropped, as by a network.
const MailboxMax = 4096

// mailboxes is how the shards of a store pass messages on that came to the wrong shard, and how a shard puts work off that
// needs an exclusive turn; see exclusive.go. A crash of the store loses it.
type mailboxes struct {
	mu    sync.Mutex
	boxes [][]shardMessage
}

// shardMessage is a message of a peer, a part of a packet, or an event.
type shardMessage struct {
	raft   *ordealpb.RaftMessage
	packet *ordealpb.StorePacket
	event  *world.Event
	// forwarded says that the parcel came to another shard first, perhaps after the turn began in which this shard
	// handles it.
	forwarded bool
}

func newMailboxes(shards int) *mailboxes { return &mailboxes{boxes: make([][]shardMessage, shards)} }

func (m *mailboxes) put(to int, l shardMessage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.boxes[to]) < MailboxMax {
		m.boxes[to] = append(m.boxes[to], l)
	}
}

func (m *mailboxes) take(of int) []shardMessage {
	m.mu.Lock()
	defer m.mu.Unlock()
	b := m.boxes[of]
	m.boxes[of] = nil
	return b
}

// notify has a shard of this store take a turn soon. If the message is lost, the shard's next tick does.
func (s *Store) notify(shard int) {
	a := s.env.Addr
	a.Actor = uint16(int(a.Actor) - s.shard + shard)
	s.out.Send(a, nil)
}

// drainMailbox handles the parcels that wait for this shard.
func (s *Store) drainMailbox() {
	for _, l := range s.node.mailboxes.take(s.shard) {
		switch {
		case l.event != nil && l.forwarded && s.leases != nil:
			// The lease as of the start of this turn may have ended before the read came. The next turn checks it with
			// a later time.
			l.forwarded = false
			s.node.mailboxes.put(s.shard, l)
			s.notify(s.shard)
		case l.event != nil:
			s.turn.handle(l.event)
		case l.packet != nil:
			s.transport.handlePacket(l.packet)
		default:
			s.transport.onRaft(l.raft)
		}
	}
}

// forward passes on a parcel for a region of another shard. Senders normally know the right shard, except clients that
// do not know how many shards a store has.
func (s *Store) forward(region uint64, l shardMessage) bool {
	to := s.cfg.shardOf(region)
	if to == s.shard {
		return false
	}
	l.forwarded = true
	s.node.mailboxes.put(to, l)
	s.notify(to)
	return true
}
