package objects

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"ordeal/checker"
	"ordeal/world"
)

// checkWorkQueue checks a work queue, which delivers each message at least once, in any order. A
// dequeue removes nothing, and may return nothing at any time. An ack removes a message. A drain
// asserts that no message is left or, if it has found a backlog, that none of it is delivered any
// more. Values must be unique. The rules are:
//   - a delivered message was enqueued;
//   - a message is not delivered to a dequeue that was invoked after its ack had succeeded;
//   - a message that was enqueued before a drain was invoked has an ack that was invoked before the
//     drain returned, or at any time if the drain has found a backlog.
//
// It returns the first violation that it finds, or nil. Without a successful drain, the verdict is
// at best INCONCLUSIVE.
func checkWorkQueue(k *keyHistory) *violation {
	enqueued := map[string]*checker.Op{}
	acked := map[string]*checker.Op{} // the successful ack that returned first
	tried := map[string]*checker.Op{} // the first ack that may have taken effect
	var drains []*checker.Op
	k.ops = slices.DeleteFunc(k.ops, func(o *checker.Op) bool {
		return (o.Kind == checker.Enqueue && k.omitted[o.Value]) || (o.Kind == checker.Dequeue && k.omitted[o.Read])
	})
	for _, o := range k.ops {
		switch {
		case o.Kind == checker.Enqueue && enqueued[o.Value] != nil:
			k.MarkUndecided("%q was enqueued twice, but values must be unique", o.Value)
			return nil
		case o.Kind == checker.Enqueue:
			enqueued[o.Value] = o
		case o.Kind == checker.Drain && o.Outcome == checker.Ok:
			drains = append(drains, o)
		case o.Kind == checker.Ack:
			tried[o.Value] = cmp.Or(tried[o.Value], o)
			if first := acked[o.Value]; o.Outcome == checker.Ok && (first == nil || o.Return < first.Return) {
				acked[o.Value] = o
			}
		}
	}

	for _, o := range k.ops {
		if o.Kind != checker.Dequeue || o.Outcome != checker.Ok || !o.Found {
			continue
		}
		put := enqueued[o.Read]
		if put == nil || put.Invoke > o.Return {
			return k.about(k.unwritten(o, o.Read), o.Read)
		}
		if ack := acked[o.Read]; ack != nil && ack.Return < o.Invoke {
			v := checker.NewViolation(o, []*checker.Op{put},
				": the message was redelivered after %s had returned at %s", ack, ack.Return)
			return k.about(v.Named("redelivery after ack").Breaks(finalAcks), o.Read)
		}
	}

	acks := newAckIndex(k.ops, tried)
	for _, drain := range drains {
		if acks.allows(drain) {
			continue
		}
		// Find the first message that the drain contradicts.
		for _, o := range k.ops {
			ack := tried[o.Value]
			switch {
			// Only an enqueue that was acknowledged before the drain began must be accounted for.
			case o.Kind != checker.Enqueue || o.Outcome != checker.Ok || o.Return >= drain.Invoke:
			case drain.Found && ack == nil:
				v := checker.NewViolation(drain, nil,
					": the queue has a backlog but delivers nothing, and no client acknowledged the message from %s", o)
				return k.about(v.Named("message never redelivered").Breaks(atLeastOnce), o.Value)
			case !drain.Found && (ack == nil || ack.Invoke > drain.Return):
				v := checker.NewViolation(drain, nil, ": the message from %s was lost before any client acknowledged it", o)
				return k.about(v.Named("lost message").Breaks(atLeastOnce), o.Value)
			}
		}
	}

	if len(drains) == 0 {
		k.Lower(checker.INCONCLUSIVE, "the queue was never drained, so a lost message would go undetected")
	}
	return nil
}

// neverAcked is the time of the ack of a message that has none.
const neverAcked = world.Time(math.MaxInt64)

// An ackIndex checks a drain in logarithmic time. It has one entry for each successful enqueue, in
// the order of their returns.
type ackIndex []ackEntry

// An ackEntry summarizes the enqueues of an ackIndex up to and including its own.
type ackEntry struct {
	// enqueued is when the entry's enqueue returned.
	enqueued world.Time
	// allAcked is when the last of these messages had its first ack invoked, or neverAcked.
	allAcked world.Time
}

// newAckIndex indexes the enqueues in ops. acks holds the first ack of each value that may have
// taken effect.
func newAckIndex(ops []*checker.Op, acks map[string]*checker.Op) ackIndex {
	var index ackIndex
	for _, o := range ops {
		if o.Kind != checker.Enqueue || o.Outcome != checker.Ok {
			continue
		}
		entry := ackEntry{enqueued: o.Return, allAcked: neverAcked}
		if ack := acks[o.Value]; ack != nil {
			entry.allAcked = ack.Invoke
		}
		index = append(index, entry)
	}
	slices.SortFunc(index, func(a, b ackEntry) int { return cmp.Compare(a.enqueued, b.enqueued) })
	for i := 1; i < len(index); i++ {
		index[i].allAcked = max(index[i].allAcked, index[i-1].allAcked)
	}
	return index
}

// allows reports whether every message that was enqueued before drain has the ack that drain
// requires.
func (index ackIndex) allows(drain *checker.Op) bool {
	n := sort.Search(len(index), func(i int) bool { return index[i].enqueued >= drain.Invoke })
	if n == 0 {
		return true
	}
	allAcked := index[n-1].allAcked
	return allAcked != neverAcked && (drain.Found || allAcked <= drain.Return)
}
