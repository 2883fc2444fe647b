package objects

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/internal/xslices"
)

// chain checks an object whose elements are written once and never removed. Such an object only
// grows, so each state that was read is a prefix or subset of the next. This determines the order
// of the operations, up to ranks within which any order is valid:
//   - Between two successive states are the writes of the new elements (for a list, one rank per
//     element).
//   - At each state are the reads that observed it.
//   - At the end are the acknowledged writes that were never observed, since a later read would
//     have observed them.
//
// Unobserved writes of unknown outcome are assumed to have had no effect. Within a rank, operations
// are sorted by invocation. The order respects real time if no operation returned before a
// preceding one was invoked.
type chain struct {
	*keyHistory
	// model is used only to confirm violations.
	model Model[string]
	// isList reports that a read returns the elements in insertion order. In a set, only a read
	// with more elements is known to be later than a read with fewer.
	isList bool
	// writer maps each element to the operation that inserted it.
	writer map[string]*checker.Op
	// reads is sorted by number of elements.
	reads []*checker.Op
}

// newChain returns the chain of k, or nil if elements are repeated or removed.
func newChain(k *keyHistory, m Model[string], isList bool) *chain {
	c := &chain{keyHistory: k, model: m, isList: isList, writer: map[string]*checker.Op{}}
	for _, o := range k.ops {
		switch {
		case o.Kind == checker.Remove || (isPut(o) && c.writer[o.Value] != nil):
			return nil
		case isPut(o):
			c.writer[o.Value] = o
		}
	}
	c.reads = sortedBy(xslices.Filter(k.ops, isGet), func(r *checker.Op) int { return len(r.Items) })
	return c
}

// check returns the first violation, or nil. It checks that each read has only written elements,
// once each, that the reads form a chain, and that the resulting order respects real time.
func (c *chain) check() *violation {
	for _, r := range xslices.Filter(c.ops, isGet) {
		seen := map[string]bool{}
		for _, e := range r.Items {
			if c.writer[e] == nil {
				return c.aboutElement(c.confirm(c.unwritten(r, e), e), e)
			}
			if seen[e] {
				v := checker.NewViolation(r, c.writers(e), " contains %q twice, although it was written once", e)
				return c.aboutElement(c.confirm(v.Named(anomaly.DuplicateWrite), e), e)
			}
			seen[e] = true
		}
	}

	for i := 1; i < len(c.reads); i++ {
		a, b := c.reads[i-1], c.reads[i]
		if c.firstDifference(a, b) >= 0 {
			if b.Return < a.Return {
				a, b = b, a // the contradiction is observable only with the later response
			}
			actual := b.Items[c.firstDifference(b, a)]
			lacks := a.Items[c.firstDifference(a, b)]
			v := checker.NewViolation(b, c.writers(actual, lacks),
				" contains %q instead of %q, which is inconsistent with %s → %s", actual, lacks, a, a.Response())
			return c.confirm(v, actual, lacks)
		}
	}

	// latest is the operation with the latest invocation among those that precede o.
	var latest *checker.Op
	ranked := c.opsByRank()
	for i, o := range ranked {
		switch {
		case latest != nil && o.Outcome == checker.Ok && o.Return < latest.Invoke:
			return c.orderViolation(earliestWitness(ranked[:i], latest, o), o)
		case c.allowsStaleReads && isGet(o): // its state may be older than its invocation
		case latest == nil || o.Invoke > latest.Invoke:
			latest = o
		}
	}
	return nil
}

// earliestWitness returns the read that first shows the violation which witness shows: it is among the
// operations that precede o, but was invoked after o had returned. A report then cites the faults of that
// time, and not those before the final reads. A witness that is a write is returned as it is.
func earliestWitness(preceding []*checker.Op, witness, o *checker.Op) *checker.Op {
	for _, other := range preceding {
		if isGet(witness) && isGet(other) && o.Return < other.Invoke && other.Return < witness.Return {
			witness = other
		}
	}
	return witness
}

// writers returns the writes of the elements. An element that no operation wrote yields nil.
func (c *chain) writers(elements ...string) []*checker.Op {
	return xslices.Map(elements, func(e string) *checker.Op { return c.writer[e] })
}

// firstDifference returns the index of the first element of read a that read b lacks or, in a list,
// does not have at the same index. It returns -1 if b extends a.
func (c *chain) firstDifference(a, b *checker.Op) int {
	if !c.isList {
		present := elementSet(b)
		return slices.IndexFunc(a.Items, func(e string) bool { return !present[e] })
	}
	for i, e := range a.Items {
		if i == len(b.Items) || b.Items[i] != e {
			return i
		}
	}
	return -1
}

// opsByRank returns the operations that took effect, ordered by rank. Operations of equal rank stay
// in order of invocation.
func (c *chain) opsByRank() []*checker.Op {
	// A read of n elements has rank 2n. The odd ranks between the reads belong to the writes.
	rank := map[string]int{} // of each observed element
	for _, r := range c.reads {
		for i, e := range r.Items {
			if rank[e] != 0 {
				continue
			}
			// The write follows all smaller reads and, in a list, the preceding elements.
			if c.isList {
				rank[e] = 2*i + 1
			} else {
				rank[e] = 2*len(r.Items) - 1
			}
		}
	}

	ops := xslices.Filter(c.ops, func(o *checker.Op) bool { return o.Outcome == checker.Ok || rank[o.Value] != 0 })
	return sortedBy(ops, func(o *checker.Op) int {
		if isGet(o) {
			return 2 * len(o.Items)
		}
		return cmp.Or(rank[o.Value], math.MaxInt)
	})
}

// orderViolation returns the violation for a pair of operations whose order contradicts real time:
// the operation first must precede the operation second, but was invoked after second had returned.
func (c *chain) orderViolation(first, second *checker.Op) *violation {
	switch {
	case isGet(first) && isGet(second):
		gone := second.Items[c.firstDifference(second, first)]
		v := checker.NewViolation(first, c.writers(gone), " is missing %q, which %s had returned by %s",
			gone, second, second.Return)
		return c.confirm(v, gone)
	case isGet(first):
		v := checker.NewViolation(first, nil, " is missing %q, although %s had been acknowledged at %s",
			second.Value, second, second.Return)
		return c.confirm(v, second.Value)
	case isGet(second):
		v := checker.NewUnwrittenValue(second, first.Value, first)
		return c.confirm(v, first.Value)
	}

	// Find the read that proves the order of the two writes. For a list, it is the longest read.
	// For a set, it is the earliest read that contains the element of the first write, and that
	// therefore lacks the element of the second write.
	i := slices.IndexFunc(c.reads, func(r *checker.Op) bool { return slices.Contains(r.Items, first.Value) })
	if c.isList {
		i = len(c.reads) - 1
	}

	v := checker.NewViolation(c.reads[i], nil,
		" contains %q without %q before it, although %s had been acknowledged at %s, before %s was invoked",
		first.Value, second.Value, second, second.Return, first)
	return c.confirm(v, second.Value, first.Value)
}

// confirm has porcupine confirm a violation that concerns only some elements. It checks the
// projection of the counterexample to these elements: if that has no linearization, the whole
// history has none.
//
// It also adds a note with the projected result to each read of v.
func (c *chain) confirm(v *violation, elements ...string) *violation {
	var projected []*checker.Op
	v.Notes = make([]string, len(v.Ops))
	for i, o := range v.Ops {
		o.Items = xslices.Filter(o.Items, func(e string) bool { return slices.Contains(elements, e) })
		if isGet(&o) {
			v.Notes[i] = fmt.Sprintf("among the relevant elements %q, the result contains %q", elements, o.Items)
		}
		if o.Outcome != checker.Failed {
			projected = append(projected, &o)
		}
	}
	return c.model.confirm(c.keyHistory, v, projected)
}
