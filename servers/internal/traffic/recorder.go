package traffic

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"ordeal/checker/report"
	"ordeal/simproc"
	"ordeal/world"
)

// recordedBytesMax bounds the data that a Recorder keeps.
const recordedBytesMax = 1 << 30

// packet is a packet with its fate.
type packet struct {
	simproc.Packet
	// arrived is the time of its arrival on the world's clock, or 0.
	arrived time.Duration
}

// Recorder is a simproc.Tap that keeps all packets. The zero value is ready for use.
type Recorder struct {
	// packets is sorted by ID.
	packets []*packet
	// bytes is the size of their data.
	bytes int
	// fullAt is the time of the first packet that was dropped for lack of room, or 0.
	fullAt time.Duration
}

// Sent implements simproc.Tap.
func (r *Recorder) Sent(p simproc.Packet) {
	if r.bytes += len(p.Data); r.bytes > recordedBytesMax {
		r.fullAt = cmp.Or(r.fullAt, p.At)
		return
	}
	r.packets = append(r.packets, &packet{Packet: p})
}

// Arrived implements simproc.Tap.
func (r *Recorder) Arrived(id uint64, at time.Duration) {
	byID := func(p *packet, id uint64) int { return cmp.Compare(p.ID, id) }
	if i, found := slices.BinarySearchFunc(r.packets, id, byID); found {
		r.packets[i].arrived = cmp.Or(r.packets[i].arrived, at)
	}
}

// FullAt returns the time on the world's clock from which packets are missing, because their data has
// exceeded 1 GiB. It returns 0 if none are.
func (r *Recorder) FullAt() time.Duration { return r.fullAt }

// A stream is one direction of a connection.
type stream struct {
	data []byte
	// packets holds the packets of the data, and ends the offset after each.
	packets []*packet
	ends    []int
}

// add appends the data of a packet.
func (s *stream) add(p *packet) {
	s.data = append(s.data, p.Data...)
	s.packets = append(s.packets, p)
	s.ends = append(s.ends, len(s.data))
}

// packetBefore returns the packet that has the byte before an offset. The stream must have data.
func (s *stream) packetBefore(offset int) *packet {
	return s.packets[min(sort.SearchInts(s.ends, offset), len(s.packets)-1)]
}

// A connection has the data that its dialer has sent, and the data that it has received.
type connection struct{ requests, responses stream }

// An emitter receives a message with its fields Text, About and Region, and the packet that has carried it. call
// numbers its call within the connection, or is 0 if the protocol has no calls.
type emitter func(p *packet, call uint32, m report.Message)

// Messages returns the messages in the packets, in no particular order, and the calls that consist of one
// request, in the order of sending. origin is the start of the run's clock on that of the world. party returns the
// name of a node in a message.
func (r *Recorder) Messages(origin time.Duration, party func(*simproc.Node) string) (all []report.Message, _ []Call) {
	var calls callLog
	emit := func(p *packet, call uint32, m report.Message) {
		m.From, m.To = party(p.From), party(p.To)
		accepting := &m.From
		if p.FromDialer {
			accepting = &m.To
		}
		if p.Kind == simproc.Data && *accepting == report.Clients && m.From != m.To {
			*accepting = proxyParty
		}
		m.Sent = world.Time(max(0, p.At-origin))
		if p.arrived == 0 {
			m.Loss = "the link is cut, or the receiver is down"
		} else {
			m.Arrived = world.Time(max(1, p.arrived-origin))
		}
		if m.From != m.To {
			all = append(all, m)
			calls.add(p, call, m)
		}
	}
	byID := map[uint64]*connection{}
	var connections []*connection
	for _, p := range r.packets {
		if p.Kind == simproc.Datagram {
			emit(p, 0 /* call */, describeBytes(p.Data))
			continue
		}
		c := byID[p.Connection]
		if c == nil {
			c = &connection{}
			byID[p.Connection] = c
			connections = append(connections, c)
		}
		if p.FromDialer {
			c.requests.add(p)
		} else {
			c.responses.add(p)
		}
	}
	for _, c := range connections {
		c.decode(emit)
	}
	return all, calls.list()
}

// callLog pairs requests with their responses. The zero value is empty.
type callLog struct {
	// calls has a zero element for each stream of several requests.
	calls []Call
	index map[callID]int
}

// callID identifies a call within a world.
type callID struct {
	connection uint64
	call       uint32
}

// add records a message of a call. The request comes first, and only the first response counts.
func (l *callLog) add(p *packet, call uint32, m report.Message) {
	id := callID{connection: p.Connection, call: call}
	switch i, found := l.index[id]; {
	case call == 0:
	case !found && p.FromDialer:
		if l.index == nil {
			l.index = map[callID]int{}
		}
		l.index[id] = len(l.calls)
		l.calls = append(l.calls, Call{Request: m})
	case found && p.FromDialer:
		l.calls[i] = Call{}
	case found:
		l.calls[i].Response = cmp.Or(l.calls[i].Response, m)
	}
}

// list returns the calls in the order of sending.
func (l *callLog) list() []Call {
	calls := slices.DeleteFunc(l.calls, func(c Call) bool { return c.Request.From == "" })
	slices.SortStableFunc(calls, func(a, b Call) int { return cmp.Compare(a.Request.Sent, b.Request.Sent) })
	return calls
}

// proxyParty names the harness in the connections that it accepts. Clients accept none, so those belong to
// an adapter's proxy, such as the one in front of TinyKV's scheduler.
const proxyParty = "proxy"

// decode emits the messages of a connection. A decoder ends silently at data that is cut short or invalid.
func (c *connection) decode(emit emitter) {
	switch {
	case isHTTP2(c.requests.data):
		c.decodeHTTP2(emit)
	case isHTTP1(c.requests.data):
		c.decodeHTTP1(emit)
	default:
		for _, p := range slices.Concat(c.requests.packets, c.responses.packets) {
			emit(p, 0 /* call */, describeBytes(p.Data))
		}
	}
}
