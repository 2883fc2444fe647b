package objects

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/checker"
)

// checkIDs checks that no ID is generated twice.
func checkIDs(k *keyed) finding {
	first := map[string]*checker.Op{}
	for _, o := range completed(k.ops) {
		if !o.Found {
			continue
		}
		if had := first[o.Read]; had != nil {
			return finding{Wrong: o, Ops: []*checker.Op{had, o}, Message: fmt.Sprintf("%s: %s had already received the same ID by %s", describe(o), had.ClientName(), checker.Clock(had.Return))}
		}
		first[o.Read] = o
	}
	return finding{}
}

// A stream is an append-only log. Its history is valid if:
//   - each offset holds one record, which was sent, and each record has one offset;
//   - offsets increase with time: a record sent after another was acknowledged has a higher offset;
//   - a consumer receives records in order, resumes after its last record, and skips no known
//     record.
//
// Offsets may have gaps. A record that has not been read yet does not count as lost.

// record is a value at an offset, and the operation that observed it.
type record struct {
	offset   int64
	value    string
	observer *checker.Op
}

type stream struct {
	// sent maps each value to its last send, which may have an unknown outcome. sendCounts holds
	// the number of sends of each value.
	sent       map[string]*checker.Op
	sendCounts map[string]int
	// known holds the observed records, sorted by offset.
	known []record
}

func checkStream(k *keyed) finding {
	s := stream{sent: map[string]*checker.Op{}, sendCounts: map[string]int{}}
	for _, o := range k.ops {
		if o.Kind == checker.Send {
			s.sent[o.Value] = o
			s.sendCounts[o.Value]++
		}
	}
	if f := s.collectOffsets(completed(k.ops)); f.Message != "" {
		return f
	}
	placed := slices.DeleteFunc(slices.Clone(k.ops), func(o *checker.Op) bool { return o.Kind != checker.Send || !o.Found })
	if highest, o := firstNotIncreasing(placed); o != nil {
		return finding{Anomaly: "non-increasing offset", Wrong: o, Ops: []*checker.Op{highest, o},
			Message: fmt.Sprintf("%s: the offset does not exceed that of %s's record at offset %s, which had been acknowledged by %s",
				describe(o), highest.ClientName(), highest.Read, checker.Clock(highest.Return))}
	}
	last := map[int]record{} // the last record of each client
	for _, o := range k.ops {
		if o.Kind != checker.Poll || o.Outcome != checker.Ok || len(o.Pairs) == 0 {
			continue
		}
		before, continues := last[o.Client]
		if !o.Found {
			continues = false
		}
		if o.Value != "" {
			before, continues = record{offset: parseValidatedInt(o.Value), observer: o}, true
		}
		for _, pair := range o.Pairs {
			r := record{parseValidatedInt(pair.Key), pair.Value, o}
			if continues {
				if f := s.checkSuccessor(before, r); f.Message != "" {
					return f
				}
			}
			before, continues = r, true
		}
		last[o.Client] = before
	}
	return finding{}
}

// collectOffsets collects the offsets of all records, and returns a violation if they conflict.
func (s *stream) collectOffsets(ops []*checker.Op) finding {
	at, of := map[int64]record{}, map[string]record{}
	for _, o := range ops {
		pairs := o.Pairs
		if o.Kind == checker.Send && o.Found {
			pairs = []checker.KV{{Key: o.Read, Value: o.Value}}
		}
		for _, pair := range pairs {
			r := record{parseValidatedInt(pair.Key), pair.Value, o}
			sent := s.sent[r.value]
			if sent == nil {
				return finding{Wrong: o, Ops: []*checker.Op{o}, Message: fmt.Sprintf("%s: %q was never sent", describe(o), r.value)}
			}
			other, known := at[r.offset]
			if known && other.value != r.value {
				return finding{Anomaly: "two records at one offset", Wrong: o, Ops: []*checker.Op{other.observer, o}, Message: fmt.Sprintf("%s: offset %d holds %q, but %s had found %q there", describe(o), r.offset, r.value, other.observer.ClientName(), other.value)}
			}
			if twin, doubled := of[r.value]; doubled && twin.offset != r.offset && s.sendCounts[r.value] == 1 && sent.Outcome == checker.Ok {
				return finding{Anomaly: "duplicate record", Wrong: o, Ops: []*checker.Op{sent, twin.observer, o}, Message: fmt.Sprintf("%s: %q is at offsets %d and %d, but was sent once", describe(o), r.value, twin.offset, r.offset)}
			}
			if !known {
				at[r.offset], of[r.value] = r, r
				s.known = append(s.known, r)
			}
		}
	}
	slices.SortFunc(s.known, func(a, b record) int { return cmp.Compare(a.offset, b.offset) })
	return finding{}
}

// checkSuccessor returns a violation unless r is the known record that directly follows the
// previous record, before.
func (s *stream) checkSuccessor(before, r record) finding {
	if r.offset <= before.offset {
		return finding{Anomaly: "record out of order", Wrong: r.observer, Ops: []*checker.Op{before.observer, r.observer}, Message: fmt.Sprintf("%s: offset %d came after offset %d", describe(r.observer), r.offset, before.offset)}
	}
	i, _ := slices.BinarySearchFunc(s.known, before.offset+1, func(k record, at int64) int { return cmp.Compare(k.offset, at) })
	if skipped := s.known[i]; skipped.offset < r.offset {
		return finding{Anomaly: "skipped record", Wrong: r.observer, Ops: []*checker.Op{skipped.observer, before.observer, r.observer}, Message: fmt.Sprintf("%s: %q at offset %d was skipped, between offsets %d and %d",
			describe(r.observer), skipped.value, skipped.offset, before.offset, r.offset)}
	}
	return finding{}
}
