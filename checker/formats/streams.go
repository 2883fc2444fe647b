package formats

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strconv"

	"ordeal/checker"
	"ordeal/world"
)

// steps reports whether a value is a list of stream operations, as in Jepsen's Kafka test: [[:send
// key value] [:poll]], which completes as [[:send key [offset value]] [:poll {key [[offset value]
// ...]}]].
func (v *value) steps() bool {
	other := func(step value) bool { return ofObject(verbs[plainWord(step.item(0))]) != "stream" }
	return v.kind == kindList && len(v.items) > 0 && !slices.ContainsFunc(v.items, other)
}

// streams converts each call to one operation per stream that it wrote or read. After a control
// operation such as a seek, a client may poll from any offset. Once clients subscribe, another
// consumer may take over a stream at any time.
func (r *converter) streams() (checker.Operations, error) {
	polled, subscribed := map[int][]string{}, false // polled holds the streams of each client
	h := &checker.History{}
	r.offsets = slices.ContainsFunc(r.f.calls, func(c call) bool {
		_, isNumber := c.out.number()
		return c.in.steps() || c.kind() == checker.Send && !c.out.equal(c.in) && (c.out.pair() || isNumber)
	})
	for i := range r.f.calls {
		c := &r.f.calls[i]
		base := checker.Op{ID: i + 1, Client: int(c.client), Invoke: c.invoke(), Return: c.finish(), Outcome: c.outcome}
		ops, err := r.step(c, base)
		if kind := c.kind(); kind != "" && !slices.Contains(r.of.kinds, kind) {
			err = r.unsupported(c, kind)
		}
		if err != nil {
			return nil, r.f.at(c, err)
		}
		if c.incomplete() {
			r.f.skipPart(c, c.f+".value", missing)
		}
		if slices.Contains(controls, c.f) {
			subscribed, polled[base.Client] = subscribed || c.f == "subscribe", nil
			r.f.skip(int(c.line()), Unchecked{What: ":" + c.f, Reason: "its client may poll from any offset afterwards"})
		} else if len(ops) == 0 {
			r.f.skip(int(c.line()), Unchecked{What: "polls without records", Reason: "a consumer may lag"})
		}
		for n := range ops {
			if o := &ops[n]; o.Kind == checker.Poll {
				if o.Found = !subscribed && slices.Contains(polled[o.Client], o.Key); !o.Found && !subscribed {
					polled[o.Client] = append(polled[o.Client], o.Key)
				}
			}
		}
		h.Ops = append(h.Ops, ops...)
	}
	if r.unnumbered {
		return h, r.number(h)
	}
	return h, nil
}

// step converts a call to stream operations.
func (r *converter) step(c *call, base checker.Op) (ops []checker.Op, err error) {
	if !c.in.steps() {
		key, in := orNothing(c.key), c.in
		if c.key == nil && in.pair() && c.kind() == checker.Send {
			key, in = &in.items[0], &in.items[1]
		}
		return r.records(c.kind(), key, in, c.out, base)
	}
	for i := range c.in.items {
		in, out := &c.in.items[i], nilValue
		if c.outcome == checker.Ok && len(c.out.items) == len(c.in.items) {
			out = &c.out.items[i]
		}
		key, found := nilValue, out.item(1)
		kind := verbs[plainWord(in.item(0))]
		if kind == checker.Send {
			key, found = in.item(1), out.item(2)
		}
		more, err := r.records(kind, key, in.item(2), found, base)
		if err != nil {
			return nil, err
		}
		ops = append(ops, more...)
	}
	return ops, nil
}

// records converts a send to one stream, or a poll of one or more streams.
func (r *converter) records(kind checker.OpKind, key, in, out *value, op checker.Op) ([]checker.Op, error) {
	op.Kind, op.Key = kind, r.f.names.key(key)
	switch {
	case kind == checker.Send:
		op.Value = r.f.names.text(in)
		if out.pair() {
			out = &out.items[0]
		}
		if n, isOffset := out.number(); isOffset && op.Outcome == checker.Ok && (out.String() != in.String()) {
			op.Found, op.Read = true, fmt.Sprint(n)
		}
		return []checker.Op{op}, nil
	case kind != checker.Poll || op.Outcome != checker.Ok || out.empty() || out.meansEmpty():
		return nil, nil
	case out.kind == kindMap:
		var all []checker.Op
		for i := 0; i+1 < len(out.items); i += 2 {
			one, err := r.records(kind, &out.items[i], nilValue, &out.items[i+1], op)
			if err != nil {
				return nil, err
			}
			all = append(all, one...)
		}
		return all, nil
	case out.isName(), r.offsets && out.pair() && out.items[0].kind != kindList:
		out = &value{kind: kindList, items: []value{*out}}
	}
	for i := range out.items {
		record := &out.items[i]
		if record.isName() && !r.offsets {
			r.unnumbered, op.Pairs = true, append(op.Pairs, checker.KV{Value: r.f.names.text(record)})
			continue
		}
		n, ok := record.item(0).number()
		if !ok || !record.pair() || r.unnumbered {
			return nil, fmt.Errorf("invalid record %.60s in result: want [offset value] with an integer offset", record)
		}
		op.Pairs = append(op.Pairs, checker.KV{Key: fmt.Sprint(n), Value: r.f.names.text(&record.items[1])})
	}
	return []checker.Op{op}, nil
}

// record is a record of a stream that has no offsets.
type record struct {
	// invoked and returned are the times of its send; returned is checker.Never unless that
	// succeeded.
	invoked, returned world.Time
	// next is the record that consumers received after this one. hasPredecessor is set if this
	// record is the next of another.
	next    *record
	follows bool
	offset  int
}

// number assigns offsets to the records of a history that has none, so that the stream model can
// check it. If any order of the records is valid, the assigned order is valid too.
func (r *converter) number(h *checker.History) error {
	records, sent := map[checker.KV]*record{}, map[string][]*record{}
	for i := range h.Ops {
		if o := &h.Ops[i]; o.Kind == checker.Send && o.Outcome != checker.Failed {
			if records[checker.KV{Key: o.Key, Value: o.Value}] != nil {
				return r.f.at(&r.f.calls[o.ID-1], errors.New("duplicate value sent: want offsets or unique values"))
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
	r.f.warn("the records have no offsets; offsets were derived from the order of the polls and the times of the sends")
	return nil
}

// adjacent reports whether b can directly follow a, given the times of all sends, which are sorted
// by invocation.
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
	for _, head := range slices.DeleteFunc(all, func(r *record) bool { return r.follows }) {
		zone := record{returned: checker.Never, next: head}
		for rec := head; rec != nil; rec = rec.next {
			zone.invoked, zone.returned = max(zone.invoked, rec.invoked), min(zone.returned, rec.returned)
		}
		zones = append(zones, zone)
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
