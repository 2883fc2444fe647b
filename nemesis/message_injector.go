package nemesis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Message faults are lines of the plan and not settings, or a shrunk run could report no faults
// although it needs one lost message. Their impairments excuse nothing, because a system must make
// progress in spite of them.

// StartStep is the world.FaultRecord.Step of the entries of Plan.Start.
const StartStep = -1

// A MessageInjector performs the message faults of a plan; see [catalog.IsMessageFault]. It has neither procs nor
// timers, and compares the time of each packet with those of its entries. A plan that lists the packets
// that an unreliable network has affected therefore yields the same run as that network.
//
// The entries of Plan.Start count from time 0, and end with EndStart or when the clock begins. Those of
// Plan.Schedule follow the clock until the chaos phase ends.
type MessageInjector struct {
	t target.Target
	// clock is the one that the runner of Plan.Schedule uses.
	clock *Clock
	// ended returns the end of the chaos phase, or 0 until then.
	ended func() world.Time
	// start and chaos hold the faults of Plan.Start and Plan.Schedule.
	start, chaos messagePhase
	// endpoints caches endpointOf.
	endpoints map[world.NodeID]fault.Endpoint
	// packet is the argument of Intercept, which is kept here to save an allocation.
	packet namedPacket
	// lastPacketAt is the time at which the latest packet counts as sent.
	lastPacketAt world.Time
	// log is nil unless ListAffected has been called.
	log *messageLog
}

type messagePhase struct {
	// upcoming holds the faults that are not due yet, earliest first.
	upcoming []*messageFault
	// armed holds those that may affect the next packet.
	armed []*messageFault
	// due holds all that have come due.
	due []*messageFault
	// ended is set once no fault of the phase can affect a packet.
	ended bool
}

type messageFault struct {
	fault.Entry
	// record lacks its texts. It is Active until the fault has ended.
	record world.FaultRecord
	// effects counts the affected packets.
	effects world.LinkEffects
	// others lists the other types in the packet that a single message has affected.
	others []string
	// sender and receiver are those of that packet.
	sender, receiver world.NodeID
}

func (f *messageFault) end(at world.Time) { f.record.Active, f.record.HealS = false, at.Seconds() }

// NewMessageInjector returns the injector for a plan, and installs it if the plan has message faults and
// t has [target.Simulator]. Without that capability, the faults are recorded as skipped. clock is that of the
// runner of Plan.Schedule, and ended returns the end of the chaos phase, or 0 until then.
func NewMessageInjector(t target.Target, plan Plan, clock *Clock, ended func() world.Time) *MessageInjector {
	in := &MessageInjector{t: t, clock: clock, ended: ended, endpoints: map[world.NodeID]fault.Endpoint{}}
	in.start.add(StartStep, plan.Start)
	in.chaos.add(0 /* step */, plan.Schedule)
	if len(in.start.upcoming)+len(in.chaos.upcoming) > 0 {
		in.install()
	}
	return in
}

// install makes the injector the target's interceptor, if it can have one.
func (in *MessageInjector) install() {
	if network, ok := target.As[target.Simulator](in.t); ok {
		network.SetInterceptor(in)
	}
}

func (ph *messagePhase) add(step int, s Schedule) {
	for i, e := range s {
		if catalog.IsMessageFault(e.Fault) {
			record := fault.NewRecord(e.Fault, step, i)
			record.Active = true
			ph.upcoming = append(ph.upcoming, &messageFault{Entry: e, record: record})
		}
	}
	slices.SortStableFunc(ph.upcoming, func(a, b *messageFault) int { return cmp.Compare(a.At, b.At) })
}

// advance arms and ends the faults that are due at now, which is elapsed after the start of the phase.
func (ph *messagePhase) advance(now world.Time, elapsed time.Duration) {
	if ph.ended {
		return
	}
	for len(ph.upcoming) > 0 && ph.upcoming[0].At <= elapsed {
		f := ph.upcoming[0]
		f.record.AtS = now.Add(f.At - elapsed).Seconds()
		ph.upcoming = ph.upcoming[1:]
		ph.armed = append(ph.armed, f)
		ph.due = append(ph.due, f)
	}
	ph.armed = slices.DeleteFunc(ph.armed, func(f *messageFault) bool {
		if f.For > 0 && f.At+f.For <= elapsed {
			f.end(now.Add(f.At + f.For - elapsed))
		}
		return !f.record.Active
	})
}

// end ends all faults of the phase at now.
func (ph *messagePhase) end(now world.Time, elapsed time.Duration) {
	ph.advance(now, elapsed)
	for _, f := range ph.armed {
		f.end(now)
	}
	ph.armed = nil
	ph.ended = true
}

// advance brings the faults up to date, and returns the current phase with the time since its start.
func (in *MessageInjector) advance(now world.Time) (*messagePhase, time.Duration) {
	origin, begun := in.clock.origin()
	if !begun {
		in.start.advance(now, time.Duration(now))
		return &in.start, time.Duration(now)
	}
	in.EndStart(origin)
	if end := in.ended(); end > 0 {
		in.chaos.end(end, end.Sub(origin)-in.clock.lagAt(end))
	}
	elapsed := now.Sub(origin) - in.clock.lagAt(now)
	in.chaos.advance(now, elapsed)
	return &in.chaos, elapsed
}

// EndStart ends the faults of Plan.Start, unless they have ended.
func (in *MessageInjector) EndStart(now world.Time) { in.start.end(now, time.Duration(now)) }

// Intercept implements world.Interceptor.
func (in *MessageInjector) Intercept(p world.Packet) (fate world.Fate) {
	// Packets that leave in the same instant count as a nanosecond apart, so that an entry can select any.
	in.lastPacketAt = max(p.At, in.lastPacketAt+1)
	phase, elapsed := in.advance(in.lastPacketAt)
	if len(phase.armed) == 0 && in.log == nil {
		return fate
	}
	in.packet = namedPacket{Packet: p, in: in}
	packet := &in.packet
	in.log.see(packet, phase, elapsed)

	// A lost packet must not use up the faults that can only affect a delivered one.
	for _, losing := range []bool{true, false} {
		for _, f := range phase.armed {
			switch fault := f.Fault.(type) {
			case catalog.UnreliableNet:
				in.log.add(f.record.Step, f.record.Entry, f.sample(fault, p, losing, &fate))
			case catalog.SingleMessage:
				if losing == (fault.Action == catalog.LoseMessage) {
					f.match(fault, packet, &fate)
				}
			}
			if fate.Lost {
				return fate
			}
		}
	}
	return fate
}

// sample lets an unreliable network decide whether it loses a packet, or else what else it does. It adds
// the effects to fate, and returns them.
func (f *messageFault) sample(n catalog.UnreliableNet, p world.Packet, losing bool, fate *world.Fate) (own world.Fate) {
	hits := func(share catalog.Percentage) bool {
		return catalog.Percentage(p.Rand.Uint64N(uint64(catalog.AllPackets))) < share
	}
	if losing {
		if hits(n.Loss) {
			f.effects.Lost++
			own.Lost, fate.Lost = true, true
		}
		return own
	}
	if hits(n.Reorder) && !fate.Reordered {
		f.effects.Reordered++
		own.Reordered, fate.Reordered = true, true
	}
	if hits(n.Duplicate) && p.Kind == world.PacketMessage && !fate.Duplicated {
		f.effects.Duplicated++
		own.Duplicated, fate.Duplicated = true, true
		own.CopyDelay = xrand.Between(p.Rand, 0, n.Late).Truncate(time.Microsecond)
		fate.CopyDelay = own.CopyDelay
	}
	return own
}

// match applies a single message to fate if it selects the packet. A packet takes at most one fault of
// each action, so equal entries affect consecutive packets.
func (f *messageFault) match(m catalog.SingleMessage, p *namedPacket, fate *world.Fate) {
	isOnLink := m.Sender == p.in.endpointOf(p.From) && m.Receiver == p.in.endpointOf(p.To)
	if !isOnLink || !slices.Contains(p.types(), m.Type) {
		return
	}
	switch {
	case m.Action == catalog.LoseMessage:
		fate.Lost = true
	case m.Action == catalog.DuplicateMessage && !fate.Duplicated && p.Kind == world.PacketMessage:
		fate.Duplicated, fate.CopyDelay = true, m.Delay
	case m.Action == catalog.ReorderMessage && !fate.Reordered:
		fate.Reordered, fate.Delay = true, m.Delay
	default:
		return
	}
	f.record.TookEffect = true
	f.record.AtS = p.At.Seconds()
	f.end(p.At)
	f.sender, f.receiver = p.From, p.To
	f.others = xslices.Filter(p.types(), func(t string) bool { return t != m.Type && t != string(p.Kind) })
}

// endpointOf returns the name that a node had when it first mattered.
func (in *MessageInjector) endpointOf(id world.NodeID) fault.Endpoint {
	e, known := in.endpoints[id]
	if !known {
		e = fault.EndpointOf(in.t, id)
		in.endpoints[id] = e
	}
	return e
}

// namedPacket is a packet that is decoded only on demand.
type namedPacket struct {
	world.Packet
	in *MessageInjector
	// names caches types.
	names []string
}

// types returns the different types of the packet's messages, followed by its kind.
func (p *namedPacket) types() []string {
	if p.names != nil {
		return p.names
	}
	if t, ok := target.As[target.Internals](p.in.t); ok {
		p.names = slices.Compact(slices.Sorted(slices.Values(t.MessageTypesOf(p.Packet))))
	}
	p.names = append(p.names, string(p.Kind))
	return p.names
}

// Records returns a record for each message fault that has come due.
func (in *MessageInjector) Records(now world.Time) (all []world.FaultRecord) {
	in.advance(now)
	for _, f := range slices.Concat(in.start.due, in.chaos.due) {
		if f.record.Named == "" {
			f.record.Named, f.record.Description = fault.Describe(in.t, f.Fault)
		}
		r := f.record
		if r.Active {
			r.HealS = now.Seconds()
		}
		fault.AddEvidence(&r, f.evidence(in.t), nil)
		if r.TookEffect {
			r.Impairments = []world.Impairment{f.impairment(r)}
		}
		all = append(all, r)
	}
	return all
}

// impairment returns the impairment of a fault that has taken effect, and has the record r. It is mild,
// except for the heavy losses that a system's start may have.
func (f *messageFault) impairment(r world.FaultRecord) world.Impairment {
	i := world.Impairment{Kind: world.LinksDegraded, Mild: true, FromS: r.AtS, ToS: r.HealS}
	if unreliable, ok := f.Fault.(catalog.UnreliableNet); ok {
		i.Mild = unreliable.Loss <= catalog.MildLossMax
	} else {
		i.Node, i.Peers = f.sender, []world.NodeID{f.receiver}
	}
	return i
}

func (f *messageFault) evidence(t target.Target) fault.Evidence {
	switch {
	case !target.Has[target.Simulator](t):
		return fault.Evidence{Skipped: fault.Missing(f.Fault, t)}
	case !catalog.IsSingleMessage(f.Fault):
		text := fmt.Sprintf("%d messages lost, %d duplicated, %d reordered",
			f.effects.Lost, f.effects.Duplicated, f.effects.Reordered)
		return fault.Evidence{Text: text, TookEffect: f.effects != world.LinkEffects{}}
	case !f.record.TookEffect:
		return fault.Evidence{Skipped: "no message that it can affect was sent in time"}
	case len(f.others) > 0:
		return fault.Evidence{Text: "its packet also held " + strings.Join(f.others, ", "), TookEffect: true}
	}
	return fault.Evidence{TookEffect: true}
}
