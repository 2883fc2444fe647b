package checker

import (
	"cmp"
	"slices"

	"ordeal/checker/anomaly"
)

// A counterexample does not show which of its responses is wrong. This file identifies that
// response and classifies the anomaly: by log positions if the responses have them, otherwise by
// real time and by the observations of later operations. It produces no text; messages.go does.

// A diagnosis is the cause of a violation. The zero value means that a rule does not apply.
type diagnosis struct {
	anomaly, guarantee string
	// wrong is the operation with the wrong response, and other is the operation that it
	// contradicts. Either may be nil.
	other, wrong *Op
}

// A diagnoser holds a violation and the part of the history that concerns its key.
type diagnoser struct {
	*Violation
	// shown points to the operations of the violation, in the order of their returns, and
	// responses to those of them that observed the key.
	shown, responses []*Op
	// on holds the operations on the key that succeeded or may have taken effect.
	on []*Op
	// denied holds the writes to the key that failed or did not swap.
	denied []*Op
	// foreign holds the writes to other keys of a value in responses.
	foreign []*Op
	// ahead holds, for each response, an operation that had returned from a later log position
	// before the response was requested, or nil.
	ahead []*Op
	// isObject reports that the key is not a register. hasLogPositions reports that the responses
	// have log positions.
	object, positioned bool
	// shrunk reports that the operations come from the shrinker, and therefore include every write
	// that could explain one of the responses.
	shrunk bool
}

func newDiagnoser(v *Violation, h Operations) *diagnoser {
	c := &diagnoser{Violation: v}
	for _, o := range v.Ops {
		c.shown = append(c.shown, &o)
		c.positioned = c.positioned || o.Region != 0
		c.object = c.object || o.Kind.OfObject() || len(o.Items) > 0
	}
	slices.SortStableFunc(c.shown, func(a, b *Op) int { return cmp.Compare(a.Return, b.Return) })
	c.responses = filter(c.shown, (*Op).observes)
	c.ahead = make([]*Op, len(c.responses))
	var buf OpBuffer
	for i := range h.Len() {
		o := h.At(i, &buf)
		for n, r := range c.responses {
			if o.Outcome == Ok && o.Return < r.Invoke && servedLater(o, r, o.covers(c.Key)) && c.betterEvidence(o, c.ahead[n]) {
				c.ahead[n] = h.At(i, nil)
			}
		}
		switch {
		case o.Kind.Historical():
		case !o.covers(c.Key):
			if o.Kind.Writes() && slices.ContainsFunc(c.responses, func(r *Op) bool { return c.saw(r) == content{true, o.Value} }) {
				c.foreign = append(c.foreign, h.At(i, nil))
			}
		case o.Outcome == Ok || o.mayWrite():
			c.on = append(c.on, h.At(i, nil))
		}
		if o.Key == c.Key && o.Kind.Writes() && !o.mayWrite() {
			c.denied = append(c.denied, h.At(i, nil))
		}
	}
	return c
}

func filter(ops []*Op, keep func(*Op) bool) []*Op {
	return slices.DeleteFunc(slices.Clone(ops), func(o *Op) bool { return !keep(o) })
}

// firstOp returns the first operation that matches, or nil.
func firstOp(ops []*Op, match func(*Op) bool) *Op {
	if i := slices.IndexFunc(ops, match); i >= 0 {
		return ops[i]
	}
	return nil
}

// betterEvidence reports whether o is better evidence than best, which may be nil. A write to the key is
// best, then any operation on the key; of two equal ones, the later is better.
func (c *diagnoser) betterEvidence(o, best *Op) bool {
	rank := func(o *Op) int {
		return slices.Index([]bool{o.covers(c.Key) && o.wrote(), o.covers(c.Key), true}, true)
	}
	return best == nil || cmp.Or(rank(best)-rank(o), cmp.Compare(o.Return, best.Return)) > 0
}

// servedLater reports whether a was served from a later state than b. The log orders the responses
// of one region. Versions order the regions that held a key one after the other.
func servedLater(a, b *Op, sameKey bool) bool {
	switch {
	case a.Region == 0 || b.Region == 0:
		return false
	case a.Region == b.Region:
		return a.ApplyIndex > b.ApplyIndex || a.ApplyIndex == b.ApplyIndex && b.wrote()
	default:
		return sameKey && b.Kind != Scan && a.Epoch.Version > b.Epoch.Version
	}
}

// saw returns the content that o observed.
func (c *diagnoser) saw(o *Op) content {
	switch {
	case o.Kind == Scan:
		if i := slices.IndexFunc(o.Pairs, func(kv KV) bool { return kv.Key == c.Key }); i >= 0 {
			return content{true, o.Pairs[i].Value}
		}
	case o.conditional() && o.Swapped:
		return o.expected()
	case o.Found:
		return content{true, o.Read}
	}
	return content{}
}

// after returns the content of the key right after o, which succeeded.
func (c *diagnoser) after(o *Op) content {
	if o.wrote() {
		return o.written()
	}
	return c.saw(o)
}

// writers returns the operations that may have written v.
func (c *diagnoser) writers(v content) []*Op {
	return filter(c.on, func(o *Op) bool { return o.mayWrite() && o.written() == v })
}

// readers returns the operations that observed v.
func (c *diagnoser) readers(v content) []*Op {
	return filter(c.on, func(o *Op) bool { return o.observes() && !o.ReadUnknown && c.saw(o) == v })
}

// diagnose applies the rules in order, each to every response. Rules that need no order of the
// operations come first: a value that was never written is not stale.
func (c *diagnoser) diagnose() diagnosis {
	wrong := firstOp(c.responses, func(o *Op) bool { return o.ID == c.Wrong })
	rules := []func(*Op) diagnosis{c.unwritten, c.behindWrite, c.behind, c.lostUpdate, c.wrongRefusal, c.missingInLog, c.outdated}
	switch {
	case c.Check == ScanForm:
		return diagnosis{anomaly.MalformedScan, completeScans, nil, c.shown[0]}
	case c.object:
		if wrong == nil && len(c.responses) > 0 {
			wrong = c.responses[len(c.responses)-1]
		}
		rules = []func(*Op) diagnosis{c.behindWrite, c.behind, func(o *Op) diagnosis { return c.lostElement(o, wrong) }}
	}
	for _, rule := range rules {
		for _, o := range c.responses {
			if d := rule(o); d.anomaly != "" {
				return d
			}
		}
	}
	return diagnosis{anomaly.Contradiction, durability, nil, wrong}
}

// unwritten matches a response with a value that had not been written to the key.
func (c *diagnoser) unwritten(o *Op) diagnosis {
	v := c.saw(o)
	writers := c.writers(v)
	wroteIt := func(w *Op) bool { return w.written() == v }
	switch failed := firstOp(c.denied, wroteIt); {
	case !v.found || slices.ContainsFunc(writers, func(w *Op) bool { return w.Invoke <= o.Return }):
		return diagnosis{}
	case len(writers) > 0:
		return diagnosis{anomaly.FromFuture, durability, writers[0], o}
	case failed != nil:
		return diagnosis{anomaly.AbortedRead, atMostOnce, failed, o}
	}
	return diagnosis{anomaly.FromNowhere, durability, firstOp(c.foreign, wroteIt), o}
}

// behind matches a response from an earlier log position than one that had returned before.
func (c *diagnoser) behind(o *Op) diagnosis {
	switch earlier := c.ahead[slices.Index(c.responses, o)]; {
	case earlier == nil:
		return diagnosis{}
	case o.wrote(): // its entry precedes an acknowledged one, so the log has lost entries
		return diagnosis{anomaly.LostWrite, durability, earlier, o}
	default:
		return staleRead(earlier, o)
	}
}

// behindWrite is like matchLogRegression, but matches only responses that miss a write to the key.
func (c *diagnoser) behindWrite(o *Op) diagnosis {
	if d := c.behind(o); d.other != nil && d.other.wrote() && d.other.Key == c.Key && d.other.written() != c.saw(o) {
		return d
	}
	return diagnosis{}
}

// staleRead returns the diagnosis of o being served from a state before earlier.
func staleRead(earlier, o *Op) diagnosis {
	guarantee := appliedReads
	switch {
	case earlier.Region != o.Region:
		guarantee = regionHandover
	case o.Term < earlier.Term:
		guarantee = leaderReads
	case o.Store != earlier.Store:
		guarantee = followerReads
	}
	return diagnosis{anomaly.StaleRead, guarantee, earlier, o}
}

// lostUpdate matches the second of two conditional writes that replaced a value written only once.
func (c *diagnoser) lostUpdate(o *Op) diagnosis {
	v := c.saw(o)
	first := firstOp(c.responses, func(r *Op) bool { return r.wrote() && c.saw(r) == v })
	if !o.wrote() || first == o || !v.found || len(c.writers(v)) != 1 {
		return diagnosis{}
	}
	return diagnosis{anomaly.LostUpdate, atomicCompare, first, o}
}

// wrongRefusal matches a conditional write that observed its expected value and did not swap.
func (c *diagnoser) wrongRefusal(o *Op) diagnosis {
	if !o.refused() || o.ReadUnknown || c.saw(o) != o.expected() {
		return diagnosis{}
	}
	return diagnosis{anomaly.WrongRefusal, atomicCompare, nil, o}
}

// missingInLog matches a response that lacks the last write before its own log position.
func (c *diagnoser) missingInLog(o *Op) diagnosis {
	var last *Op
	for _, w := range c.on {
		if w.wrote() && w.ID != o.ID && servedLater(o, w, true) && (last == nil || servedLater(w, last, true)) {
			last = w
		}
	}
	// A write without a known position may be the one that o observed.
	unplaced := func(w *Op) bool {
		return w.Invoke < o.Return && (w.Outcome == Unknown || w.Region == 0 && w.Return > last.Invoke)
	}
	if last == nil || o.ReadUnknown || last.written() == c.saw(o) || slices.ContainsFunc(c.writers(c.saw(o)), unplaced) {
		return diagnosis{}
	}
	return c.lost(last, o)
}

// lost returns the diagnosis of o missing the effect of w, which no other write can have replaced.
func (c *diagnoser) lost(w, o *Op) diagnosis {
	d, present := diagnosis{anomaly.LostWrite, durability, w, o}, c.saw(o).found
	// Refused connections are common, so only a log position is reason to suspect a failed delete.
	failed := firstOp(c.denied, func(d *Op) bool { return d.Kind == Delete && d.Invoke < o.Return && d.Return > w.Invoke })
	if !present && failed != nil && o.Region != 0 {
		return diagnosis{anomaly.AbortedRead, atMostOnce, failed, o}
	}
	if !present && o.Kind == Scan {
		// The scan is incomplete, unless a later point read of the key also misses w.
		deletes := c.writers(content{})
		if !slices.ContainsFunc(c.readers(content{}), func(r *Op) bool { return r.Kind != Scan && r.Invoke > o.Return && !between(deletes, w, r) }) {
			return diagnosis{anomaly.IncompleteScan, completeScans, w, o}
		}
	}
	if w.Region != 0 && o.Region != 0 && w.Region != o.Region {
		d.guarantee = regionHandover
	}
	if present && !c.after(w).found {
		d.anomaly = anomaly.Resurrected
	}
	return d
}

// between reports whether one of writes may have taken effect after a and before b.
func between(writes []*Op, a, b *Op) bool {
	return slices.ContainsFunc(writes, func(w *Op) bool { return w.Invoke <= b.Return && w.deadline() >= a.Invoke })
}

// outdated matches a response that is older than an operation that had returned before it was
// requested. The read is stale if other operations still observe the newer state; otherwise that
// state is lost.
func (c *diagnoser) outdated(o *Op) diagnosis {
	writers := filter(c.writers(c.saw(o)), func(w *Op) bool { return w.Invoke <= o.Return })
	last := c.newer(o, filter(c.on, (*Op).wrote), writers)
	if c.shrunk {
		writers = filter(writers, c.shows)
	}
	shown := c.newer(o, c.shown, writers)
	last = cmp.Or(last, shown)
	if last == nil {
		return diagnosis{}
	}
	d := c.lost(last, o)
	persists := slices.ContainsFunc(c.readers(c.saw(o)), func(r *Op) bool { return r.Invoke > o.Return })
	visible := func(r *Op) bool { return r.Invoke > o.Return || r.Return > o.Invoke && (r.wrote() || !persists) }
	if d.anomaly != anomaly.IncompleteScan && slices.ContainsFunc(c.readers(c.after(last)), visible) {
		d = staleRead(last, o)
	}
	if shown != nil && d.other == last && (d.anomaly != anomaly.Resurrected || !c.after(shown).found) {
		d.other = shown // keeps the counterexample minimal
	}
	return d
}

// newer returns the last of ops that proves that the content which o observed had been replaced
// before o was invoked, or nil. writers are the possible sources of that content.
func (c *diagnoser) newer(o *Op, ops, writers []*Op) (last *Op) {
	v := c.saw(o)
	written := Beginning - 1 // the latest time at which v may have been written
	for _, w := range writers {
		written = max(written, w.deadline())
	}
	if v.found && len(writers) == 1 {
		for _, r := range c.readers(v) {
			written = min(written, r.Return)
		}
	}
	for _, n := range ops {
		proves := n.Outcome == Ok && !n.ReadUnknown && c.after(n) != v && n.Invoke > written && n.Return < o.Invoke
		if proves && !o.ReadUnknown && (last == nil || n.Invoke > last.Return) {
			last = n
		}
	}
	return last
}

// lostElement matches the wrong read of a list or set if it lacks an acknowledged element.
func (c *diagnoser) lostElement(o, wrong *Op) diagnosis {
	w := firstOp(c.shown, func(w *Op) bool {
		return (w.Kind == Append || w.Kind == Add) && w.wrote() && w.Return < o.Invoke && !slices.Contains(o.Items, w.Value)
	})
	if o != wrong || w == nil {
		return diagnosis{}
	}
	return diagnosis{anomaly.LostWrite, durability, w, o}
}

// Violations of session guarantees. They only select a message.
const (
	divergentOrder   = "divergent order"
	nonMonotonicRead = "non-monotonic read"
	missedOwnWrite   = "missed own write"
)

// diagnoseSession diagnoses a violation of a weaker read level (see Reads). Real time does not
// constrain such reads.
func (c *diagnoser) diagnoseSession() diagnosis {
	o := firstOp(c.responses, func(o *Op) bool { return o.ID == c.Wrong })
	if o == nil {
		return diagnosis{anomaly: anomaly.Contradiction}
	}
	if d := c.unwritten(o); d.anomaly != "" {
		return d
	}
	others := filter(c.shown, func(r *Op) bool { return r != o && r.Outcome == Ok && c.after(r) != c.saw(o) })
	slices.Reverse(others)
	if r := firstOp(c.responses, func(r *Op) bool { return isRead(r) && r.Client != o.Client }); r != nil {
		return diagnosis{divergentOrder, "", r, o}
	}
	if r := firstOp(others, isRead); r != nil {
		return diagnosis{nonMonotonicRead, "", r, o}
	}
	if w := firstOp(others, func(w *Op) bool { return w.Client == o.Client && w.wrote() }); w != nil {
		return diagnosis{missedOwnWrite, "", w, o}
	}
	return diagnosis{anomaly: anomaly.Contradiction}
}
