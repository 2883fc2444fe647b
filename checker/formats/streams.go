package formats

import (
	"fmt"
	"slices"

	"ordeal/checker"
)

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

// convertStreams converts each call to one operation per stream that it wrote or read.
func (cv *converter) convertStreams() (checker.Operations, error) {
	consumers := newConsumers(cv)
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
		if len(ops) == 0 && !slices.Contains(streamControlOps, c.f) {
			cv.f.skip(c.line(), Unchecked{
				Text:   "polls without records",
				Reason: "an empty poll is valid because a consumer may lag",
			})
		}
		consumers.follow(c, ops)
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
		// A result that only echoes the value is not an offset. In a pair, the two may be equal.
		isEcho := out.String() == in.String()
		if out.isPair() {
			out = &out.items[0]
		}
		if n, isOffset := out.number(); isOffset && op.Outcome == checker.Ok && !isEcho {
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
