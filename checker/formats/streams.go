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

// The stream model checks records by their offsets, but not every file has them. If polls return
// bare values, this file derives offsets: it links the records that a consumer received in
// succession into chains, and orders the chains by the times of their sends. The model can then
// check the history like any other.

// isStreamOps reports whether a value is a list of stream operations, as in Jepsen's Kafka test:
// [[:send key value] [:poll]], which completes as [[:send key [offset value]] [:poll {key [[offset
// value] ...]}]].
func (v *value) isStreamOps() bool {
	other := func(step value) bool {
		kind := opKindsByName[plainWord(step.item(0))]
		return kind != checker.Send && kind != checker.Poll
	}
	return v.kind == kindList && len(v.items) > 0 && !slices.ContainsFunc(v.items, other)
}

// convertStreams converts each call to one operation per stream that it wrote or read. After a
// control operation such as a seek, a client may poll from any offset. Once clients subscribe,
// another consumer may take over a stream at any time.
func (cv *converter) convertStreams() (checker.Operations, error) {
	// polled holds the streams that each client has polled since its last control operation.
	polled := map[int][]string{}
	subscribed := false
	h := &checker.History{}
	// [1 2] may be one record with its offset, or two bare values. The sends decide which: if they
	// return offsets, so do the polls.
	cv.offsets = slices.ContainsFunc(cv.f.calls, func(c *call) bool {
		returnsOffset := c.kind == checker.Send && !c.out.equal(c.in) && (c.out.isPair() || c.out.isNumber())
		return returnsOffset || c.in.isStreamOps()
	})
	for i, c := range cv.f.calls {
		base := c.op(i + 1)
		ops, err := cv.convertStreamCall(c, base)
		if c.kind != "" && !slices.Contains(cv.model.Kinds, c.kind) {
			err = cv.unsupportedError(c, c.kind)
		}
		if err != nil {
			return nil, cv.f.wrapCallError(c, err)
		}
		if c.lacksValue() {
			cv.f.skipPart(c, "value", skipMissing)
		}
		if cv.unnumbered && c.kind == checker.Poll && c.f != "poll" && c.out.isName() {
			cv.f.skip(c.line(), Unchecked{
				Text:         "the meaning of :" + c.f,
				CouldExplain: true,
				Flag:         "-ops=" + c.f + "=poll",
				Reason: "it returns single records without offsets; if consumers share the records, " +
					"map the operations to enqueue and dequeue",
			})
		}
		if slices.Contains(streamControlOps, c.f) {
			subscribed = subscribed || c.f == "subscribe"
			polled[base.Client] = nil
			cv.f.skip(c.line(), Unchecked{Text: ":" + c.f, Reason: "the client may poll from any offset afterward"})
		} else if len(ops) == 0 {
			cv.f.skip(c.line(), Unchecked{
				Text:   "polls without records",
				Reason: "an empty poll is valid because a consumer may lag",
			})
		}
		// Found tells the model that a poll continues where the client's previous poll of the
		// stream ended.
		for n := range ops {
			if o := &ops[n]; o.Kind == checker.Poll {
				o.Found = !subscribed && slices.Contains(polled[o.Client], o.Key)
				if !o.Found && !subscribed {
					polled[o.Client] = append(polled[o.Client], o.Key)
				}
			}
		}
		h.Ops = append(h.Ops, ops...)
	}

	if cv.unnumbered {
		err := cv.assignOffsets(h)
		return h, err
	}
	return h, nil
}

// convertStreamCall converts a call to stream operations. base supplies their ID, client, times and
// outcome, so all operations of one call share an ID.
func (cv *converter) convertStreamCall(c *call, base checker.Op) (ops []checker.Op, err error) {
	if !c.in.isStreamOps() {
		key := orNilValue(c.key)
		in, out := c.in, c.out
		if c.key == nil && in.isPair() && c.kind == checker.Send {
			key = &in.items[0]
			in = &in.items[1]
			// The result is [offset value], unless it repeats the key.
			if out.isPair() && out.item(0).equal(key) && (out.item(1).isPair() || !key.isNumber() || !cv.offsets) {
				out = out.item(1)
			}
		}
		if c.kind == checker.Send && c.outcome == checker.Ok && !answersSend(in, out) {
			cv.f.skipDisagreement(c)
			out = nilValue
		}
		return cv.convertRecords(c.kind, key, in, out, base)
	}

	answered := c.outcome == checker.Ok && slices.EqualFunc(c.in.items, c.out.items, answersStep)
	if c.outcome == checker.Ok && !answered {
		cv.f.skipDisagreement(c)
	}
	for i := range c.in.items {
		in := &c.in.items[i]
		out := nilValue
		if answered {
			out = &c.out.items[i]
		}
		key := nilValue
		found := out.item(1)
		kind := opKindsByName[plainWord(in.item(0))]
		if kind == checker.Send {
			key = in.item(1)
			found = out.item(2)
		}
		more, err := cv.convertRecords(kind, key, in.item(2), found, base)
		if err != nil {
			return nil, err
		}
		ops = append(ops, more...)
	}
	return ops, nil
}

// convertRecords converts a send to one stream, or a poll of one or more streams. The result of a
// poll is one record, a list of records, or a map from streams to such lists. A poll without
// records yields no operation.
//
// In the operation, a send has its offset in Read if Found is set, and a poll has one pair of
// offset and value per record.
func (cv *converter) convertRecords(kind checker.OpKind, key, in, out *value, op checker.Op) ([]checker.Op, error) {
	op.Kind = kind
	op.Key = cv.f.names.key(key)
	switch {
	case kind == checker.Send:
		op.Value = cv.f.names.text(in)
		if out.isPair() {
			out = &out.items[0]
		}
		// A number that only echoes the value is not an offset.
		if n, isOffset := out.number(); isOffset && op.Outcome == checker.Ok && out.String() != in.String() {
			op.Found = true
			op.Read = fmt.Sprint(n)
		}
		return []checker.Op{op}, nil
	case kind != checker.Poll || op.Outcome != checker.Ok || out.isEmpty() || out.isEmptyMarker():
		return nil, nil
	case out.kind == kindMap:
		var all []checker.Op
		for i := 0; i+1 < len(out.items); i += 2 {
			one, err := cv.convertRecords(kind, &out.items[i], nilValue, &out.items[i+1], op)
			if err != nil {
				return nil, err
			}
			all = append(all, one...)
		}
		return all, nil
	case out.isName(), cv.offsets && out.isPair() && out.items[0].kind != kindList:
		// The result is a single record, so it is wrapped in a list.
		out = &value{kind: kindList, items: []value{*out}}
	}

	for i := range out.items {
		record := &out.items[i]
		if record.isName() && !cv.offsets {
			cv.unnumbered = true
			op.Pairs = append(op.Pairs, checker.KV{Value: cv.f.names.text(record)})
			continue
		}
		n, ok := record.item(0).number()
		if !ok || !record.isPair() || cv.unnumbered {
			return nil, fmt.Errorf("invalid record %.60s in result: want [offset value] with an integer offset", record)
		}
		op.Pairs = append(op.Pairs, checker.KV{Key: fmt.Sprint(n), Value: cv.f.names.text(&record.items[1])})
	}
	return []checker.Op{op}, nil
}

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

// linkRecords links the records that a consumer received one after the other. records holds the
// records by stream and value, and sent holds those of each stream in order of invocation.
//
// A link that conflicts with an earlier link or with the times of the sends is not made. The
// records then get offsets that the stream model can reject.
func linkRecords(h *checker.History, records map[checker.KV]*record, sent map[string][]*record) {
	type consumer struct {
		client int
		stream string
	}
	last := map[consumer]*record{} // the latest record that each consumer received
	for i := range h.Ops {
		o := &h.Ops[i]
		reader := consumer{client: o.Client, stream: o.Key}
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
