package formats

import (
	"cmp"
	"errors"
	"slices"
	"sort"
	"strconv"

	"ordeal/checker"
	"ordeal/world"
)

// The stream model checks records by their offsets, but not every file has them. If polls return
// bare values, this file derives offsets: it links the records that a consumer received in
// succession into chains, and orders the chains by the times of their sends. The model can then
// check the history like any other.

// record is a record of a stream that has no offsets.
type record struct {
	// invoked is the invocation time of the send that wrote the record.
	invoked world.Time
	// returned is the return time of that send, or checker.Never unless the send succeeded.
	returned world.Time
	// next is the record that consumers received after this one.
	next *record
	// hasPredecessor is set if the next field of another record points to this record.
	hasPredecessor bool
	// offset is the position that orderRecords has assigned.
	offset int
}

// assignOffsets assigns offsets to the records of a history that has none, so that the stream model
// can check it. If any order of the records is valid, the assigned order is valid too.
//
// It modifies h in place. Records are identified by their values, so it returns an error if two
// sends that may have taken effect wrote the same value to one stream.
func (cv *converter) assignOffsets(h *checker.History) error {
	records := map[checker.KV]*record{}
	sent := map[string][]*record{}
	for i := range h.Ops {
		if o := &h.Ops[i]; o.Kind == checker.Send && o.Outcome != checker.Failed {
			if records[checker.KV{Key: o.Key, Value: o.Value}] != nil {
				return cv.f.wrapCallError(cv.f.calls[o.ID-1],
					errors.New("duplicate value sent: want offsets or unique values"))
			}
			rec := &record{invoked: o.Invoke, returned: checker.Never}
			if o.Outcome == checker.Ok {
				rec.returned = o.Return
			}
			records[checker.KV{Key: o.Key, Value: o.Value}] = rec
			sent[o.Key] = append(sent[o.Key], rec)
		}
	}

	cv.dropStarts(h)
	linkRecords(h, records, sent)
	//tidy:maporder streams are independent
	for _, all := range sent {
		orderRecords(all)
	}

	// A record that nothing sent gets the offset none.
	offset := func(key, value string) string {
		if rec := records[checker.KV{Key: key, Value: value}]; rec != nil {
			return strconv.Itoa(rec.offset)
		}
		return strconv.Itoa(none)
	}

	for i := range h.Ops {
		o := &h.Ops[i]
		if o.Kind == checker.Send && o.Outcome == checker.Ok {
			o.Found = true
			o.Read = offset(o.Key, o.Value)
		}
		for n, p := range o.Pairs {
			o.Pairs[n].Key = offset(o.Key, p.Value)
		}
	}
	cv.f.warn(
		"the records have no offsets; offsets were derived from the order of the polls and the times of the sends")
	return nil
}

// dropStarts lets each poll start anywhere, unless it continues the previous one. The derived offsets
// do not respect any other start.
func (cv *converter) dropStarts(h *checker.History) {
	for i := range h.Ops {
		if o := &h.Ops[i]; o.Kind == checker.Poll && o.Value != "" {
			cv.f.skip(cv.f.calls[o.ID-1].line(), Unchecked{
				Text:      "the starts of polls",
				Reason:    "the records have no offsets",
				CouldHide: o.Value == checker.FromBeginning,
			})
			o.Value = ""
		}
	}
}

// linkRecords links the records that a consumer received one after the other. records holds the
// records by stream and value, and sent holds those of each stream in order of invocation.
//
// A link that conflicts with an earlier link or with the times of the sends is not made. The
// records then get offsets that the stream model can reject.
func linkRecords(h *checker.History, records map[checker.KV]*record, sent map[string][]*record) {
	type subscription struct {
		client int
		stream string
	}
	last := map[subscription]*record{} // the latest record that each consumer received
	for i := range h.Ops {
		o := &h.Ops[i]
		reader := subscription{client: o.Client, stream: o.Key}
		for n, p := range o.Pairs {
			before := last[reader]
			rec := records[checker.KV{Key: o.Key, Value: p.Value}]
			last[reader] = rec

			continues := n > 0 || o.Found
			if !continues || before == nil || rec == nil {
				continue
			}
			if before.next == nil && !rec.hasPredecessor && canBeAdjacent(sent[o.Key], before, rec) {
				before.next = rec
				rec.hasPredecessor = true
			}
		}
	}
}

// canBeAdjacent reports whether b can directly follow a, given the times of all sends, which are
// sorted by invocation.
func canBeAdjacent(all []*record, a, b *record) bool {
	after := sort.Search(len(all), func(i int) bool { return all[i].invoked > a.returned })
	// A send that ran entirely between the two must have its record between them.
	for i := after; i < len(all) && all[i].invoked < b.invoked; i++ {
		if all[i].returned < b.invoked {
			return false
		}
	}
	return b.returned >= a.invoked
}

// orderRecords numbers the records of a stream. Chains of adjacent records are ordered like the
// zones of Gibbons and Korach ("Testing Shared Memories", 1997).
//
// Offsets count from 0. orderRecords overwrites the elements of all.
func orderRecords(all []*record) {
	// A zone summarizes a chain by its latest invocation and its earliest return.
	var zones []record
	heads := slices.DeleteFunc(all, func(r *record) bool { return r.hasPredecessor })
	for _, head := range heads {
		zone := record{returned: checker.Never, next: head}
		for rec := head; rec != nil; rec = rec.next {
			zone.invoked = max(zone.invoked, rec.invoked)
			zone.returned = min(zone.returned, rec.returned)
		}
		zones = append(zones, zone)
	}

	slices.SortStableFunc(zones, func(a, b record) int {
		return cmp.Or(cmp.Compare(min(a.returned, a.invoked), min(b.returned, b.invoked)),
			cmp.Compare(a.invoked, b.invoked))
	})
	offset := 0
	for _, zone := range zones {
		for rec := zone.next; rec != nil; rec = rec.next {
			rec.offset = offset
			offset++
		}
	}
}
