// Package revision checks a key-value store that numbers its changes, as etcd does.
//
// The model is a sequence of states, one for each revision:
//
//   - Revisions never decrease in real time, and each write creates a new one.
//   - A read returns the state at the revision in its response, or at the past revision that it
//     requested.
//   - A condition on the revision or version of a key is evaluated in the state before the write.
//   - A read of a past revision is refused if and only if that revision has been compacted.
//
// Check first verifies the order of revisions and the compactions, which involve all keys. It then
// searches for a linearization of each key under the sequential model in model.go. Revisions fix
// the order of most operations, so only those without one, such as writes of unknown outcome,
// widen the search. A transaction on several keys is tied together only by its revision.
//
// For example, let put x = "a" return revision 5, and put x = "b" return revision 8. A read of x at
// revision 6 or 7 must return "a", whenever it runs, until a compaction at revision 8 makes the
// store refuse it. A read of the current state that begins after the second put has returned must
// report at least revision 8.
package revision

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"ordeal/checker"
	"ordeal/checker/internal/frontier"
	"ordeal/internal/xslices"
)

// Anomalies that only a store with revisions has. %s stands for the scope.
const (
	// decreased is a response with a lower revision than one that had returned before.
	decreased = "%s decreased"
	// reused is a write that did not create a new revision.
	reused = "%s reused"
	// notCompacted is a read that succeeded after a compaction had discarded its revision.
	notCompacted = "read of a compacted %s"
	// wronglyDenied is a request that was refused because of a compaction that no client made.
	wronglyDenied = "%s wrongly refused"
	// inconsistent is any other response that contradicts the model.
	inconsistent = "inconsistent %ss"
)

// Op is an operation on a store with revisions.
type Op struct {
	checker.Op
	// HasRevision reports whether Revision is known. The versions of a key may begin at 0.
	HasRevision bool
	// AsOf is the past revision that a read or compaction requested, or 0.
	AsOf int64
	// Compacted is set if the store refused the request because it had discarded that revision.
	Compacted bool
	// KeysOnly is set if a read did not request values.
	KeysOnly bool
	// Seen holds the revision and version of each key that a read returned. A value of 0 means
	// unknown.
	Seen []Condition
	// Count is the number of keys in the range of a read, ignoring the read's limit. It is nil if
	// the response has no count.
	Count *int64
	// If is the condition of a write or of a Compare operation, or nil.
	If *Condition
	// Several replaces If in a Compare operation that has several conditions. It states that at
	// least one of them was false.
	Several []Op
	// Lease is the lease of a put. A delete with a lease only removes a key that has that lease.
	Lease int64

	// at is the revision of the state that the operation read or created.
	at int64
	// known reports whether that revision is known.
	known bool
	// floor is the highest revision that any client had seen when the operation was invoked, or
	// noBound.
	floor int64
	// base is the offset that separateIncarnations added to the operation's version numbers.
	base int64
	// inferred is set if resolveWrites has determined the outcome.
	inferred bool
}

// noBound is a lower bound on revisions that excludes none. The versions of a key may begin at 0.
const noBound = -1

// Condition is a condition on the revision or version of a key.
type Condition = checker.Condition

// Current reports whether the operation reads or writes the current value of a register. All other
// operations must be excluded from a linearizability check.
func (o *Op) Current() bool {
	switch {
	case o.AsOf != 0 || o.KeysOnly:
		return false
	case o.Kind == checker.Delete:
		return o.Lease == 0
	}
	return o.Kind != checker.Compact && o.Kind != checker.Compare
}

// writes reports whether the operation changed its key, or may have.
func (o *Op) writes() bool {
	if o.Kind == checker.Delete && o.If != nil && *o.If == (Condition{}) {
		return false // it requires the key to be absent
	}
	return o.Kind.Writes() && !o.Refused()
}

// createsRevision reports whether the operation certainly created its revision. A delete of an
// absent key does not create one.
func (o *Op) createsRevision() bool {
	return o.known && o.writes() && (o.Kind != checker.Delete || o.If != nil || o.Found)
}

// Scope selects the changes that a revision counts.
type Scope string

// Revision scopes. The values appear in violation messages.
const (
	// Store counts the changes of all keys.
	Store Scope = "revision"
	// Key counts the changes of each key separately, and may start again after a delete.
	Key Scope = "version"
)

// FromHistory returns the operations of h, or nil if none of them has a revision.
func FromHistory(h checker.Operations) []Op {
	found := false
	for _, o := range checker.Each(h) {
		found = found || o.Revision != 0 || o.Kind.Historical() || o.Detail != nil
	}
	if !found {
		return nil
	}

	ops := make([]Op, h.Len())
	for i := range ops {
		o := h.At(i, nil)
		op := &ops[i]
		*op = Op{Op: *o, HasRevision: o.Revision != 0}
		if d := o.Detail; d != nil {
			op.AsOf = d.AsOf
			op.KeysOnly = d.KeysOnly
			op.Seen = d.Seen
			op.Count = d.Count
			op.If = d.If
			op.Lease = d.Lease
		}
		if o.Kind == checker.GetAt || o.Kind == checker.Compact {
			// An invalid value yields 0, the current revision.
			op.AsOf, _ = strconv.ParseInt(o.Value, 10, 64)
		}
	}
	return ops
}

// Check checks ops against the model. It checks that a scan is well formed only if the scan has a
// [checker.Detail], and leaves the others to [checker.Check].
func Check(ops []Op, scope Scope, opts checker.Options) checker.Result {
	r := checker.Result{Verdict: checker.OK}
	// Each group shares one sequence of revisions: all operations, or those on one key.
	groups := map[string][]*Op{}
	if Detailed(ops) {
		ops = slices.Clone(ops)
		v := resolveWrites(ops)
		r.Add(v)
	}

	for _, o := range ops {
		// Omit the operations that neither have a result nor can have had an effect.
		failed := o.Outcome == checker.Failed && !o.detail().Future
		lostRead := o.Outcome == checker.Unknown && !o.writes() && o.Kind != checker.Compact
		if failed || lostRead {
			continue
		}
		o.at = cmp.Or(o.AsOf, o.Revision)
		o.known = o.Outcome == checker.Ok && (o.HasRevision || o.AsOf != 0) && !o.Compacted
		group := ""
		if scope == Key {
			group = o.Key
		}
		groups[group] = append(groups[group], &o)
		if o.Client != checker.Start {
			r.OpsChecked++
		}
	}

	var keys []*key
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		c := &clock{scope: scope}
		group := groups[name]
		if scope == Key {
			separateIncarnations(group)
		}
		c.checkMonotonic(group)
		c.checkUnique(group)
		c.checkCompactions(group)
		split := c.split(group)
		c.checkMultiKeyResults(group, split)
		r.KeysChecked += len(split)
		r.Add(c.violation)
		// The search relies on the order of the revisions, so it is skipped if that is broken.
		if c.violation == nil {
			keys = append(keys, split...)
		}
	}
	names := xslices.Map(keys, func(k *key) string { return k.name })
	r.CheckKeys(names, opts, func(i int, limits frontier.Limits) checker.Result { return keys[i].check(limits) })
	return r
}

// A clock is one sequence of revisions: that of the store, or that of one key.
type clock struct {
	scope Scope
	// unused maps each revision that a known write created to the next revision that no known write
	// created.
	unused map[int64]int64
	// violation is the first violation. Its Count is the total number of violations.
	violation *checker.Violation
}

// nextUnusedRevision returns the first revision, at or after the given one, that no known write
// created.
func (c *clock) nextUnusedRevision(revision int64) int64 { return cmp.Or(c.unused[revision], revision) }

// incarnationStride separates the versions of successive incarnations of a key.
const incarnationStride = 1 << 40

// separateIncarnations makes the versions of one key comparable across deletes, by storing the
// number of earlier deletes in the high bits of each version. The version of an operation that
// overlaps a delete becomes unknown, and so does a past version that is requested after a delete.
// The version that a read returns also identifies the key's last change.
func separateIncarnations(ops []*Op) {
	for _, d := range ops {
		if !d.writes() || (d.Kind != checker.Delete && d.Kind != checker.CAD) {
			continue
		}
		for _, o := range ops {
			if d.Outcome == checker.Ok && d.Return < o.Invoke && o.AsOf == 0 {
				o.at += incarnationStride
				o.base += incarnationStride
			} else if d.Invoke <= o.Return {
				o.known = false
				o.If = nil
			}
		}
	}

	for _, o := range ops {
		o.Seen = nil
		if o.known && o.AsOf == 0 {
			o.Seen = []Condition{{Modified: o.at}}
		}
	}
}

// checkMonotonic checks that revisions never decrease in real time, and sets the floor of each
// operation. It sorts ops by invocation.
func (c *clock) checkMonotonic(ops []*Op) {
	slices.SortStableFunc(ops, func(a, b *Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	ended := slices.DeleteFunc(slices.Clone(ops), func(o *Op) bool { return !o.known })
	slices.SortStableFunc(ended, func(a, b *Op) int { return cmp.Compare(a.Return, b.Return) })
	highest := &Op{at: noBound}
	for _, o := range ops {
		for ; len(ended) > 0 && ended[0].Return < o.Invoke; ended = ended[1:] {
			if ended[0].reached() > highest.reached() {
				highest = ended[0]
			}
		}
		o.floor = highest.reached()
		switch {
		case o.detail().Future && o.AsOf <= o.floor:
			c.fail(decreased, o, highest, " was refused as a future revision after %s had returned, by %s",
				c.describe(highest), highest.Return)
		case !o.known:
		case o.reached() < o.floor && (o.AsOf == 0 || (o.Detail != nil && o.HasRevision)):
			c.fail(decreased, o, highest, " began after %s had returned, by %s", c.describe(highest), highest.Return)
		case o.AsOf != 0:
			o.floor = noBound
			if o.HasRevision && o.AsOf > o.Revision && o.Kind != checker.Compact && c.scope == Store {
				c.fail(inconsistent, o, nil, " succeeded, although the store was only at revision %d", o.Revision)
			}
		case o.createsRevision() && o.at == o.floor:
			c.fail(reused, o, highest, " began after %s had returned, by %s", c.describe(highest), highest.Return)
		}
	}
}

// checkCompactions checks that exactly the compacted revisions are refused.
func (c *clock) checkCompactions(ops []*Op) {
	compactions := xslices.Filter(ops, func(o *Op) bool { return o.Kind == checker.Compact && !o.Compacted })
	for _, o := range ops {
		if o.AsOf == 0 || (o.Kind == checker.Compact && !o.Compacted) || o.detail().Local {
			continue
		}
		// A compaction is also refused if it repeats another.
		possible := o.Compacted && slices.ContainsFunc(compactions, func(by *Op) bool {
			return (by.AsOf > o.AsOf || (by.AsOf == o.AsOf && o.Kind == checker.Compact)) && by.Invoke <= o.Return
		})
		certain := slices.IndexFunc(compactions, func(by *Op) bool {
			return by.AsOf > o.AsOf && by.known && by.Return < o.Invoke
		})
		if o.Compacted && !possible {
			c.fail(wronglyDenied, o, nil, " was rejected as compacted, although no client had compacted that revision")
		} else if !o.Compacted && certain >= 0 {
			c.fail(notCompacted, o, compactions[certain], " succeeded after %s had compacted that revision",
				c.describe(compactions[certain]))
		}
	}
}

// checkUnique checks that no two clients created the same revision, and fills in c.unused.
func (c *clock) checkUnique(ops []*Op) {
	creators := map[int64]*Op{}
	for _, o := range ops {
		if !o.createsRevision() {
			continue
		}
		// The writes of one transaction share a revision, so only different clients conflict.
		if other := creators[o.at]; other != nil && other.Client != o.Client {
			c.fail(reused, o, other, " created the same %s as %s", c.scope, c.describe(other))
		} else {
			creators[o.at] = o
		}
	}
	c.unused = map[int64]int64{}
	// Going from the highest revision down, each entry builds on that of its successor.
	for _, at := range slices.Backward(slices.Sorted(maps.Keys(creators))) {
		c.unused[at] = c.nextUnusedRevision(at + 1)
	}
}

// checkMultiKeyResults checks the results that depend on several keys at one revision: the key
// count of a range read, and a failed comparison of several conditions. If a write of unknown
// outcome may have changed a key, the check accepts either state of that key.
func (c *clock) checkMultiKeyResults(ops []*Op, keys []*key) {
	for _, o := range ops {
		if o.Count == nil && o.Several == nil {
			continue
		}
		canBeFalse := func(part Op) bool {
			s := state{}
			certain := true
			if i := slices.IndexFunc(keys, func(k *key) bool { return k.name == part.Key }); i >= 0 {
				s, certain = keys[i].stateAt(o)
			}
			return !certain || s.satisfies(&part, false /* result */)
		}
		if o.Several != nil && !slices.ContainsFunc(o.Several, canBeFalse) {
			c.fail(inconsistent, o, nil, " failed, although all its conditions held")
		}
		// The count must include the keys that were returned or certainly existed (minCount), and
		// may include those whose state is uncertain (open).
		minCount := int64(len(o.Pairs))
		open := int64(0)
		if o.Found {
			minCount++
		}
		for _, k := range keys {
			// The search checks the keys up to the limit.
			countOnly := o.detail().CountOnly && k.name >= o.Start
			pastLimit := o.Limit > 0 && len(o.Pairs) == o.Limit && k.name > o.Pairs[o.Limit-1].Key
			pastEnd := o.End != "" && k.name >= o.End
			if (!countOnly && !pastLimit) || pastEnd {
				continue
			}
			if s, certain := k.stateAt(o); !certain {
				open++
			} else if s.found {
				minCount++
			}
		}
		if o.Count != nil && (*o.Count < minCount || *o.Count > minCount+open) {
			c.fail(inconsistent, o, nil, " counted %d keys, but there were between %d and %d",
				*o.Count, minCount, minCount+open)
		}
	}
}

// split groups the operations by key. A scan becomes a read of each key in the range that it
// covered.
func (c *clock) split(ops []*Op) []*key {
	byKey := map[string][]*Op{}
	for _, o := range ops {
		if o.Kind != checker.Scan && o.Kind != checker.Compact && (o.known || o.AsOf == 0) {
			byKey[o.Key] = append(byKey[o.Key], o)
		}
		for i, p := range o.Pairs {
			read := *o
			read.Found = true
			read.Read = p.Value
			read.Seen = o.Seen[min(i, len(o.Seen)):]
			byKey[p.Key] = append(byKey[p.Key], &read)
		}
	}

	names := slices.Sorted(maps.Keys(byKey))
	// A scan is also a read of absence for each key in its range that it did not return.
	for _, o := range ops {
		if o.Kind != checker.Scan || o.Compacted || o.detail().CountOnly {
			continue
		}
		end := o.End
		if o.Limit > 0 && len(o.Pairs) >= o.Limit {
			end = o.Pairs[len(o.Pairs)-1].Key
		}
		first, _ := slices.BinarySearch(names, o.Start)
		for _, name := range names[first:] {
			if end != "" && name >= end {
				break
			}
			if !slices.ContainsFunc(o.Pairs, func(p checker.KV) bool { return p.Key == name }) {
				byKey[name] = append(byKey[name], o)
			}
		}
	}
	return xslices.Map(names, func(name string) *key { return newKey(c, name, byKey[name]) })
}
