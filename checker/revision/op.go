package revision

import (
	"strconv"

	"ordeal/checker"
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
