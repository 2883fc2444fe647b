package harness

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/world"
	"ordeal/world/sim"
)

// clientCall is a call that carries a client's request.
type clientCall struct {
	sim.Journey
	message report.Message
}

// callsOf returns the calls that were sent for an operation, in the order of their arrival.
func (in *actorInspector) callsOf(o *checker.Op) []clientCall {
	var direct, forwarded []clientCall
	for _, j := range in.journeys {
		if j.Kind != world.PacketRequest || !report.IsSentDuring(j.At, o.Invoke, o.Return) {
			continue
		}
		sender, _ := in.describer.NodeName(j.From)
		for _, m := range in.describer.DescribeMessages(j.Packet) {
			if sender == o.ClientName() {
				direct = append(direct, clientCall{Journey: j, message: m})
			} else if j.From == j.To && mayCarry(m, o) {
				forwarded = append(forwarded, clientCall{Journey: j, message: m})
			}
		}
	}
	// In a system with regions, the other calls only look up the route.
	hasRegion := func(c clientCall) bool { return c.message.Region != 0 }
	if routed := xslices.Filter(direct, hasRegion); len(routed) > 0 {
		return routed
	}
	if len(forwarded) > 0 {
		return forwarded
	}
	return direct
}

// valuePrefixMax bounds the bytes of a value that mayCarry compares. Messages abbreviate long values.
const valuePrefixMax = 16

// mayCarry reports whether a message has the key of an operation, and its value or else its kind.
// Nothing else identifies a call that a node has forwarded to itself from a shared connection.
func mayCarry(m report.Message, o *checker.Op) bool {
	if o.Key != "" && !slices.Contains(strings.Fields(m.About), o.Key) {
		return false
	}
	word := func(value string) string {
		if len(value) > valuePrefixMax {
			return regexp.QuoteMeta(value[:valuePrefixMax])
		}
		return regexp.QuoteMeta(value) + `\b`
	}
	pattern := "^" + string(o.Kind) + " "
	if o.Value != "" {
		pattern = `\bvalue="[^"]*` + word(o.Value)
	} else if o.Expect != nil {
		pattern = `\bprevious_value="` + word(*o.Expect) + `.* delete=true`
	}
	found, _ := regexp.MatchString(pattern, m.Text) // a value with invalid UTF-8 matches nothing
	return found
}

// attempt returns what has become of a call, and the last activity of its node for it, or nil.
func (in *actorInspector) attempt(client string, c clientCall) (a report.Attempt, last *Activity) {
	a = report.Attempt{Client: client, Node: c.To, Text: c.message.Text, Sent: c.At, Loss: c.Loss}
	a.Call, _, _ = strings.Cut(c.message.Text, " ")
	if c.Loss != "" {
		return a, nil
	}
	a.Arrived = c.At.Add(c.Took)
	reply := xslices.Find(in.journeys, func(j sim.Journey) bool { return j.Kind == world.PacketReply && j.Call == c.Call })
	if reply.Call != 0 {
		a.Answered, a.Loss = reply.At, reply.Loss
		if reply.Loss == "" {
			a.Returned = reply.At.Add(reply.Took)
		}
		for _, m := range in.describer.DescribeMessages(reply.Packet) {
			a.Answer = cmp.Or(strings.TrimSpace(strings.TrimPrefix(m.Text, a.Call+" response")), "OK")
		}
	}
	for i := range in.activities {
		act := &in.activities[i]
		isDuring := act.at >= a.Arrived && act.at <= cmp.Or(a.Answered, report.Open)
		if !isDuring || act.Node != c.To || act.Request != string(c.Payload) {
			continue
		}
		last = act
		a.Did = cmp.Or(act.Did, a.Did)
		if act.Refusal != "" {
			a.Answer, a.Refused = act.Refusal, true
			break
		}
	}
	return a, last
}

// attempts returns the attempts of the requests that a violation cites, and the hidden attempts of the
// other writes of its key. The sites are those at which the nodes have refused hidden attempts, and
// have last worked on the wrong request.
func (in *actorInspector) attempts(v *checker.Violation, h *checker.History) (all []report.Attempt, _ []report.Site) {
	var hidden, wrong []report.Site
	cited := slices.Concat(v.Ops, v.Witnesses)
	cited = cited[max(0, len(cited)-report.AttemptedOpsMax):]
	for i, o := range slices.Concat(cited, otherWrites(v, h)) {
		for _, c := range in.callsOf(&o) {
			a, last := in.attempt(o.ClientName(), c)
			mayBeAnsweredLater := a.Answered == 0 && a.Loss == "" && o.Outcome != checker.Unknown &&
				!in.KeepsMessagesAt(o.Return)
			// The operations of one request share its calls.
			if mayBeAnsweredLater || slices.Contains(all, a) || (i >= len(cited) && !a.IsHidden()) {
				continue
			}
			all = append(all, a)
			subject := fmt.Sprintf("%s of %s", a.Call, a.Client)
			if a.IsHidden() && a.Refused && len(v.Ops) > 0 {
				hidden = in.addSite(hidden, last, subject)
			} else if last != nil && o.ID != 0 && o.ID == v.Wrong && (o.Store == 0 || world.NodeID(o.Store) == c.To) {
				wrong = in.addSite(nil, last, subject)
			}
		}
	}
	sites := append(hidden, wrong...)
	return all, sites[:min(len(sites), suspectsMax-1)] // one is left for the last write of the key
}

// otherWrites returns the last writes of a violation's key that overlap its counterexample. A write that
// has taken effect twice, or despite an error, may look innocent in the history. One with an unknown
// outcome is omitted, because the checker allows for its effect.
func otherWrites(v *checker.Violation, h *checker.History) []checker.Op {
	if h == nil || v.Key == "" || len(v.Ops) == 0 {
		return nil
	}
	from, to := report.Span(v)
	writes := xslices.Filter(h.Ops, func(o checker.Op) bool {
		return o.Key == v.Key && o.Kind != checker.Get && o.Outcome != checker.Unknown && o.Invoke <= to && o.Return >= from
	})
	return writes[max(0, len(writes)-report.AttemptedOpsMax):]
}
