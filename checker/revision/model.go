package revision

import (
	"cmp"
	"slices"

	"ordeal/checker"
	"ordeal/checker/internal/frontier"
	"ordeal/world"
)

// This file has the sequential model of one key. Its state holds what is known about the key, which
// may be incomplete: after a write of unknown outcome, the revision of the last change is only a
// lower bound. A later response that reports the revision makes it exact, and all further responses
// must then agree.

// state is the state of one key.
type state struct {
	// found reports whether the key exists.
	found bool
	// value is meaningful only if found is set.
	value string
	// modified is the revision of the key's last change, or a lower bound for it.
	modified int64
	// exact is set if modified is that revision itself.
	exact bool
	// version is the number of puts since the creation of the key; it is negative if unknown.
	version int64
	// lease is the lease of the last put, or 0.
	lease int64
	// minRevision is the lowest revision that the store can have.
	minRevision int64
	// done is the number of operations with a revision that have taken effect.
	done int
	// unobserved is set if the last operation was a write of unknown outcome.
	unobserved bool
}

// unknownVersion is the state.version of a key whose puts have not all been counted.
const unknownVersion = -1

// constrainModified reports whether the key's last change can have happened at the given revision,
// and records that revision as exact. It changes s even if it returns false, so the caller must
// then discard the state.
func (s *state) constrainModified(revision int64) bool {
	ok := revision == s.modified || (!s.exact && revision > s.modified)
	s.modified = revision
	s.exact = true
	s.minRevision = max(s.minRevision, revision)
	return ok
}

// satisfies reports whether the condition of o can have evaluated to result. A condition that held
// may make s.modified exact.
func (s *state) satisfies(o *Op, result bool) bool {
	c := o.If
	switch {
	// An absent key has revision 0 and version 0, so it satisfies only the zero condition.
	case !s.found:
		return result == (*c == Condition{})
	case c.Version > 0:
		return s.version < 0 || result == (s.version == c.Version)
	case result:
		return s.constrainModified(o.base + c.Modified)
	}
	// The condition failed, which is impossible only if the revision is known to match.
	return !s.exact || s.modified != o.base+c.Modified
}

// A key holds the operations on one key. The operations that have a revision come first, in the
// order in which they must take effect.
type key struct {
	*clock
	// name is the key itself.
	name string
	// ops holds the operations. The search identifies them by their indexes.
	ops []*Op
	// writes is the subsequence of ops that may change the key.
	writes []*Op
	// tracksVersion is set if a condition depends on the number of puts.
	tracksVersion bool
}

// step is the sequential model: it applies operation i, and reports whether its result is possible.
// The returned state is meaningless if it is not.
func (k *key) step(s state, i int) (state, bool) {
	o := k.ops[i]
	s.minRevision = max(s.minRevision, o.floor)

	// Operations with a revision must take effect in the order of k.ops.
	if o.known && s.done != i {
		return s, false
	}

	// Conditions must have the recorded result.
	if o.If != nil {
		held := o.Kind != checker.Compare || o.Swapped
		if ok := s.satisfies(o, held); !ok {
			return s, false
		}
	}
	if o.Kind == checker.CAS || o.Kind == checker.CAD {
		matches := s.found == (o.Expect != nil) && (!s.found || s.value == *o.Expect)
		if o.writes() != matches {
			return s, false
		}
	}

	// A write of unknown outcome that is overwritten without being observed is equivalent to one
	// that never happened. Rejecting that order keeps the search narrow.
	blindDelete := o.Kind == checker.Delete && s.found && !o.Found && o.Lease == 0
	blind := o.If == nil && (o.Kind == checker.Put || blindDelete)
	ok := !s.unobserved || !blind || k.tracksVersion
	if o.writes() {
		possible := k.write(&s, o)
		ok = ok && possible && k.matchesResponse(&s, o)
	} else if o.Kind != checker.Compare && (!o.ReadUnknown || o.FoundOnly()) {
		sameValue := s.found == o.Found && (!s.found || o.KeysOnly || o.FoundOnly() || s.value == o.Read)
		ok = sameValue && k.matchesResponse(&s, o)
	}

	s.unobserved = o.Outcome != checker.Ok
	if o.known {
		ok = ok && s.minRevision <= o.at
		s.done++
		// A revocation that spared the key may be ordered before the delete that created its
		// revision.
		s.minRevision = max(s.minRevision, o.at-1)
		if o.Kind != checker.Delete || !s.found {
			s.minRevision = o.at
		}
	}
	return s, ok
}

// write applies the write o to s, and reports whether that is possible. A write without a known
// revision gets the lowest revision that no other write is known to have created, as a lower bound.
func (k *key) write(s *state, o *Op) bool {
	put := o.Kind == checker.Put || o.Kind == checker.CAS
	otherLease := o.Lease != 0 && o.Lease != s.lease
	if !put && (!s.found || otherLease) {
		// Nothing changes, so a delete of unknown outcome need not be tried.
		return o.Outcome == checker.Ok && !o.Found
	}
	next := state{found: put, exact: o.known, done: s.done, minRevision: s.minRevision + 1}
	next.modified = o.at
	if !o.known {
		next.minRevision = k.nextUnusedRevision(next.minRevision)
		next.modified = next.minRevision
	}
	if put {
		next.value = o.Value
		next.version = s.version + 1
		next.lease = o.Lease
	}

	// Unless the key's version is tracked, the search omits writes that were overwritten without
	// being observed.
	omitted := !k.tracksVersion &&
		(!o.known || (!k.writes[len(k.writes)-1].known && k.nextUnusedRevision(s.modified+1) < o.at))
	if put && (s.version < 0 || omitted || o.Client == checker.Start) {
		next.version = unknownVersion
	}
	*s = next
	return true
}

// matchesResponse reports whether the key can have the revision and version in the response to o,
// and records them in s.
func (k *key) matchesResponse(s *state, o *Op) bool {
	if !s.found || len(o.Seen) == 0 {
		return true
	}
	seen := o.Seen[0]
	ok := seen.Version == 0 || s.version < 0 || s.version == seen.Version
	s.version = cmp.Or(seen.Version, s.version)
	if seen.Modified == 0 && k.scope == Store {
		return ok
	}
	// In a store, a revision that no recorded write created may have rewritten the same value.
	s.exact = s.exact && (k.scope == Key || k.unused[seen.Modified] != 0)
	return ok && s.constrainModified(seen.Modified)
}

// stateAt returns the state of the key at the revision of o, as determined by the writes with a
// known revision. certain is false if a write without a known revision may have changed that state.
func (k *key) stateAt(o *Op) (s state, certain bool) {
	var since int64
	for _, w := range k.writes {
		if w.known && w.at <= o.at {
			k.write(&s, w)
			if w.createsRevision() {
				since = w.at
			}
		} else if !w.known && w.Invoke <= o.Return {
			s.version = unknownVersion
			return s, o.known && k.nextUnusedRevision(max(since, w.floor)+1) > o.at
		}
	}
	return s, o.known
}

// newKey returns a key for ops, in which the operations that have a revision are sorted by
// revision. Within one revision, the write comes first, followed by the reads that requested a past
// revision, and then the other operations in order of invocation.
//
// newKey reuses the memory of ops.
func newKey(c *clock, name string, ops []*Op) *key {
	rank := func(o *Op) int {
		switch {
		case o.createsRevision():
			return 0
		case o.writes() && o.floor < o.at: // a delete whose revision had already been seen changed nothing
			return 1
		case o.AsOf != 0:
			return 2
		}
		return 3
	}

	// With details, values are unique and identify the writes, so no search needs to count them.
	counted := slices.ContainsFunc(ops, func(o *Op) bool { return o.If != nil && o.If.Version > 0 && o.Detail == nil })
	others := slices.DeleteFunc(slices.Clone(ops), func(o *Op) bool { return o.known })
	ops = slices.DeleteFunc(ops, func(o *Op) bool { return !o.known })
	slices.SortStableFunc(ops, func(a, b *Op) int {
		return cmp.Or(cmp.Compare(a.at, b.at), rank(a)-rank(b), cmp.Compare(a.Invoke, b.Invoke))
	})
	ops = append(ops, others...)
	writes := slices.DeleteFunc(slices.Clone(ops), func(o *Op) bool { return !o.writes() })
	return &key{clock: c, name: name, ops: ops, writes: writes, tracksVersion: counted}
}

// insertedWritesMax is the maximum number of writes of unknown outcome that tryGreedyOrder inserts
// before one operation. Longer sequences are left to the search.
const insertedWritesMax = 3

// tryGreedyOrder tries the order given by the revisions, inserting a write of unknown outcome
// wherever the next operation needs one. This avoids searching the many choices among writes of
// equal values. If it returns false, another order may still exist.
func (k *key) tryGreedyOrder() bool {
	// open holds the indexes of the writes of unknown outcome, or used in place of one.
	const used = -1
	var open, puts []int
	s := state{minRevision: noBound}
	// now is the earliest time at which the operations so far can all have taken effect.
	now := checker.Beginning
	for i, o := range k.ops {
		switch {
		case o.Client == checker.Start:
			s, _ = k.step(s, i)
		case o.Outcome == checker.Unknown && o.Kind == checker.Put:
			puts = append(puts, i)
		case o.Outcome == checker.Unknown:
			open = append(open, i)
		case !o.known:
			return false
		}
	}

	open = append(open, puts...) // a put applies in any state, so it is tried last
	// reach applies operation i after at most n writes that were invoked by the deadline.
	var reach func(from state, i, n int, deadline world.Time) bool
	reach = func(from state, i, n int, deadline world.Time) (ok bool) {
		if n == 0 {
			from, ok = k.step(from, i)
			if ok {
				s = from
			}
			return ok
		}
		for slot, u := range open {
			if u == used || k.ops[u].Invoke > deadline {
				continue
			}
			next, ok := k.step(from, u)
			open[slot] = used
			if ok && reach(next, i, n-1, deadline) {
				now = max(now, k.ops[u].Invoke)
				return true
			}
			open[slot] = u
		}
		return false
	}

	for i := 0; i < len(k.ops) && k.ops[i].known; i++ {
		o := k.ops[i]
		before := s
		// Try the fewest inserted writes first.
		reached := false
		for n := 0; n <= insertedWritesMax && !reached; n++ {
			reached = reach(before, i, n, o.Return)
		}
		if !reached {
			return false
		}
		if o.AsOf == 0 {
			now = max(now, o.Invoke)
		}
		if now > o.Return {
			return false
		}
	}
	return true
}

// check searches for a linearization. It tries the greedy order first, and gives up without a
// violation if the full search exceeds limits.
func (k *key) check(limits frontier.Limits) checker.Result {
	r := checker.Result{Verdict: checker.OK}
	if k.tryGreedyOrder() {
		return r
	}
	spans := make([]frontier.Span, len(k.ops))
	call := checker.Beginning
	for i, o := range k.ops {
		spans[i] = frontier.Span{Call: o.Invoke, Ret: o.Return}
		switch {
		case o.known && o.AsOf != 0: // it takes effect where its revision was current
			spans[i].Call = call
		case o.known:
			call = o.Invoke
		case o.Outcome == checker.Unknown && o.Kind == checker.Delete && o.If == nil && o.Lease == 0:
			spans[i].Mode = frontier.Interchangeable
			o.floor = noBound
		case o.Outcome == checker.Unknown:
			spans[i].Mode = frontier.Optional
		}
	}

	// passed marks the operations that the model has accepted in some state.
	passed := make([]bool, len(k.ops))
	search := frontier.Search[state]{
		Spans: spans,
		Start: state{minRevision: noBound},
		Step: func(s state, i int32) (state, bool) {
			next, ok := k.step(s, int(i))
			passed[i] = passed[i] || ok
			return next, ok
		},
	}

	result, _ := search.Run(limits)
	if result == frontier.TooWide {
		r.GiveUp("too many possible orders of the operations without a %s", k.scope)
	}
	if result == frontier.NotLinearizable {
		r.Add(k.explain(k.blame(passed)))
	}
	return r
}

// blame returns the index of the first operation that has a revision and that the model never
// accepted. If an operation without a revision was never accepted either and returned earlier, it
// returns that one instead. passed marks the operations that the model has accepted.
func (k *key) blame(passed []bool) int {
	wrong := len(k.ops) - 1
	for i, o := range slices.Backward(k.ops) {
		if o.Outcome != checker.Ok {
			continue
		}
		blamed := k.ops[wrong]
		betterSuspect := !passed[i] && (passed[wrong] || blamed.known || o.Return <= blamed.Return)
		if blamed.Outcome != checker.Ok || betterSuspect {
			wrong = i
		}
	}
	return wrong
}
