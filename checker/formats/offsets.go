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

// record is a record of a stream that has no offsets.
type record struct {
	// invoked and returned are the times of its send; returned is checker.Never unless that succeeded.
	invoked, returned world.Time
	// next is the record that consumers received after it, and follows is set if it is such a record.
	next    *record
	follows bool
	offset  int
}

// number gives offsets to the records of a history that has none, so that the model of streams can
// check it. If any order of the records is valid, that of the offsets is.
func (r *convert) number(h *checker.History) error {
	records, sent := map[checker.KV]*record{}, map[string][]*record{}
	for i := range h.Ops {
		if o := &h.Ops[i]; o.Kind == checker.Send && o.Outcome != checker.Failed {
			if records[checker.KV{Key: o.Key, Value: o.Value}] != nil {
				return r.f.at(&r.f.calls[o.ID-1], errors.New("its value was sent before: want offsets, or unique values"))
			}
			rec := &record{invoked: o.Invoke, returned: checker.Never}
			if o.Outcome == checker.Ok {
				rec.returned = o.Return
			}
			records[checker.KV{Key: o.Key, Value: o.Value}], sent[o.Key] = rec, append(sent[o.Key], rec)
		}
	}
	last := map[client]*record{}
	for i := range h.Ops {
		o, consumer := &h.Ops[i], client{int32(h.Ops[i].Client), h.Ops[i].Key}
		for n, p := range o.Pairs {
			before, rec := last[consumer], records[checker.KV{Key: o.Key, Value: p.Value}]
			if (n > 0 || o.Found) && before != nil && rec != nil && before.next == nil && !rec.follows && adjacent(sent[o.Key], before, rec) {
				before.next, rec.follows = rec, true
			}
			last[consumer] = rec
		}
	}
	//tidy:maporder streams are independent
	for _, all := range sent {
		arrange(all)
	}
	offset := func(key, value string) string {
		return strconv.Itoa(cmp.Or(records[checker.KV{Key: key, Value: value}], &record{offset: none}).offset)
	}
	for i := range h.Ops {
		o := &h.Ops[i]
		if o.Kind == checker.Send && o.Outcome == checker.Ok {
			o.Found, o.Read = true, offset(o.Key, o.Value)
		}
		for n, p := range o.Pairs {
			o.Pairs[n].Key = offset(o.Key, p.Value)
		}
	}
	r.f.say("the records have no offsets; offsets were derived from the order of the polls and the times of the sends")
	return nil
}

// adjacent reports whether the times of the sends, which are sorted by invocation, let b directly follow a.
func adjacent(all []*record, a, b *record) bool {
	for i := sort.Search(len(all), func(i int) bool { return all[i].invoked > a.returned }); i < len(all) && all[i].invoked < b.invoked; i++ {
		if all[i].returned < b.invoked {
			return false
		}
	}
	return b.returned >= a.invoked
}

// arrange numbers the records of a stream. Chains of adjacent records are ordered like the zones of
// Gibbons and Korach ("Testing Shared Memories", 1997).
func arrange(all []*record) {
	var zones []record
	for _, head := range all {
		zone := record{returned: checker.Never, next: head}
		for rec := head; rec != nil && !head.follows; rec = rec.next {
			zone.invoked, zone.returned = max(zone.invoked, rec.invoked), min(zone.returned, rec.returned)
		}
		if !head.follows {
			zones = append(zones, zone)
		}
	}
	slices.SortStableFunc(zones, func(a, b record) int {
		return cmp.Or(cmp.Compare(min(a.returned, a.invoked), min(b.returned, b.invoked)), cmp.Compare(a.invoked, b.invoked))
	})
	offset := 0
	for _, zone := range zones {
		for rec := zone.next; rec != nil; rec, offset = rec.next, offset+1 {
			rec.offset = offset
		}
	}
}
