package report

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// Attempt is one of the calls in which a client has sent a request to a node.
type Attempt struct {
	// Client is a name such as "c3".
	Client string
	Node   world.NodeID
	// Call is the kind of the call, such as "put".
	Call string
	// Sent is the time of the call, and Answered that of the response, or 0 if the node has sent none.
	Sent, Answered world.Time
	// Did is what the node has done with the call, such as "proposed", or "".
	Did string
	// Answer describes the response.
	Answer string
	// Refused is set if the response is an error.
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
	// outcomesMax bounds the outcomes that a step lists for attempts that are not hidden.
	outcomesMax = 8
	// hiddenMax bounds the hidden attempts of a step that the picture and the terminal show.
	hiddenMax = 2
)

// outcome describes what has become of the attempt, without its times.
func (a Attempt) outcome(node string) string {
	if a.Answered == 0 && a.Loss != "" {
		return fmt.Sprintf("%s did not receive the %s: %s", node, a.Call, a.Loss)
	}
	text := fmt.Sprintf("%s %s the %s, and ", node, cmp.Or(a.Did, "received"), a.Call)
	switch {
	case a.Answered == 0:
		return text + "did not answer"
	case a.Loss != "":
		return fmt.Sprintf("%sanswered %s, which did not arrive: %s", text, a.Answer, a.Loss)
	}
	return text + "answered " + a.Answer
}

// at returns the time of the response, or else that of the call.
func (a Attempt) at() world.Time { return cmp.Or(a.Answered, a.Sent) }

// attemptsOf returns the attempts of the request that a client has made during a period.
func (d *Data) attemptsOf(client string, during timeRange) []Attempt {
	if d.Inspected == nil {
		return nil
	}
	return xslices.Filter(d.Inspected.Attempts, func(a Attempt) bool {
		return a.Client == client && during.from <= a.Sent && a.Sent < during.to
	})
}

// addAttempts describes the attempts of a request, unless its response already does. Those with the same
// outcome share a note.
func (l *stepList) addAttempts(s *reportStep) {
	attempts := l.d.attemptsOf(s.client, s.timeRange)
	if len(attempts) == 1 && !attempts[0].IsHidden() && attempts[0].Node == s.node {
		return
	}
	outcomeOf := func(a *Attempt) string { return a.outcome(l.d.nodeName(a.Node)) }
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
		node := d.nodeName(a.Node)
		e := storyEntry{at: a.at(), Kind: entryAttempt, Actor: a.Client + " → " + node, Text: a.outcome(node)}
		if a.IsHidden() {
			e.Kind, e.Level = stepEvent, levelWarn // so that other attempts cannot displace it
		}
		return e
	})
}

// hiddenCauses returns the requests outside the counterexample that have hidden attempts.
func (r *ranking) hiddenCauses() (all []cause) {
	for _, request := range r.d.Requests {
		isListed := func(s reportStep) bool { return s.client == request.Client && s.from == request.Sent }
		during := timeRange{from: request.Sent, to: request.Returned}
		hasHidden := slices.ContainsFunc(r.d.attemptsOf(request.Client, during), Attempt.IsHidden)
		if hasHidden && !slices.ContainsFunc(r.steps, isListed) {
			c := cause{reportStep: r.requestStep(request), family: entryAttempt, rating: likely}
			r.addAttempts(&c.reportStep)
			all = append(all, c)
		}
	}
	return all
}
