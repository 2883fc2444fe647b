package objects

import (
	"fmt"

	"ordeal/checker"
)

// checkWorkQueue checks a work queue, which delivers each message at least once, in any order. A
// dequeue removes nothing, and may return nothing at any time. An ack removes a message. A drain
// asserts that no message is left. Values must be unique. The rules are:
//   - a delivered message was enqueued;
//   - a message is not delivered to a dequeue that was invoked after its ack had succeeded;
//   - a message that was enqueued before a drain was invoked has an ack that was invoked before the
//     drain returned.
func checkWorkQueue(k *keyed) finding {
	enqueued, acked, tried := map[string]*checker.Op{}, map[string]*checker.Op{}, map[string]*checker.Op{}
	var drains []*checker.Op
	for _, o := range k.ops {
		switch {
		case o.Kind == checker.Enqueue && enqueued[o.Value] != nil:
			return finding{UndecidedReason: fmt.Sprintf("%q was enqueued twice, but values must be unique", o.Value)}
		case o.Kind == checker.Enqueue:
			enqueued[o.Value] = o
		case o.Kind == checker.Drain && o.Outcome == checker.Ok:
			drains = append(drains, o)
		case o.Kind == checker.Ack:
			if tried[o.Value] == nil {
				tried[o.Value] = o
			}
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
			return *k.unknownValueViolation(o, o.Read)
		}
		if ack := acked[o.Read]; ack != nil && ack.Return < o.Invoke {
			return finding{Anomaly: "redelivery after ack", Wrong: o, Ops: []*checker.Op{put, ack, o},
				Message: fmt.Sprintf("%s: the message was redelivered after %s", describe(o), describe(ack))}
		}
	}
	for _, drain := range drains {
		for _, o := range k.ops {
			if ack := tried[o.Value]; o.Kind == checker.Enqueue && o.Outcome == checker.Ok && o.Return < drain.Invoke &&
				(ack == nil || ack.Invoke > drain.Return) {
				return finding{Anomaly: "lost message", Wrong: drain, Ops: []*checker.Op{o, drain},
					Message: fmt.Sprintf("%s: the message from %s was lost before any client acknowledged it", describe(drain), describe(o))}
			}
		}
	}
	if len(drains) == 0 {
		return finding{Inconclusive: true, UndecidedReason: "the queue was never drained, so a lost message would go undetected"}
	}
	return finding{}
}
