package objects

import (
	"math"
	"sort"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// A stream is an append-only log. Its history is valid if:
//   - each offset holds one record, which was sent, and each record has one offset;
//   - offsets increase with time: a record sent after another was acknowledged has a higher offset,
//     as has a later record of the same transaction;
//   - a consumer receives records in order, resumes after its last record, and skips no known
//     record;
//   - the consumers that share a committed offset together skip no known record.
//
// Offsets may have gaps. A record that has not been read yet does not count as lost; see unread.go.

// record is a value at an offset, and the operation that observed it.
type record struct {
	offset int64
	value  string
	// observer is the send that was given this offset, or the poll that returned it.
	observer *checker.Op
}

// A return to one of the firstOffsets offsets from well beyond them is named a new start of the
// stream rather than a conflict between two records.
const firstOffsets = 10

// checkStream checks a stream by the rules above. A restart of the offsets is reported first, since
// it would otherwise appear as a conflict between two records.
func checkStream(k *keyHistory) *violation {
	numbered := xslices.Filter(k.ops, func(o *checker.Op) bool { return isPut(o) && o.Found && !k.omitted[o.Value] })
	highest, o := firstNotIncreasing(numbered)
	if o != nil && parseValidatedInt(o.Read) <= firstOffsets && parseValidatedInt(highest.Read) > 2*firstOffsets {
		v := checker.NewViolation(o, nil,
			": the offsets begin again, although %s at offset %s had been acknowledged by %s",
			highest, highest.Read, highest.Return)
		return k.aboutTruncation(v.Named("stream started over").Breaks(risingOffsets), o, 0)
	}
	known, v := k.collectRecords()
	if v != nil {
		return v
	}
	if o != nil {
		v := checker.NewViolation(o, nil,
			": the offset does not exceed that of %s at offset %s, which had been acknowledged by %s",
			highest, highest.Read, highest.Return)
		return k.aboutTruncation(v.Named("non-increasing offset").Breaks(risingOffsets), o, parseValidatedInt(o.Read))
	}
	if v := k.checkTransactions(numbered); v != nil {
		return v
	}
	if v := k.checkConsumers(known); v != nil {
		return v
	}
	return k.checkCommitted(known)
}

// checkTransactions checks that the offsets increase among the sends of one call, which share an ID.
func (k *keyHistory) checkTransactions(sends []*checker.Op) *violation {
	for i := 1; i < len(sends); i++ {
		before, o := sends[i-1], sends[i]
		isSameCall := o.ID != 0 && o.ID == before.ID && o.Client == before.Client
		if isSameCall && parseValidatedInt(o.Read) <= parseValidatedInt(before.Read) {
			v := checker.NewViolation(o, nil,
				": the offset does not exceed that of %s at offset %s, which came earlier in the same transaction",
				before, before.Read)
			return k.about(v.Named("non-increasing offset").Breaks(risingOffsets), o.Value)
		}
	}
	return nil
}

// hasRecords reports whether o is a poll that has returned records.
func hasRecords(o *checker.Op) bool {
	return o.Kind == checker.Poll && o.Outcome == checker.Ok && len(o.Pairs) > 0
}

// recordsOf returns the records that a successful operation has observed.
func recordsOf(o *checker.Op) []record {
	if isPut(o) && o.Found {
		return []record{{offset: parseValidatedInt(o.Read), value: o.Value, observer: o}}
	}
	all := make([]record, len(o.Pairs))
	for i := range all {
		all[i] = polledRecord(o, i)
	}
	return all
}

// polledRecord returns the record at an index of a poll's result.
func polledRecord(poll *checker.Op, i int) record {
	return record{offset: parseValidatedInt(poll.Pairs[i].Key), value: poll.Pairs[i].Value, observer: poll}
}

// checkConsumers checks that each consumer receives the known records in order, without skipping
// any. known is sorted by offset.
func (k *keyHistory) checkConsumers(known []record) *violation {
	last := map[int]record{} // the last record of each client
	for _, o := range xslices.Filter(k.ops, hasRecords) {
		// A poll starts after a given offset, continues the previous poll, or starts anywhere.
		switch {
		case o.Value == checker.FromBeginning:
			if r := polledRecord(o, 0); !k.omitted[r.value] && known[0].offset < r.offset {
				v := checker.NewViolation(o, nil, ": the first record was skipped, although %s shows %q at offset %d",
					known[0].observer, known[0].value, known[0].offset)
				return k.aboutRecords(v.Named("skipped record").Breaks(orderedRecords), known, known[0].offset, r.offset)
			}
			delete(last, o.Client)
		case o.Value == checker.FromCommitted, o.Value == "" && !o.Found:
			delete(last, o.Client)
		case o.Value != "":
			last[o.Client] = record{offset: parseValidatedInt(o.Value), observer: o}
		}
		for i := range o.Pairs {
			r := polledRecord(o, i)
			if k.omitted[r.value] {
				delete(last, o.Client)
				continue
			}
			if before, continues := last[o.Client]; continues {
				if v := k.checkSuccessor(known, before, r); v != nil {
					return v
				}
			}
			last[o.Client] = r
		}
	}
	return nil
}

// checkCommitted checks that no poll from the committed offset passes over a known record that no
// consumer receives. known is sorted by offset.
//
// The records before the first received one do not count: they may have expired, and a new group of
// consumers may start at the end of a stream.
func (k *keyHistory) checkCommitted(known []record) *violation {
	polls := xslices.Filter(k.ops, hasRecords)
	receivedBy := map[int64]*checker.Op{}
	resumedBy := map[int64]*checker.Op{} // the polls from the committed offset, by their first offset
	for _, o := range polls {
		for i := range o.Pairs {
			receivedBy[polledRecord(o, i).offset] = o
		}
		if o.Value == checker.FromCommitted && !k.omitted[o.Pairs[0].Value] {
			resumedBy[polledRecord(o, 0).offset] = o
		}
	}

	received := -1 // the index in known of the latest record that a consumer has received
	for i, r := range known {
		if o := resumedBy[r.offset]; o != nil && received >= 0 && received < i-1 {
			before, lost := known[received], known[received+1]
			v := checker.NewViolation(o, []*checker.Op{lost.observer},
				": %q at offset %d reached no consumer, although %s received offset %d",
				lost.value, lost.offset, receivedBy[before.offset], before.offset)
			return k.aboutRecords(v.Named("lost record").Breaks(orderedRecords), known, lost.offset, r.offset)
		}
		if receivedBy[r.offset] != nil {
			received = i
		}
	}
	return nil
}

// collectRecords returns the observed records, sorted by offset, or a violation if they conflict.
//
// A record conflicts if it was never sent, if its offset holds another value, or if its value was
// sent exactly once, successfully, but has two offsets.
func (k *keyHistory) collectRecords() (known []record, v *violation) {
	sends := map[string][]*checker.Op{}
	atOffset := map[int64]record{} // the first record seen at each offset
	ofValue := map[string]record{} // the latest new record of each value
	for _, o := range xslices.Filter(k.ops, isPut) {
		sends[o.Value] = append(sends[o.Value], o)
	}

	for _, o := range completed(k.ops) {
		for _, r := range recordsOf(o) {
			sent := sends[r.value]
			other := atOffset[r.offset]
			twin := ofValue[r.value]
			sentOnce := len(sent) == 1 && sent[0].Outcome == checker.Ok
			switch {
			case k.omitted[r.value]:
			case len(sent) == 0:
				return nil, k.about(k.unwritten(o, r.value), r.value)
			case other.observer != nil && other.value != r.value:
				v := checker.NewViolation(o, nil, ": offset %d holds %q, but %s had found %q there",
					r.offset, r.value, other.observer, other.value)
				return nil, k.aboutRecords(v.Named("two records at one offset").Breaks(stableOffsets),
					known, r.offset, math.MaxInt64)
			case twin.observer != nil && twin.offset != r.offset && sentOnce:
				v := checker.NewViolation(o, append(sent, twin.observer),
					": %q is at offsets %d and %d, but was sent once", r.value, twin.offset, r.offset)
				return nil, k.about(v.Named("duplicate record").Breaks(stableOffsets), r.value)
			case other.observer == nil:
				atOffset[r.offset] = r
				ofValue[r.value] = r
				known = append(known, r)
			}
		}
	}
	return sortedBy(known, func(r record) int64 { return r.offset }), nil
}

// checkSuccessor returns a violation unless r is the known record that directly follows the
// previous record, before. known must be sorted by offset and contain r.
func (k *keyHistory) checkSuccessor(known []record, before, r record) *violation {
	if r.offset <= before.offset {
		v := checker.NewViolation(r.observer, []*checker.Op{before.observer}, ": offset %d came after offset %d",
			r.offset, before.offset)
		return k.about(v.Named("record out of order").Breaks(orderedRecords), r.value)
	}
	// The search finds a record, since r itself is known and follows before.
	i := sort.Search(len(known), func(i int) bool { return known[i].offset > before.offset })
	if next := known[i]; next.offset < r.offset {
		v := checker.NewViolation(r.observer, []*checker.Op{next.observer, before.observer},
			": %q at offset %d was skipped, between offsets %d and %d", next.value, next.offset, before.offset, r.offset)
		return k.aboutRecords(v.Named("skipped record").Breaks(orderedRecords), known, next.offset, r.offset)
	}
	return nil
}
