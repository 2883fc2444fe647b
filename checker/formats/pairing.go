package formats

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/checker/txn"
)

// pairing pairs invocations with completions. The events of each client must appear in order,
// unless -order names a field. In that case all events are buffered, and are sorted by that field
// before they are paired.
type pairing struct {
	// unsortedEvents are the events to be sorted.
	unsortedEvents []event
	// sawInvocation is set once an invocation has been read.
	sawInvocation bool
	// ambiguous is the first completion that matched several open operations.
	ambiguous eventPos
	// pipelined is set if an operation completed after a later one of the same client was invoked.
	pipelined bool

	// events is the number of events observed.
	events int
	// previous is the position of the last event.
	previous eventPos
	// earliest is the earliest time of an event.
	earliest int64
	// indexes summarizes the indexes of the events, in line order.
	indexes sequence
	// times summarizes the times of the events, in line order.
	times sequence
	// timesDiffer is set unless all events have the same time.
	timesDiffer bool
	// fractions is set if any time has a fractional part.
	fractions bool
}

// sequence summarizes either the indexes or the times of a file's events. A position is not set
// if there is no such event.
type sequence struct {
	// missing is the first event that lacks a value.
	missing eventPos
	// decreases is the first event whose value is lower than the previous value.
	decreases eventPos
	// stalls is the first event whose value is not higher than the previous value.
	stalls eventPos
}

// add records the event at pos. step is the sign of the change since the previous event.
func (s *sequence) add(pos eventPos, missing bool, step int) {
	recordFirst(&s.missing, missing, pos)
	recordFirst(&s.decreases, step < 0, pos)
	recordFirst(&s.stalls, step <= 0, pos)
}

// isComplete reports whether every event has a value. The two predicates below are false otherwise.
func (s *sequence) isComplete() bool { return !s.missing.isSet() }

// isUnsorted reports whether some value is lower than its predecessor.
func (s *sequence) isUnsorted() bool { return s.isComplete() && s.decreases.isSet() }

// isIncreasing reports whether every value is higher than its predecessor.
func (s *sequence) isIncreasing() bool { return s.isComplete() && !s.stalls.isSet() }

// recordFirst stores pos in *first if the condition is true and *first has not been set yet.
func recordFirst(first *eventPos, condition bool, pos eventPos) {
	if condition && !first.isSet() {
		*first = pos
	}
}

// observe records the position of an event. Events must be observed in the order of the file.
func (p *pairing) observe(pos eventPos) {
	indexStep := ByIndex.compare(pos, p.previous)
	timeStep := pos.compare(&p.previous)
	if p.events == 0 {
		// The first event has no predecessor, so it neither decreases nor stalls.
		indexStep = 1
		timeStep = 1
		p.earliest = pos.time
	} else if timeStep != 0 {
		p.timesDiffer = true
	}
	p.indexes.add(pos, pos.index == none, indexStep)
	p.times.add(pos, pos.time == none, timeStep)
	p.fractions = p.fractions || pos.fraction != 0
	p.earliest = min(p.earliest, pos.time)
	p.previous = pos
	p.events++
}

// record adds a whole operation. It needs no pairing, and marks the file as one of whole
// operations.
func (r *reader) record(c *call) {
	r.observe(c.invokePos)
	if c.returnPos.isSet() {
		r.observe(c.returnPos)
	}
	r.calls = append(r.calls, c)
	r.wholeOps = true
}

// add processes the next event of a file. Without -order, it pairs the event at once, and returns
// an error that suggests -order if the events of a client are out of order.
func (r *reader) add(e *event) error {
	r.observe(e.eventPos)
	if r.Order == ByIndex || r.Order == ByTime {
		r.unsortedEvents = append(r.unsortedEvents, *e)
		return nil
	}
	ordering := ByTime
	last := e.client.last
	e.client.last = e.eventPos

	// Suggest the index if it distinguishes this event from the client's previous one.
	indexDiffers := !last.isSet() || (last.index != none && last.index != e.index)
	if e.index != none && indexDiffers {
		ordering = ByIndex
	}

	sortable := ordering == ByIndex || e.time != none
	suggestOrder := func(err error) error {
		return fmt.Errorf("%w\nif the lines are not in order: %s", err, r.command("-order="+string(ordering)))
	}
	goesBack := last.isSet() && sortable && ordering.compare(e.eventPos, last) < 0
	if goesBack && r.Order != ByLine {
		return suggestOrder(notUnderstood(
			"%s is lower than in line %d of the same client\nif the lines are in order: %s",
			ordering, last.line, r.command("-order=line")))
	}
	err := r.pair(e)
	if err != nil && sortable {
		return suggestOrder(err)
	}
	return err
}

// pair starts an operation, or completes the open operation of the client that matches the event
// best.
//
// It returns an error if no open operation matches. An ambiguous match is recorded in r.ambiguous, and is
// an error only if the events have no processes.
func (r *reader) pair(e *event) error {
	open := e.client.open
	r.sawInvocation = r.sawInvocation || e.typ == typeInvoke
	if r.sawInvocation && r.untimed {
		return errors.New("first invocation follows completions: want an :invoke for all transactions or for none")
	}

	// A file of transactions may list only their completions, and then has no real-time order.
	if e.typ == typeInvoke || (!r.sawInvocation && e.ops != nil) {
		c := newCall(e)
		r.calls = append(r.calls, c)
		if e.typ == typeInvoke {
			e.client.open = append(open, c)
			e.client.latest = c
		} else {
			r.untimed = true
			c.complete(e)
		}
		return nil
	}
	if len(open) == 0 {
		return fmt.Errorf("completion without an invocation: want an :invoke before this :%s", e.f)
	}

	// Among equally good matches, the latest invocation wins.
	best := 0
	score := matchNone
	tied := false
	for i, c := range open {
		if s := c.matchScore(e); s >= score {
			tied = s == score
			best = i
			score = s
		}
	}

	c := open[best]
	switch {
	case c.f != e.f:
		return fmt.Errorf("completion of :%[1]s does not match the :%[3]s invoked in line %[2]d", e.f, c.line(), c.f)
	case len(c.ops) == 1 && len(e.ops) == 1 && (c.ops[0].Key != e.ops[0].Key || c.ops[0].Kind != e.ops[0].Kind):
		return fmt.Errorf("completion does not match the micro-operation invoked in line %d", c.line())
	case score == matchNone:
		return fmt.Errorf("completion on key %s does not match the invocation in line %d on key %s",
			e.key, c.line(), c.key)
	case tied && r.lacksClients:
		return notUnderstood("missing :process: this completion matches the invocation in line %d, and also "+
			"an earlier one that is still open; %s", c.line(), addProcesses)
	}

	recordFirst(&r.ambiguous, tied, e.eventPos)
	r.pipelined = r.pipelined || c != e.client.latest
	e.client.open = slices.Delete(open, best, best+1)
	r.complete(c, e)
	return nil
}

// Scores of how well a completion matches an open call. Higher is better.
const (
	// matchNone means that the event cannot complete the call.
	matchNone = iota
	// matchPossible means that nothing contradicts the match.
	matchPossible
	// matchKey means that the event repeats the key of a [key value] pair.
	matchKey
	// matchArgument means that the event repeats the whole argument.
	matchArgument
)

// matchScore returns how well the completion e matches the call.
func (c *call) matchScore(e *event) int {
	sameArgument := func(a, b txn.Op) bool { return a.Key == b.Key && a.Value == b.Value }
	switch {
	case c.f != e.f, e.key != nil && c.key != nil && !e.key.equal(c.key):
		return matchNone
	case c.in.kind != kindNil && c.in.equal(e.value), c.ops != nil && slices.EqualFunc(c.ops, e.ops, sameArgument):
		return matchArgument
	case c.in.isPair() && e.value.isPair() && c.in.items[0].equal(&e.value.items[0]):
		return matchKey
	}
	return matchPossible
}

// newCall returns the operation that e invokes. Its outcome is unknown until it is completed.
func newCall(e *event) *call {
	return &call{
		word:             e.word,
		client:           e.client,
		node:             e.node,
		final:            e.final,
		rewinds:          e.rewinds,
		rebalanced:       e.rebalanced,
		key:              e.key,
		in:               e.value,
		out:              nilValue,
		observed:         e.observed,
		errValue:         e.errValue,
		requestRevisions: e.revisions,
		ops:              e.ops,
		noValue:          e.noValue,
		hasUnchecked:     e.hasUnchecked,
		outcome:          checker.Unknown,
		invokePos:        e.eventPos,
	}
}

// complete adds the completion e to the call.
func (c *call) complete(e *event) {
	if c.noValue && !e.noValue && c.needsArgument() { // only the completion has the argument
		c.in = e.value
	}
	if c.observed != nil && e.observed != nil && c.observed.equal(e.observed) {
		e.observed = nil // a token that the client chose is not a fencing token
	}
	c.responseRevisions = e.revisions
	c.returnPos = e.eventPos
	c.noValue = e.noValue && (c.noValue || c.kind == checker.Get)
	c.final = c.final || e.final
	c.rewinds = c.rewinds || e.rewinds
	c.rebalanced = c.rebalanced || e.rebalanced
	c.node = cmp.Or(e.node, c.node)
	c.failure = e.failure
	c.found = e.found
	c.denied = e.denied
	c.key = cmp.Or(c.key, e.key)
	c.out = e.value
	c.errValue = e.errValue
	c.hasUnchecked = c.hasUnchecked || e.hasUnchecked
	if e.ops != nil {
		c.ops = e.ops
	}
	c.outcome = outcomeOf[e.typ]
	c.observed = e.observed
}
