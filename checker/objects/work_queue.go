package objects

import (
	"cmp"

	"ordeal/checker"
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
			return k.unwritten(o, o.Read)
		}
		if ack := acked[o.Read]; ack != nil && ack.Return < o.Invoke {
			v := checker.NewViolation(o, []*checker.Op{put},
				": the message was redelivered after %s had returned at %s", ack, ack.Return)
			return v.Named("redelivery after ack").Breaks(finalAcks)
		}
	}

	for _, drain := range drains {
		for _, o := range k.ops {
			ack := tried[o.Value]
			switch {
			// Only an enqueue that was acknowledged before the drain began must be accounted for.
			case o.Kind != checker.Enqueue || o.Outcome != checker.Ok || o.Return >= drain.Invoke:
			case drain.Found && ack == nil:
				return checker.NewViolation(drain, nil,
					": the queue has a backlog but delivers nothing, and no client acknowledged the message from %s",
					o).Named("message never redelivered").Breaks(atLeastOnce)
			case !drain.Found && (ack == nil || ack.Invoke > drain.Return):
				return checker.NewViolation(drain, nil,
					": the message from %s was lost before any client acknowledged it",
					o).Named("lost message").Breaks(atLeastOnce)
			}
		}
	}

	if len(drains) == 0 {
		k.Lower(checker.INCONCLUSIVE, "the queue was never drained, so a lost message would go undetected")
	}
	return nil
}
