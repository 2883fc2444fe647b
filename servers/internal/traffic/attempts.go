package traffic

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// All clients share one simulated process, and tagging their connections would change the run. So a call
// belongs to an operation if its contents and its times fit no other one. A call that fits several is omitted.

// A Call is a request of HTTP or gRPC with its response, which is zero if there was none.
type Call struct{ Request, Response report.Message }

// skewMax bounds the difference between the time of a packet and that in a history, which makes all its times
// distinct.
const skewMax = time.Microsecond

// coincide reports whether two records have the same time.
func coincide(a, b world.Time) bool { return a.Sub(b).Abs() <= skewMax }

// Attempts returns the attempts of the operations that the first violation of a report cites. calls must be
// sorted by the time of their requests.
func Attempts(page *report.Data, calls []Call) (all []report.Attempt) {
	if len(page.Violations) == 0 || page.History == nil {
		return nil
	}
	v := &page.Violations[0]
	cited := slices.Concat(v.Ops, v.Witnesses)
	for _, o := range cited[max(0, len(cited)-report.AttemptedOpsMax):] {
		during := xslices.Filter(calls, func(c Call) bool { return isInFlight(&o, c.Request.Sent) })
		var own []Call
		for _, c := range during {
			if c.Request.From == report.Clients && owns(&o, c, own, page.History.Ops) {
				own = append(own, c)
			}
		}
		for _, c := range own {
			for _, hop := range append([]Call{c}, forwardsOf(c, calls)...) {
				a := attemptOf(page, o.ClientName(), hop)
				a.Sent = max(a.Sent, o.Invoke)
				a.Refused = a.Answered != 0 && !coincide(c.Response.Arrived, o.Return)
				if !slices.Contains(all, a) { // the operations of one request share its calls
					all = append(all, a)
				}
			}
		}
	}
	return all
}

// isInFlight reports whether an operation had begun and had not returned at a time.
func isInFlight(o *checker.Op, at world.Time) bool {
	return o.Invoke <= at.Add(skewMax) && at.Add(skewMax) < o.Return
}

// owns reports whether o is the only operation of a history that can have made a call. earlier holds its
// previous calls.
func owns(o *checker.Op, c Call, earlier []Call, history []checker.Op) bool {
	if !c.Request.Mentions(o.Key) {
		return false
	}
	isOwn := func(other checker.Op) bool { return other.Client == o.Client }
	rivals := xslices.Filter(history, func(other checker.Op) bool {
		return isInFlight(&other, c.Request.Sent) && c.Request.Mentions(other.Key)
	})
	follows := len(earlier) > 0 && earlier[len(earlier)-1].Response.Arrived == c.Request.Sent
	for _, fits := range []func(checker.Op) bool{
		func(r checker.Op) bool {
			tag, _, _ := strings.Cut(r.Value, "+") // the rest stands for padding
			return c.Request.Mentions(tag)
		},
		func(r checker.Op) bool { return coincide(r.Return, c.Response.Arrived) },
		func(r checker.Op) bool { return coincide(r.Invoke, c.Request.Sent) || (follows && isOwn(r)) },
	} {
		if fitting := xslices.Filter(rivals, fits); len(fitting) > 0 {
			rivals = fitting
		}
	}
	return len(rivals) > 0 && xslices.Count(rivals, isOwn) == len(rivals)
}

// forwardsOf returns the calls in which nodes have passed a request on, with the same path and contents. If a node
// was handling equal requests meanwhile, only a call counts whose response it has relayed.
func forwardsOf(c Call, calls []Call) (hops []Call) {
	isHandling := func(c Call, at world.Time) bool {
		return c.Request.Arrived != 0 && c.Request.Arrived <= at && at <= cmp.Or(c.Response.Sent, report.Open)
	}
	equal := xslices.Filter(calls, func(other Call) bool { return other.Request.About == c.Request.About })
	sent := xslices.Filter(equal, func(f Call) bool { return f.Request.From == c.Request.To && isHandling(c, f.Request.Sent) })
	hasOtherSender := func(f Call) bool {
		return slices.ContainsFunc(equal, func(other Call) bool {
			return other != c && other.Request.To == c.Request.To && isHandling(other, f.Request.Sent)
		})
	}
	if slices.ContainsFunc(sent, hasOtherSender) {
		relayed := xslices.Filter(sent, func(f Call) bool {
			return f.Response.Text == c.Response.Text && isHandling(c, f.Response.Arrived)
		})
		if len(xslices.SortedSet(xslices.Map(relayed, func(f Call) string { return f.Request.To }))) != 1 {
			return nil
		}
		sent = []Call{slices.MaxFunc(relayed, func(a, b Call) int { return cmp.Compare(a.Response.Arrived, b.Response.Arrived) })}
	}
	for _, f := range sent {
		hops = slices.Concat(hops, []Call{f}, forwardsOf(f, equal))
	}
	return hops
}

// attemptOf returns a call as an attempt of a client.
func attemptOf(page *report.Data, client string, c Call) report.Attempt {
	id := func(name string) world.NodeID {
		return xslices.Find(page.Nodes, func(n report.Node) bool { return n.Name == name }).ID
	}
	return report.Attempt{
		Client:   client,
		Node:     id(c.Request.To),
		Via:      id(c.Request.From),
		Call:     "request",
		Text:     c.Request.Text,
		Sent:     c.Request.Sent,
		Arrived:  c.Request.Arrived,
		Answered: c.Response.Sent,
		Returned: c.Response.Arrived,
		Answer:   c.Response.Text,
		Loss:     cmp.Or(c.Request.Loss, c.Response.Loss),
	}
}
