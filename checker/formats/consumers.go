package formats

import (
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/world"
)

// In the Kafka workload of Jepsen and Maelstrom, a poll does not state where it starts. That
// follows from the earlier calls of its client:
//
//	:poll       continues after the client's previous record of the stream
//	:assign     keeps the position in each stream that stays assigned. A further stream starts at
//	            the offset that the consumers have committed.
//	            With :seek-to-beginning?, all streams start at their first record.
//	:subscribe  lets the server move streams between consumers, so each poll may start at the
//	            committed offset
//	:crash      forgets the assignment and the positions
//	:seek       moves to any offset
//
// This file follows each consumer through those calls, and enters the start in each poll.
//
// A poll from the committed offset may repeat records. It loses a record if it passes over an acknowledged
// one that reaches no consumer, although an earlier record does. That check ends at the first :seek or
// unsuccessful poll that may have consumed records.

// The operations that change which records a consumer polls, and one that only describes the server.
const (
	assignCall     = "assign"
	subscribeCall  = "subscribe"
	crashCall      = "crash"
	seekCall       = "seek"
	partitionsCall = "debug-topic-partitions"
)

// streamControlOps lists the operations on streams that neither send nor poll.
var streamControlOps = []string{assignCall, subscribeCall, crashCall, seekCall, partitionsCall}

// consumer is the state of a client that polls.
type consumer struct {
	// positions holds the position in each stream, as far as it is known.
	positions map[string]position
	// joined is set if a stream without a position starts at its committed offset.
	joined bool
	// subscribed is set while the server decides which streams the consumer has.
	subscribed bool
}

// position is the start of a consumer's next poll of one stream. The zero value is the end of its
// previous poll.
type position struct {
	// rewound is set if the start is the first record instead.
	rewound bool
	// aborted holds the last offset of each poll whose transaction has since failed. Some clients
	// return to the start of such a transaction, and others continue.
	aborted []int64
}

// consumers follows all clients that poll.
type consumers struct {
	*converter
	byClient map[*client]*consumer
	// unobservedFrom is the earliest time at which a client may have committed records that no
	// successful poll has returned, or checker.Never.
	unobservedFrom world.Time
}

// newConsumers returns the consumers of a file before its first call.
func newConsumers(cv *converter) *consumers {
	all := &consumers{converter: cv, byClient: map[*client]*consumer{}, unobservedFrom: checker.Never}
	for _, c := range cv.f.calls {
		if c.f == seekCall || c.mayHaveConsumedUnobserved() {
			all.unobservedFrom = min(all.unobservedFrom, world.Time(c.invokePos.time))
		}
	}
	return all
}

// mayHaveConsumedUnobserved reports whether c has not succeeded, but may have passed over records.
func (c *call) mayHaveConsumedUnobserved() bool {
	isPoll := func(step value) bool { return step.isPollStep() }
	switch c.outcome {
	case checker.Unknown:
		return c.kind == checker.Poll || slices.ContainsFunc(c.in.items, isPoll)
	case checker.Failed:
		return len(c.polledRecords()) > 0
	}
	return false
}

// isPollStep reports whether an item of a list of stream operations is a poll.
func (v *value) isPollStep() bool { return opKindsByName[plainWord(v.item(0))] == checker.Poll }

// polledRecords returns a stream and its records for each poll in the completion of a list of stream
// operations. It omits streams without records.
func (c *call) polledRecords() (polled [][]value) {
	for _, step := range c.out.items {
		if !step.isPollStep() || step.item(1).kind != kindMap {
			continue
		}
		for pair := range slices.Chunk(step.item(1).items, 2) {
			if len(pair) == 2 && len(pair[1].items) > 0 {
				polled = append(polled, pair)
			}
		}
	}
	return polled
}

// follow applies a call to its consumer, and sets the start of each poll among the call's
// operations. It must receive the calls of each client in order.
func (all *consumers) follow(c *call, ops []checker.Op) {
	if all.byClient[c.client] == nil {
		all.byClient[c.client] = &consumer{positions: map[string]position{}}
	}
	cs := all.byClient[c.client]
	if slices.Contains(streamControlOps, c.f) {
		all.control(cs, c)
		return
	}
	for i := range ops {
		if cs.subscribed || c.rebalanced {
			clear(cs.positions)
		}
		if ops[i].Kind == checker.Poll {
			all.setStart(cs, &ops[i])
		}
	}
	switch {
	case c.rebalanced, c.outcome == checker.Unknown && c.mayHaveConsumedUnobserved():
		clear(cs.positions)
	case c.outcome == checker.Failed:
		all.noteAborted(cs, c)
	}
}

// control applies one of streamControlOps to a consumer.
func (all *consumers) control(cs *consumer, c *call) {
	streams, isList := all.namedStreams(c)
	switch {
	case c.f == partitionsCall:
		all.f.skip(c.line(), Unchecked{Text: ":" + c.f, Reason: "irrelevant"})
	case c.f == crashCall:
		*cs = consumer{positions: map[string]position{}}
	case c.outcome == checker.Failed:
	case c.f == subscribeCall:
		*cs = consumer{positions: map[string]position{}, joined: true, subscribed: true}
	case c.f == assignCall && c.outcome == checker.Ok && isList:
		cs.assign(streams, c.rewinds)
	default:
		clear(cs.positions)
		cs.joined = false
		all.f.skip(c.line(), Unchecked{Text: ":" + c.f, Reason: "the client may poll from any offset afterward"})
	}
}

// namedStreams returns the streams in the argument of a call, and whether that is a list of names.
func (all *consumers) namedStreams(c *call) (streams []string, isList bool) {
	for i := range c.in.items {
		if !c.in.items[i].isName() {
			return nil, false
		}
		streams = append(streams, all.f.names.key(&c.in.items[i]))
	}
	return streams, c.in.kind == kindList
}

// assign replaces the streams of the consumer. With rewind, each starts at its first record.
func (cs *consumer) assign(streams []string, rewind bool) {
	kept := map[string]position{}
	for _, stream := range streams {
		if rewind {
			kept[stream] = position{rewound: true}
		} else if p, isKnown := cs.positions[stream]; isKnown && !cs.subscribed {
			kept[stream] = p
		}
	}
	*cs = consumer{positions: kept, joined: true}
}

// noteAborted records the ends of the polls of a failed transaction.
func (all *consumers) noteAborted(cs *consumer, c *call) {
	for _, polled := range c.polledRecords() {
		stream := all.f.names.key(&polled[0])
		records := polled[1].items
		offset, hasOffset := records[len(records)-1].item(0).number()
		if p, isKnown := cs.positions[stream]; isKnown && hasOffset {
			p.aborted = append(p.aborted, offset)
			cs.positions[stream] = p
		} else {
			delete(cs.positions, stream)
		}
	}
}

// setStart enters the start of a successful poll in it, and moves the consumer to the poll's end.
func (all *consumers) setStart(cs *consumer, poll *checker.Op) {
	p, isKnown := cs.positions[poll.Key]
	cs.positions[poll.Key] = position{}
	switch end, continuesAborted := p.abortedBefore(poll); {
	case continuesAborted:
		poll.Value = fmt.Sprint(end)
	case p.rewound:
		poll.Value = checker.FromBeginning
	case isKnown:
		poll.Found = true
	case cs.joined && poll.Return < all.unobservedFrom:
		poll.Value = checker.FromCommitted
	}
}

// abortedBefore returns the highest end of an aborted poll that precedes the records of a poll.
func (p position) abortedBefore(poll *checker.Op) (end int64, found bool) {
	first, hasOffset := new(stringOf(poll.Pairs[0].Key)).number()
	for _, offset := range p.aborted {
		if hasOffset && offset < first && (!found || offset > end) {
			end, found = offset, true
		}
	}
	return end, found
}
