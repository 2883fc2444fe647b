package nemesis

import (
	"slices"
	"time"

	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

// affectedMax bounds the result of MessageInjector.Affected, which has the latest packets.
const affectedMax = entriesMax / 4

// DegradedLinks is the Index of an [AffectedMessage] whose cause is a fault of [Run].
const DegradedLinks = -1

// AffectedMessage is one thing that a fault with percentages has done to one packet.
type AffectedMessage struct {
	// Step and Index identify the fault, as Step and Entry do in its world.FaultRecord. Index may
	// be DegradedLinks.
	Step  int `json:"step,omitempty"`
	Index int `json:"index"`
	// At is the time of the packet.
	At world.Time `json:"at_ns"`
	// Line is the text of an entry that does the same.
	Line string `json:"line"`
	// Class is equal for the entries that do the same to messages of one type, such as "lose MsgVote".
	Class string `json:"class"`
	// Slight is set if the packet was only reordered within the normal latency.
	Slight bool `json:"slight,omitempty"`
}

// messageLog lists the affected packets. A nil log lists none.
type messageLog struct {
	affected []AffectedMessage
	// lastSent holds the latest packet of each type on each link, as the time since the start of its phase.
	lastSent map[sentMessage]time.Duration

	// current selects the latest packet. It lacks its action.
	current catalog.SingleMessage
	// sentAt is the time of that packet, and armedAt is the Entry.At that selects it.
	sentAt  world.Time
	armedAt time.Duration
	// ended is set if no entry can select that packet, because its phase has ended.
	ended bool
}

// sentMessage is a type of message on a link, during one phase.
type sentMessage struct {
	phase    *messagePhase
	from, to world.NodeID
	name     string
}

// ListAffected makes the injector list the packets that faults with percentages affect, including those
// of the runner. It decodes every packet from then on, but does not change the run.
func (in *MessageInjector) ListAffected() {
	in.log = &messageLog{lastSent: map[sentMessage]time.Duration{}}
	in.install()
}

// Affected returns the packets that were listed, in order.
func (in *MessageInjector) Affected() []AffectedMessage {
	if in.log == nil {
		return nil
	}
	return slices.Clone(in.log.affected[max(0, len(in.log.affected)-affectedMax):])
}

// Degraded implements world.Interceptor.
func (in *MessageInjector) Degraded(owner string, f world.Fate) {
	if fault.VariantOfOwner(owner) == catalog.LinkFaults.Name {
		in.log.add(0 /* step */, DegradedLinks, f)
	}
}

// see makes p the current packet. It names p after the type that has been absent from its link for the
// longest time, because that entry tolerates the largest shifts in timing.
func (l *messageLog) see(p *namedPacket, phase *messagePhase, elapsed time.Duration) {
	if l == nil {
		return
	}
	l.ended = phase.ended
	if l.ended {
		return
	}
	const never = time.Duration(-1)
	l.current = catalog.SingleMessage{Sender: p.in.endpointOf(p.From), Receiver: p.in.endpointOf(p.To)}
	oldest := never
	for _, name := range p.types() {
		key := sentMessage{phase: phase, from: p.From, to: p.To, name: name}
		previous, sent := l.lastSent[key]
		if !sent {
			previous = never
		}
		if l.current.Type == "" || previous < oldest {
			l.current.Type, oldest = name, previous
		}
		l.lastSent[key] = elapsed
	}
	l.sentAt, l.armedAt = p.At, 0
	if oldest != never {
		l.armedAt = roundTimeBetween(oldest, elapsed)
	}
}

// roundTimeBetween returns a time with few digits near the middle of (after, until], or until if that
// interval is empty.
func roundTimeBetween(after, until time.Duration) time.Duration {
	gap := until - after
	for unit := time.Millisecond; unit > 0; unit /= 10 {
		if gap >= 4*unit {
			return (after + gap/2).Round(unit)
		}
	}
	return until
}

// add lists the effects of a fault on the current packet.
func (l *messageLog) add(step, index int, f world.Fate) {
	if l == nil || l.ended {
		return
	}
	add := func(action catalog.MessageAction, verb string, delay time.Duration) {
		m := l.current
		m.Action, m.Delay = action, delay.Truncate(time.Microsecond)
		l.affected = append(l.affected, AffectedMessage{
			Step:   step,
			Index:  index,
			At:     l.sentAt,
			Line:   fault.Entry{At: l.armedAt, Fault: m}.String(),
			Class:  verb + " " + m.Type,
			Slight: action == catalog.ReorderMessage && delay == 0,
		})
	}
	if f.Lost {
		add(catalog.LoseMessage, "lose", 0)
	}
	if f.Duplicated {
		add(catalog.DuplicateMessage, "duplicate", f.CopyDelay)
	}
	if f.Reordered {
		add(catalog.ReorderMessage, "reorder", f.Delay)
	}
	if len(l.affected) >= 2*affectedMax {
		l.affected = slices.Delete(l.affected, 0, affectedMax)
	}
}
