package report

import (
	"cmp"
	"fmt"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// Attempt is one of the calls in which a client has sent a request to a node.
type Attempt struct {
	// Client is a name such as "c3".
	Client string
	Node   world.NodeID
	// Via is the node that has forwarded the call to Node, or 0 if the client has sent it.
	Via world.NodeID
	// Call is the kind of the call, such as "put", and Text is that of its Message.
	Call, Text string
	// Sent is the time of the call, and Answered that of the response, or 0 if the node has sent none.
	Sent, Answered world.Time
	// Arrived and Returned are the times at which those two reached their receivers, or 0.
	Arrived, Returned world.Time
	// Did is what the node has done with the call, such as "proposed", or "".
	Did string
	// Answer describes the response.
	Answer string
	// Refused is set if the response is an error, or has made the client try again.
	Refused bool
	// Loss is the reason why the call or the response has not arrived, or "".
	Loss string
}

// IsHidden reports whether the node has acted on the call, but the client has learned of no success.
// Such an attempt may have taken effect, whatever the response to its request is.
func (a Attempt) IsHidden() bool {
	return a.Did != "" && (a.Refused || a.Answered == 0 || a.Loss != "")
}

const (
	// AttemptedOpsMax bounds the operations whose attempts an inspection looks up.
	AttemptedOpsMax = 100
	// outcomesMax bounds the outcomes that a step lists for attempts that are not hidden.
	outcomesMax = 8
	// hiddenMax bounds the hidden attempts of a step that the picture and the terminal show.
	hiddenMax = 2
)

// outcome describes what has become of the attempt, without its times.
func (a Attempt) outcome(d *Data) string {
	node := d.nodeName(a.Node)
	if a.Via != 0 {
		node += ", asked by " + d.nodeName(a.Via) + ","
	}
	if a.Answered == 0 && a.Loss != "" {
		return fmt.Sprintf("%s did not receive the %s: %s", node, a.Call, a.Loss)
	}
	text := fmt.Sprintf("%s %s the %s, and ", node, cmp.Or(a.Did, "received"), a.Call)
	if a.IsHidden() && a.Arrived != 0 && a.Answered != 0 { // its note begins with the arrival
		text += fmt.Sprintf("at %.3f s ", a.Answered.Seconds())
	}
	switch {
	case a.Answered == 0:
		return text + "did not answer"
	case a.Loss != "":
		return fmt.Sprintf("%sanswered %s, which did not arrive: %s", text, a.Answer, a.Loss)
	}
	return text + "answered " + a.Answer
}

// messages returns the call, and its response if there is one.
func (a Attempt) messages(d *Data) []Message {
	call := Message{Sent: a.Sent, Arrived: a.Arrived, From: a.Client, To: d.nodeName(a.Node), Text: cmp.Or(a.Text, a.Call)}
	if a.Via != 0 {
		call.From = d.nodeName(a.Via)
	}
	if a.Answered == 0 {
		call.Loss = a.Loss
		return []Message{call}
	}
	return []Message{call, {Sent: a.Answered, Arrived: a.Returned, From: call.To, To: call.From, Text: a.Answer, Loss: a.Loss}}
}

// asSeenByClient returns the attempt that the client of a request has reported.
func (s reportStep) asSeenByClient() Attempt {
	a := Attempt{Client: s.client, Node: s.node, Text: oneLine(s.Code), Sent: s.from}
	if s.to != Open && !s.isUnknown {
		a.Answered, a.Answer = s.to, oneLine(s.Result)
	}
	return a
}

// at returns the time at which the node has received the call, or the nearest one that is known.
func (a Attempt) at() world.Time { return cmp.Or(a.Arrived, a.Answered, a.Sent) }

// attemptsOf returns the attempts of the request that a client has made during a period.
func (d *Data) attemptsOf(client string, during timeRange) []Attempt {
	if d.Inspected == nil {
		return nil
	}
	return xslices.Filter(d.Inspected.Attempts, func(a Attempt) bool {
		return a.Client == client && IsSentDuring(a.Sent, during.from, during.to)
	})
}

// IsSentDuring reports whether a call falls into the time of an operation. A history orders simultaneous
// invocations and responses by adding nanoseconds, so both bounds may be slightly late.
func IsSentDuring(sent, invoked, returned world.Time) bool {
	sent = sent.Add(sameInstant)
	return invoked <= sent && sent < returned
}

// locate sets the nodes of a request from its attempts, which prevail over what its client has reported. The
// last attempt has ended the request. Only the client knows which one matters if several were accepted, as the
// parts of a scan are.
func (l *stepList) locate(s *reportStep, attempts []Attempt) {
	arrived := xslices.Filter(attempts, func(a Attempt) bool { return a.Answered != 0 || a.Loss == "" })
	s.receivers = xslices.Map(arrived, func(a Attempt) world.NodeID { return a.Node })
	isAccepted := func(a Attempt) bool { return a.Via == 0 && a.Answered != 0 && a.Loss == "" && !a.Refused }
	accepted := xslices.Filter(attempts, isAccepted)
	last := xslices.Find(accepted, func(a Attempt) bool { return a.Node == s.node })
	if len(distinct(accepted, func(a *Attempt) world.NodeID { return a.Node })) == 1 {
		last = accepted[len(accepted)-1]
	}
	l.setReceiver(s, last.Node)
	if s.node == 0 && len(arrived) > 0 { // as the parts of a transaction have several nodes
		keys := xslices.Map(s.ops, func(op int) string { return l.v.Ops[op].Key })
		hasKey := func(a Attempt) bool { return namesAny(a.Text, keys) }
		if own := xslices.Filter(accepted, hasKey); len(own) > 0 {
			arrived = own
		}
		s.nodes = xslices.SortedSet(xslices.Map(arrived, func(a Attempt) world.NodeID { return a.Node }))
		s.Actor += " to " + xslices.Join(s.nodes, ", ", l.d.nodeName)
	}
	for _, a := range arrived {
		if last.Node != 0 && a.Via == s.node && a.Sent >= last.Sent && a.Answered != 0 && a.Loss == "" {
			s.Actor = fmt.Sprintf("%s to %s via %s", s.client, l.d.nodeName(a.Node), l.d.nodeName(last.Node))
			s.node, s.nodes = a.Node, []world.NodeID{a.Node}
		}
	}
}

// addAttempts locates a request, and describes its attempts unless its response already does. Those with the
// same outcome share a note.
func (l *stepList) addAttempts(s *reportStep) {
	attempts := l.d.attemptsOf(s.client, s.timeRange)
	l.locate(s, attempts)
	if len(attempts) == 1 && !attempts[0].IsHidden() && attempts[0].Node == s.node {
		return
	}
	outcomeOf := func(a *Attempt) string { return a.outcome(l.d) }
	outcomes := distinct(attempts, outcomeOf)
	for i, outcome := range outcomes {
		same := xslices.Filter(attempts, func(a Attempt) bool { return outcomeOf(&a) == outcome })
		first := same[0]
		text := fmt.Sprintf("at %.3f s, %s", first.at().Seconds(), outcome)
		if len(same) > 1 {
			text += fmt.Sprintf(" (%d times)", len(same))
		}
		if first.IsHidden() && len(s.hidden) < hiddenMax {
			s.hidden = append(s.hidden, text)
		}
		if first.IsHidden() || i < outcomesMax-1 || i == len(outcomes)-1 {
			s.addNote(text)
		}
	}
	if len(outcomes) > outcomesMax {
		s.addNote(fmt.Sprintf("the story lists all %d attempts", len(attempts)))
	}
}

// attemptEntries returns the attempts of a request, for a story.
func (d *Data) attemptEntries(r *Request) []storyEntry {
	return xslices.Map(d.attemptsOf(r.Client, timeRange{from: r.Sent, to: r.Returned}), func(a Attempt) storyEntry {
		e := storyEntry{at: a.at(), Kind: entryAttempt, Actor: a.Client + " → " + d.nodeName(a.Node), Text: a.outcome(d)}
		if a.IsHidden() {
			e.Kind, e.Level = stepEvent, levelWarn // so that other attempts cannot displace it
		}
		return e
	})
}
