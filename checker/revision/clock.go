package revision

import (
	"cmp"
	"maps"
	"slices"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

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
		// A refusal is valid if a later revision may have been compacted by then, and required if
		// one certainly had been. A compaction is also refused if it repeats another.
		possible := o.Compacted && slices.ContainsFunc(compactions, func(by *Op) bool {
			repeats := by.AsOf == o.AsOf && o.Kind == checker.Compact
			return (by.AsOf > o.AsOf || repeats) && by.Invoke <= o.Return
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
