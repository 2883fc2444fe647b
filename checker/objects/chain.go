package objects

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"ordeal/checker"
)

// order describes how reads reveal the order in which elements were added.
type order uint8

const (
	// noOrder means that reads do not reveal the order.
	noOrder order = iota
	// inList means that a read returns the elements in insertion order.
	inList
	// inSet means that a read with more elements is later than a read with fewer.
	inSet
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
	*keyed
	writer map[string]*checker.Op
	// failedWrites holds the failed writes by value.
	failedWrites map[string]*checker.Op
	reads        []*checker.Op
	// rank holds the rank of each observed element.
	rank map[string]int
}

// newChain returns the chain of k, or nil if reads reveal no order or elements are repeated or
// removed.
func newChain(k *keyed) *chain {
	if k.collection.chain == noOrder {
		return nil
	}
	c := &chain{keyed: k, writer: map[string]*checker.Op{}, failedWrites: map[string]*checker.Op{}, rank: map[string]int{}}
	for _, o := range k.failed {
		if o.Kind != checker.Get {
			c.failedWrites[o.Value] = o
		}
	}
	for _, o := range k.ops {
		switch {
		case o.Kind == checker.Get:
			c.reads = append(c.reads, o)
		case o.Kind == checker.Remove || c.writer[o.Value] != nil:
			return nil
		default:
			c.writer[o.Value] = o
		}
	}
	return c
}

func (c *chain) check() *finding {
	for _, r := range c.reads {
		if f := c.checkRead(r); f != nil {
			return f
		}
	}
	slices.SortStableFunc(c.reads, func(a, b *checker.Op) int { return cmp.Compare(len(a.Items), len(b.Items)) })
	for i := 1; i < len(c.reads); i++ {
		if f := c.checkExtends(c.reads[i-1], c.reads[i]); f != nil {
			return f
		}
	}
	return c.checkRealTime(c.opsByRank())
}

// checkRead returns a violation if r is invalid regardless of other reads, and nil otherwise.
func (c *chain) checkRead(r *checker.Op) *finding {
	seen := map[string]bool{}
	for _, e := range r.Items {
		w := c.writer[e]
		switch {
		case w == nil && c.failedWrites[e] != nil:
			return c.projectedViolation([]*checker.Op{r}, []string{e}, fmt.Sprintf("%s contains %q, although %s failed", describe(r), e, describeWrite(c.failedWrites[e])))
		case w == nil:
			return c.projectedViolation([]*checker.Op{r}, []string{e}, fmt.Sprintf("%s contains %q, which was never written", describe(r), e))
		case seen[e]:
			return c.projectedViolation([]*checker.Op{w, r}, []string{e}, fmt.Sprintf("%s contains %q twice, although it was written once", describe(r), e))
		}
		seen[e] = true
	}
	return nil
}

// checkExtends checks that read b, which has at least as many elements as read a, extends a.
func (c *chain) checkExtends(a, b *checker.Op) *finding {
	var only, instead string
	if c.collection.chain == inList {
		i := 0
		for i < len(a.Items) && a.Items[i] == b.Items[i] {
			i++
		}
		if i == len(a.Items) {
			return nil
		}
		only, instead = a.Items[i], b.Items[i]
	} else {
		has := elementSet(b)
		i := slices.IndexFunc(a.Items, func(e string) bool { return !has[e] })
		if i < 0 {
			return nil
		}
		had := elementSet(a)
		only, instead = a.Items[i], b.Items[slices.IndexFunc(b.Items, func(e string) bool { return !had[e] })]
	}
	what := "contains %q but is missing %q"
	if c.collection.chain == inList {
		what = "contains %q where another read has %q"
	}
	return c.projectedViolation([]*checker.Op{c.writer[only], c.writer[instead], a, b}, []string{only, instead},
		fmt.Sprintf("%s "+what+", which is inconsistent with %s", describe(b), instead, only, describe(a)))
}

func elementSet(r *checker.Op) map[string]bool {
	has := make(map[string]bool, len(r.Items))
	for _, e := range r.Items {
		has[e] = true
	}
	return has
}

// unseen is the rank of writes that no read observed.
const unseen = math.MaxInt

// opsByRank returns the operations that took effect, ordered by rank. c.reads must be sorted by
// number of elements.
func (c *chain) opsByRank() []*checker.Op {
	for _, r := range c.reads {
		for i, e := range r.Items {
			if _, known := c.rank[e]; known {
				continue
			}
			// The write follows all smaller reads and, in a list, the preceding elements.
			if c.rank[e] = 2*len(r.Items) - 1; c.collection.chain == inList {
				c.rank[e] = 2*i + 1
			}
		}
	}
	var ops []*checker.Op
	for _, o := range c.ops {
		if o.Kind == checker.Get || o.Outcome == checker.Ok || c.rankOf(o) != unseen {
			ops = append(ops, o)
		}
	}
	slices.SortStableFunc(ops, func(a, b *checker.Op) int { return cmp.Compare(c.rankOf(a), c.rankOf(b)) })
	return ops
}

func (c *chain) rankOf(o *checker.Op) int {
	if o.Kind == checker.Get {
		return 2 * len(o.Items)
	}
	if rank, seen := c.rank[o.Value]; seen {
		return rank
	}
	return unseen
}

// checkRealTime returns a violation if an operation returned before a preceding one was invoked.
func (c *chain) checkRealTime(ops []*checker.Op) *finding {
	var latest *checker.Op
	for _, o := range ops {
		switch {
		case latest != nil && o.Outcome == checker.Ok && o.Return < latest.Invoke:
			return c.orderViolation(latest, o)
		case latest == nil || o.Invoke > latest.Invoke:
			latest = o
		}
	}
	return nil
}

// orderViolation returns the violation for a pair of operations whose order contradicts real time:
// the operation first must precede the operation second, but was invoked after second had returned.
func (c *chain) orderViolation(first, second *checker.Op) *finding {
	reads := func(o *checker.Op) bool { return o.Kind == checker.Get }
	switch {
	case !reads(first) && reads(second):
		return c.projectedViolation([]*checker.Op{second, first}, []string{first.Value},
			fmt.Sprintf("%s contains %q, although %s was not invoked until %s", describe(second), first.Value, describeWrite(first), checker.Clock(first.Invoke)))
	case reads(first) && !reads(second):
		return c.projectedViolation([]*checker.Op{second, first}, []string{second.Value},
			fmt.Sprintf("%s is missing %q, although %s had been acknowledged at %s", describe(first), second.Value, describeWrite(second), checker.Clock(second.Return)))
	case reads(first):
		had := elementSet(first)
		gone := second.Items[slices.IndexFunc(second.Items, func(e string) bool { return !had[e] })]
		return c.projectedViolation([]*checker.Op{c.writer[gone], second, first}, []string{gone},
			fmt.Sprintf("%s is missing %q, which a get by %s had returned by %s", describe(first), gone, second.ClientName(), checker.Clock(second.Return)))
	}
	// Find the read that proves the order of the two writes. For a list, it is the longest read.
	// For a set, it is the earliest read that contains the element of the first write, and that
	// therefore lacks the element of the second write.
	i := slices.IndexFunc(c.reads, func(r *checker.Op) bool { return slices.Contains(r.Items, first.Value) })
	if c.collection.chain == inList {
		i = len(c.reads) - 1
	}
	return c.projectedViolation([]*checker.Op{second, first, c.reads[i]}, []string{second.Value, first.Value},
		fmt.Sprintf("%s contains %q without %q before it, although %s had been acknowledged at %s, before %s was invoked",
			describe(c.reads[i]), first.Value, second.Value, describeWrite(second), checker.Clock(second.Return), describeWrite(first)))
}

// describeWrite returns a short description of a write.
func describeWrite(o *checker.Op) string {
	return fmt.Sprintf("%s's %s of %q", o.ClientName(), o.Kind, o.Value)
}

// projectedViolation returns a violation that concerns only some elements. Porcupine confirms it on the
// projection of ops to these elements: if that has no linearization, the whole history has none.
func (c *chain) projectedViolation(ops []*checker.Op, elements []string, message string) *finding {
	slices.SortStableFunc(ops, func(a, b *checker.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	f := &finding{Message: message, Ops: ops, Notes: make([]string, len(ops))}
	var projected []*checker.Op
	for i, o := range ops {
		p := *o
		p.Items = slices.DeleteFunc(slices.Clone(o.Items), func(e string) bool { return !slices.Contains(elements, e) })
		if projected = append(projected, &p); o.Kind == checker.Get {
			f.Notes[i] = fmt.Sprintf("among the relevant elements %q, the result contains %q", elements, p.Items)
		}
	}
	f.Confirmed = c.collection.model().confirm(projected, c.timeout)
	return f
}
