package revision

import (
	"cmp"
	"slices"

	"ordeal/checker"
	"ordeal/checker/anomaly"
)

// Detailed reports whether ops have a [checker.Detail]. Such a history needs [Check] instead of
// [checker.Check], because its reads need not return current values.
func Detailed(ops []Op) bool {
	return slices.ContainsFunc(ops, func(o Op) bool { return o.Detail != nil })
}

// noDetail stands in for the details of an operation that has none.
var noDetail checker.Detail

// detail returns the operation's details, or empty ones. The caller must not modify the result.
func (o *Op) detail() *checker.Detail { return cmp.Or(o.Detail, &noDetail) }

// reached returns the revision that the store had at least when it responded. In an imported
// history, a read of a past revision may come from a lagging node, so its response does not count.
func (o *Op) reached() int64 {
	if o.Detail == nil {
		return o.at
	}
	return max(o.at, o.Revision)
}

// resolveWrites matches the values that reads returned with their puts, which must be unique. If
// the outcome of such a put is unknown, its whole batch took effect at the revision that the read
// reports, and is changed to a successful one. The search is then left with only the writes that no
// read observed. The result is the first read that is malformed or that no put explains, or nil.
//
// resolveWrites modifies ops in place.
func resolveWrites(ops []Op) (first *checker.Violation) {
	type batch struct {
		client int
		number int
	}
	puts := map[checker.KV]*checker.Op{}

	// batches holds the writes of unknown outcome that take effect together.
	batches := map[batch][]*Op{}
	for i := range ops {
		o := &ops[i]
		b := batch{client: o.Client, number: o.detail().Batch}
		if o.writes() && o.Outcome == checker.Unknown && b.number != 0 {
			batches[b] = append(batches[b], o)
		}
		if o.Kind == checker.Put {
			puts[checker.KV{Key: o.Key, Value: o.Value}] = &o.Op
		}
	}

	for i := range ops {
		o := &ops[i]
		pairs := o.Pairs
		if problem := checker.ScanFormViolation(&o.Op); problem != "" && first == nil {
			first = checker.NewViolation(&o.Op, nil, " %s", problem).Named(anomaly.MalformedScan)
		}
		if o.Kind == checker.Get && o.Found {
			pairs = []checker.KV{{Key: o.Key, Value: o.Read}}
		}
		for n, pair := range pairs[:min(len(pairs), len(o.Seen))] {
			put := puts[pair]
			switch {
			// The read returned no values, so there is nothing to match.
			case o.KeysOnly:
			case put == nil || put.Outcome == checker.Failed || put.Invoke > o.Return:
				if first == nil {
					first = checker.NewUnwrittenValue(&o.Op, pair.Value, put)
				}
			case put.Outcome == checker.Unknown && put.Detail != nil:
				for _, w := range batches[batch{client: put.Client, number: put.Detail.Batch}] {
					w.Outcome = checker.Ok
					w.Return = o.Return
					w.Revision = o.Seen[n].Modified
					w.HasRevision = true
					w.inferred = true
				}
			}
		}
	}

	if first != nil {
		first.Check = Store.checkName()
		first.Guarantee = cmp.Or(first.Guarantee, Store.guarantee())
	}
	return first
}
