package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

const (
	// requestStepsMax is the number of requests up to which all are listed.
	requestStepsMax = 15
	// shrunkRequestStepsMax is that number for a shrunk run, whose requests are all likely to matter.
	shrunkRequestStepsMax = 50
	// relatedRequestsMax is the number of requests that are listed from a larger run whose violation
	// has no counterexample.
	relatedRequestsMax = 5
	// requestMax bounds the text of a request or a response, in bytes.
	requestMax = 1500
)

// addRequests adds the requests, and the operations of the counterexample that belong to none of
// them, such as those of an imported history.
func (l *stepList) addRequests() {
	requests := l.selectRequests()
	steps := xslices.Map(requests, l.requestStep)
	for i := range l.v.Ops {
		o := &l.v.Ops[i]
		wrong := isWrong(l.v, o)
		if i >= opsMax && !wrong {
			continue
		}
		index := enclosingRequest(requests, o)
		if index < 0 {
			index = len(steps)
			steps = append(steps, l.requestStep(requestOf(o)))
			if whole := itemAt(l.v.Requests, i); whole != "" {
				steps[index].addNote("part of " + whole)
			}
		}

		s := &steps[index]
		s.Wrong = s.Wrong || wrong
		if !strings.HasPrefix(s.Code, clipTo(o.Call(), requestMax)) {
			s.addNote("the part that matters: " + o.Call() + " → " + o.Response())
		}
		s.addNote(itemAt(l.v.Notes, i))
		if o.Region != 0 {
			s.addNote(fmt.Sprintf("region %d, term %d, index %d", o.Region, o.Term, o.ApplyIndex))
		}
	}
	l.omit(len(l.v.Ops)-opsMax, "more operation", "of the counterexample")
	l.steps = append(l.steps, steps...)
}

// selectRequests returns the requests to list, and records the omission of the others.
func (l *stepList) selectRequests() []Request {
	all := l.d.Requests
	limit := requestStepsMax
	if l.d.isShrunk() {
		limit = shrunkRequestStepsMax
	}
	before := xslices.Filter(all, func(r Request) bool { return r.Involved || r.Sent <= l.end })
	// Without a counterexample, a request of the final checks may be the cause.
	if len(l.v.Ops) > 0 || len(before) > limit {
		before = slices.DeleteFunc(before, func(r Request) bool { return r.Final && !r.Involved })
	}
	if len(before) <= limit {
		l.omit(len(all)-len(before), "request", "after the failure or of the final checks")
		return before
	}
	l.omitsRequests = true
	chosen := tail(xslices.Filter(before, func(r Request) bool { return r.Involved }), opsMax)
	if len(l.v.Ops) > 0 || len(chosen) > 0 {
		l.omit(len(all)-len(chosen), "request", "outside the counterexample")
		return chosen
	}
	chosen = l.relatedRequests(before)
	l.omit(len(all)-len(chosen), "request", "of the workload")
	return chosen
}

// relatedRequests returns a few requests for a violation without a counterexample: those nearest to it
// that concern its keys. Single requests of the workload explain neither a failure on the healed system
// nor, unless it is a crash, a failure of a region as a whole.
func (l *stepList) relatedRequests(all []Request) []Request {
	isOfRegions := l.d.hasSeveralRegions() && !l.focus.Failed.HasKeys() && l.v.Stack == ""
	if l.stage.Kind == AfterStage || isOfRegions {
		return nil
	}
	interval := func(r Request) timeRange { return timeRange{from: r.Sent, to: r.Returned} }
	related := xslices.Filter(all, func(r Request) bool {
		return l.focus.Rate(world.Objects{Keys: r.Keys}, r.Sent, r.Returned) != Unrelated
	})
	if onKeys := xslices.Filter(related, func(r Request) bool { return len(r.Keys) > 0 }); len(onKeys) > 0 {
		related = onKeys
	}
	related = nearest(related, relatedRequestsMax, l.onset, interval)
	slices.Reverse(related) // simultaneous requests keep their order
	return related
}

// enclosingRequest returns the index of the request that an operation of the counterexample is a part
// of, or -1. The responses of a stream begin at any time during the request that receives them.
func enclosingRequest(requests []Request, o *checker.Op) int {
	for i, r := range slices.Backward(requests) {
		sameTime := r.Sent == o.Invoke && (r.Returned >= o.Return || isOpenEnded(o))
		within := r.Sent < o.Invoke && o.Return <= r.Returned
		if r.Involved && r.Client == o.ClientName() && (sameTime || within) {
			return i
		}
	}
	return -1
}

// requestOf returns an operation of the counterexample as a request of its own.
func requestOf(o *checker.Op) Request {
	return Request{
		Client:   o.ClientName(),
		Node:     world.NodeID(o.Store),
		Sent:     o.Invoke,
		Returned: o.Return,
		Text:     o.Call(),
		Response: responseOf(o),
		Involved: true,
	}
}

// responseOf returns the response of an operation, with its error.
func responseOf(o *checker.Op) string {
	if o.Err == "" {
		return o.Response()
	}
	return o.Response() + ": " + oneLine(o.Err)
}

// requestStep returns the step of a request.
func (l *stepList) requestStep(r Request) step {
	s := step{
		timeRange: timeRange{from: r.Sent, to: r.Returned},
		node:      r.Node,
		Kind:      stepRequest,
		Actor:     r.Client,
		Code:      clipTo(r.Text, requestMax),
		Result:    clipTo(cmp.Or(r.Response, "no response"), requestMax),
		Involved:  r.Involved,
	}
	if r.Node != 0 {
		s.Actor += " to " + l.d.nodeName(r.Node)
	}
	if r.Final {
		s.addNote("a final check, after all faults were healed")
	}
	return s
}

// addNote adds a note, unless it is empty or the step already has its text.
func (s *step) addNote(note string) {
	note = clipTo(note, requestMax)
	if !strings.Contains(s.Result, note) && !slices.Contains(s.Notes, note) {
		s.Notes = append(s.Notes, note)
	}
}
