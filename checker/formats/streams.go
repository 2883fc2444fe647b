package formats

import (
	"fmt"
	"slices"

	"ordeal/checker"
)

// steps reports whether a value is a list of operations on streams, as in Jepsen's test of Kafka:
// [[:send key value] [:poll]], which ends as [[:send key [offset value]] [:poll {key [[offset value] ...]}]].
func (v *value) steps() bool {
	other := func(step value) bool { return ofObject(verbs[plainWord(step.item(0))]) != "stream" }
	return v.kind == kindList && len(v.items) > 0 && !slices.ContainsFunc(v.items, other)
}

// streams makes an operation for each stream that was written or read. Other operations have no say, but for those that
// choose what a client polls: it may begin anywhere then. Where clients subscribe, others may take over at any time.
func (r *convert) streams() (checker.Operations, error) {
	polled, subscribed := map[int][]string{}, false // by client, the streams
	h := &checker.History{}
	r.offsets = slices.ContainsFunc(r.f.calls, func(c call) bool {
		_, isNumber := c.out.number()
		return c.in.steps() || c.kind() == checker.Send && !c.out.equal(c.in) && (c.out.pair() || isNumber)
	})
	for i := range r.f.calls {
		c := &r.f.calls[i]
		base := checker.Op{ID: i + 1, Client: c.client, Invoke: c.invoke, Return: c.finish, Outcome: c.outcome}
		ops, err := r.step(c, base)
		if kind := c.kind(); kind != "" && !slices.Contains(r.of.kinds, kind) {
			err = r.notOf(c, kind)
		}
		if err != nil {
			return nil, r.f.at(c, err)
		}
		if c.incomplete() {
			r.f.skipPart(c, c.f+".value", missing)
		}
		if slices.Contains(controls, c.f) {
			subscribed, polled[c.client] = subscribed || c.f == "subscribe", nil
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

// step reads what a call did.
func (r *convert) step(c *call, base checker.Op) (ops []checker.Op, err error) {
	if !c.in.steps() {
		key, in := orNothing(c.key), c.in
		if c.key == nil && in.pair() && c.kind() == checker.Send {
			key, in = &in.items[0], &in.items[1]
		}
		return r.records(c.kind(), key, in, c.out, base)
	}
	for i := range c.in.items {
		in, out := &c.in.items[i], nothing
		if c.outcome == checker.Ok && len(c.out.items) == len(c.in.items) {
			out = &c.out.items[i]
		}
		key, found := nothing, out.item(1)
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

// records reads what was done to one stream, or polled from several.
func (r *convert) records(kind checker.OpKind, key, in, out *value, op checker.Op) ([]checker.Op, error) {
	op.Kind, op.Key = kind, r.f.names.key(key)
	switch {
	case kind == checker.Send:
		op.Value = r.f.names.text(in)
		if out.pair() {
			out = &out.items[0]
		}
		if n, told := out.number(); told && op.Outcome == checker.Ok && (out.String() != in.String()) {
			op.Found, op.Read = true, fmt.Sprint(n)
		}
		return []checker.Op{op}, nil
	case kind != checker.Poll || op.Outcome != checker.Ok || out.empty() || out.saysEmpty():
		return nil, nil
	case out.kind == kindMap:
		var all []checker.Op
		for i := 0; i+1 < len(out.items); i += 2 {
			one, err := r.records(kind, &out.items[i], nothing, &out.items[i+1], op)
			if err != nil {
				return nil, err
			}
			all = append(all, one...)
		}
		return all, nil
	case out.named(), r.offsets && out.pair() && out.items[0].kind != kindList:
		out = &value{kind: kindList, items: []value{*out}}
	}
	for i := range out.items {
		record := &out.items[i]
		if record.named() && !r.offsets {
			r.unnumbered, op.Pairs = true, append(op.Pairs, checker.KV{Value: r.f.names.text(record)})
			continue
		}
		n, ok := record.item(0).number()
		if !ok || !record.pair() || r.unnumbered {
			return nil, fmt.Errorf("it returned the record %.60s: want [offset value], with a whole number", record)
		}
		op.Pairs = append(op.Pairs, checker.KV{Key: fmt.Sprint(n), Value: r.f.names.text(&record.items[1])})
	}
	return []checker.Op{op}, nil
}
