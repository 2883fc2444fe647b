package formats

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"ordeal/checker"
)

// This file converts calls, whose arguments and results are still EDN values, to the typed
// operations of a model. Keys and values become strings. For example, with keyed values, the call
//
//	:f :cas, :value [7 [1 2]]
//
// becomes a checker.CAS on the key "7" that expects "1" and writes "2". The conversion depends on
// the model, because the same name can mean different things: :add inserts into a set, but
// increments a counter.

// converter converts the calls of a file to operations of a model.
type converter struct {
	// f is the file. The converter reports unchecked input to it.
	f *File
	// model determines which operations are valid, and how their values are parsed.
	model *Model
	// values is the shape of the arguments and results.
	values Values
	// lockNames is set if a bare value is the name of a lock.
	lockNames bool
	// fenced is set if the numbers that acquire returns are fencing tokens.
	fenced bool
	// markersWritten caches whether any operation writes a value such as "" or :not-found.
	markersWritten *bool
	// zeroMayBeAbsent caches whether a result of zero may stand for no value.
	zeroMayBeAbsent map[zeroResult]bool
	// zeroWritten is set if some operation writes a zero, which a recorder may omit from a result.
	zeroWritten bool
	// offsets is set if the sends to a stream return offsets.
	offsets bool
	// unnumbered is set if a poll returned a record without an offset.
	unnumbered bool
	// storedKinds records the kinds of values written to registers.
	storedKinds [kindMap + 1]bool
	// accounts holds the accounts of a bank in the order of a list of balances, once one was parsed.
	accounts []string
	// firstRead holds the first read that returned each kind of value.
	firstRead [kindMap + 1]*call
}

// wrapCallError prefixes err with the name and location of c.
func (f *File) wrapCallError(c *call, err error) error {
	return fmt.Errorf("the :%s of line %d%s: %w", c.f, c.line(), f.ofFile(c.invokePos.file), err)
}

// history converts the file to operations of model m. The error identifies the first unsupported
// operation.
//
// The operations of a file in Ordeal's own format are returned unchanged. Otherwise, the result for
// the most recent model is cached.
func (f *File) history(m *Model) (checker.Operations, error) {
	if f.native != nil {
		return f.native, nil
	}
	if h := f.converted[m]; h != nil {
		return h, nil
	}
	cv := converter{f: f, model: m, values: Plain, zeroMayBeAbsent: map[zeroResult]bool{}}
	build := cv.convertOps
	if m.Name == streamModel {
		build = cv.convertStreams
	}
	h, err := build()
	if err != nil {
		return nil, err
	}
	f.converted = map[*Model]checker.Operations{m: h}
	return h, nil
}

// convertOps converts each call to one operation. The ID of an operation is the 1-based index of
// its call, which File.position relies on.
func (cv *converter) convertOps() (h checker.Operations, err error) {
	f := cv.f
	// The values of a bank have a fixed form, so there is no shape to infer.
	if cv.model.Name != bankModel {
		cv.values, err = f.shape()
		if err != nil {
			return nil, err
		}
	}
	if slices.Contains(cv.model.Kinds, checker.Acquire) {
		if err := cv.inferLockValues(); err != nil {
			return nil, err
		}
	}
	if err := f.txns.checkKeyTypes(); err != nil {
		return nil, err
	}

	cv.noteExistenceResults()

	var packer checker.Packer
	var op checker.Op
	for i, c := range f.calls {
		op = c.op(i + 1)
		if err := cv.convertOp(c, &op); err != nil {
			return nil, f.wrapCallError(c, err)
		}
		if c.revision != nil && cv.model != Registers {
			f.skipPart(c, "revisions", skipUnused)
		} else if c.revision != nil && !c.revision.Current() {
			op.Outcome = checker.Unknown // it does not report the current value of a register
		}
		packer.Add(&op)
	}

	// A read of a map or a list that nothing wrote would be reported as a violation, but more
	// likely means that the model or the shape is wrong.
	if c := cv.firstRead[kindMap]; c != nil && !cv.storedKinds[kindMap] && cv.model == Registers {
		return nil, f.wrapCallError(c, notUnderstood(
			"result %.60s matches no written value\nif it holds the balances of accounts: %s",
			c.out, f.command("-model=bank")))
	}
	if c := cv.firstRead[kindList]; c != nil && !cv.storedKinds[kindList] && cv.model == Registers {
		other := Versioned
		if cv.values.isKeyed() {
			other = KeyedVersioned
		}
		return nil, f.shapeError(c, other,
			fmt.Sprintf("result %.60s matches no written value: a register holds a single value, not a list or a set",
				c.out))
	}
	return packer.Packed(), nil
}

// writesMarker reports whether the innermost last item of the argument is an absent marker.
func (c *call) writesMarker() bool { return c.needsArgument() && c.lastArgument().isAbsentMarker() }

// lastArgument returns the innermost last item of the argument, which is the value of a write.
func (c *call) lastArgument() *value {
	v := c.in
	for len(v.items) > 0 {
		v = &v.items[len(v.items)-1]
	}
	return v
}

// isAbsent reports whether a value that an operation read or expected denotes an absent key. A
// marker such as "" does, unless an operation writes one.
func (cv *converter) isAbsent(v *value) bool {
	if cv.model != Registers || cv.f.exported || !v.isAbsentMarker() {
		return v.isAbsent()
	}
	if cv.markersWritten == nil {
		cv.markersWritten = new(slices.ContainsFunc(cv.f.calls, (*call).writesMarker))
	}
	return !*cv.markersWritten
}

// convertOp fills in the kind, arguments and result of op from c. op must already have the outcome
// of c, which a result of false may change to Failed.
func (cv *converter) convertOp(c *call, op *checker.Op) error {
	if len(c.ops) == 1 {
		return cv.convertSingleOpTxn(c, op)
	}
	if c.ops != nil || c.f == txnCall {
		return errors.New("multi-operation transaction: unsupported by single-object models")
	}
	op.Kind = c.kind
	if op.Kind == checker.Add && cv.model.Name == counterModel {
		op.Kind = checker.Increment
	}
	if !slices.Contains(cv.model.Kinds, op.Kind) {
		return cv.unsupportedError(c, op.Kind)
	}
	if op.Kind == checker.Scan {
		return cv.parseScan(c, op)
	}

	key, in, out, err := cv.splitKey(c)
	if err != nil {
		return err
	}
	op.Key = key
	cv.f.valuesSplit = cv.f.valuesSplit || (c.key == nil && cv.values.isKeyed()) || cv.values.isVersioned()
	if cv.values.isVersioned() {
		in, out = cv.splitVersion(c, in, out)
	}

	// A result that equals the argument is an echo, not a refusal.
	returnedFalse := c.outcome == checker.Ok && out.isBool() && out.text == "false" && !c.in.equal(out)
	if returnedFalse && slices.Contains(falseMeansFailKinds, op.Kind) {
		op.Outcome = checker.Failed
		out = nilValue
		if op.Kind == checker.CAS {
			c.observed = cmp.Or(c.observed, somethingElse)
		}
	}
	if cv.reportsExistence(c, op, out) {
		return cv.parseExistence(c, in, out, op)
	}
	cv.skipUncheckedParts(c, op.Kind, in, out)
	out = cv.dropUnwrittenZero(c, out)
	err = cv.parseValues(c, in, out, op)
	if c.observation != "" {
		applyMeaning(op, c.observation)
	}
	return err
}

// parseValues fills in the argument and the result of op, whose kind and outcome are set. in
// and out are those of c, without key and version. A write of nil becomes a delete.
func (cv *converter) parseValues(c *call, in, out *value, op *checker.Op) (err error) {
	text := cv.f.names.text
	hasResult := op.Outcome == checker.Ok && out.kind != kindNil
	switch op.Kind {
	case checker.Get:
		if op.Outcome == checker.Ok {
			cv.firstRead[out.kind] = cmp.Or(cv.firstRead[out.kind], c)
			err = cv.parseRead(out, op)
		}
	case checker.Put:
		cv.storedKinds[in.kind] = true
		op.Value = text(in)
		if in.isAbsent() {
			op.Kind = checker.Delete
			op.Value = ""
		}
	case checker.CAS:
		err = cv.parseCAS(c, in, op)
	case checker.Increment:
		op.Value, err = cv.parseAmount(c, in)
	case checker.Transfer:
		op.Pairs, err = cv.parseTransfer(in)
	case checker.Drain:
		if hasResult {
			op.Items, err = cv.parseElements(out)
		}
	case checker.Generate:
		if op.Outcome == checker.Ok {
			cv.parseGenerated(c, out, op)
		}
	case checker.Dequeue, checker.Pop:
		if hasResult && !out.isEmptyMarker() {
			op.Found = true
			op.Read = text(out)
		}
	case checker.Acquire:
		if fence, named := fenceOf(c, in, out); fence != nil && (named || cv.fenced) {
			op.Found = true
			op.Read = fence.text
		}
	case checker.Delete, checker.Release:
	default:
		op.Value = text(in)
	}

	if cv.model.Name == kvModel && op.Kind != checker.Get && in.kind != kindString {
		err = fmt.Errorf("invalid value %.60s: want a string", in)
	}
	return err
}

// parseRead parses the result of a read. It leaves op.Found unset if the result denotes an absent
// key.
func (cv *converter) parseRead(out *value, op *checker.Op) (err error) {
	if cv.model.Name == bankModel {
		op.Pairs, err = cv.parseBalances(out)
		return err
	}
	if cv.isAbsent(out) {
		return nil
	}
	op.Found = true
	switch cv.model.Name {
	case listModel, setModel:
		op.Items, err = cv.parseElements(out)
	case counterModel:
		op.Read, err = parseInteger(out)
	default:
		op.Read = cv.f.names.text(out)
	}
	return err
}

// splitKey splits the key from an operation's argument and result. The key comes from the key
// field, from the name of a lock, or from a keyed value such as [key value]. It is "" if the
// history has a single unnamed object.
//
// It returns an error if a keyed value has no key, or if the keys of the argument and the result
// differ.
func (cv *converter) splitKey(c *call) (key string, in, out *value, err error) {
	in = c.in
	out = c.out
	from := c.key
	if cv.lockNames && from == nil && in.isName() {
		from = in
	}
	if from == nil && cv.values.isKeyed() {
		tuple := in
		if tuple.kind == kindNil { // the key of a read may appear only in its completion
			tuple = out
		}
		switch {
		case c.kind == checker.CAS && tuple.isTriple():
			from = &tuple.items[0]
			in = &value{kind: kindList, items: tuple.items[1:]}
		case tuple.isPair():
			from = &tuple.items[0]
			in = &tuple.items[1]
		default:
			return "", nil, nil, fmt.Errorf(
				"missing key in value %.60s, but other operations have one: want [key value]", tuple)
		}
		if c.outcome == checker.Ok && out.kind != kindNil && !out.isBool() {
			wellFormed := out.isPair() || (out.isTriple() && c.kind == checker.CAS)
			if !wellFormed || out.items[0].String() != from.String() {
				return "", nil, nil, fmt.Errorf(
					"invalid result %.60s: want [key value] with key %.60s, as in the invocation", out, from)
			}
			if out.isTriple() {
				out = &value{kind: kindList, items: out.items[1:]}
			} else {
				out = &out.items[1]
			}
		}
	}
	return cv.f.names.key(from), in, out, nil
}

// falseMeansFailKinds lists the operations for which a result of false is equivalent to :fail,
// unless the argument was false as well.
var falseMeansFailKinds = []checker.OpKind{
	checker.CAS, checker.Acquire, checker.Release, checker.Enqueue, checker.Push, checker.Transfer,
}

// parseCAS parses [expected new]. A failed cas had no effect, but the value that it observed is
// checked if the file records it.
//
// An absent expected value leaves op.Expect nil, and an absent new value turns the operation into a
// compare-and-delete.
func (cv *converter) parseCAS(c *call, in *value, op *checker.Op) error {
	if !in.isPair() {
		return fmt.Errorf("invalid value %.60s: want [expected new] or [key [expected new]]", in)
	}
	if !cv.isAbsent(&in.items[0]) {
		op.Expect = new(cv.f.names.text(&in.items[0]))
	}
	op.Value = cv.f.names.text(&in.items[1])
	if in.items[1].isAbsent() {
		op.Kind = checker.CAD
		op.Value = ""
	}

	op.Swapped = op.Outcome == checker.Ok
	cv.storedKinds[in.items[1].kind] = true
	if c.observed != nil && op.Outcome == checker.Failed {
		// A mismatch is a result, so the operation succeeded without swapping.
		op.Outcome = checker.Ok
		op.ReadUnknown = c.observed.equal(somethingElse)
		if !op.ReadUnknown && !cv.isAbsent(c.observed) {
			op.Found = true
			op.Read = cv.f.names.text(c.observed)
		}
	}
	return nil
}

// parseScan parses a scan in the form that WriteEDN writes. A missing limit is 0. The pairs of the
// result are kept only if the scan succeeded.
func (cv *converter) parseScan(c *call, op *checker.Op) error {
	limit, ok := c.in.at("limit").number()
	validLimit := (ok || c.in.at("limit").kind == kindNil) && limit >= 0 && limit <= math.MaxInt32
	if c.in.kind != kindMap || !validLimit {
		return fmt.Errorf(
			"invalid value %.60s (:limit is %.60s): want a map with :start, :end and a non-negative :limit",
			c.in, c.in.at("limit"))
	}

	op.Start = cv.f.names.key(c.in.at("start"))
	op.End = cv.f.names.key(c.in.at("end"))
	op.Limit = int(limit)
	if c.outcome == checker.Ok && c.out.kind != kindMap && !c.out.isEmpty() {
		cv.f.skipPart(c, "result", skipUnused)
	}
	for _, p := range c.out.at("pairs").items {
		if !p.isPair() {
			return fmt.Errorf("invalid pair %.60s in result: want [key value]", &p)
		}
		if c.outcome == checker.Ok {
			op.Pairs = append(op.Pairs, checker.KV{
				Key:   cv.f.names.text(&p.items[0]),
				Value: cv.f.names.text(&p.items[1]),
			})
		}
	}
	return nil
}

// convertSingleOpTxn converts a transaction with a single micro-operation. It returns an error if
// the model does not support the operation, or if a successful read has no result.
func (cv *converter) convertSingleOpTxn(c *call, op *checker.Op) error {
	step := &c.ops[0]
	op.Kind = microOpKinds[step.Kind]
	op.Key = step.Key
	op.Value = step.Value
	if !slices.Contains(cv.model.Kinds, op.Kind) {
		return cv.unsupportedError(c, op.Kind)
	}
	if lacksResult(*step) && c.outcome == checker.Ok {
		return errors.New("completion has no result: want the invoked micro-operation with its result")
	}
	op.Found = c.outcome == checker.Ok && len(step.Saw) > 0
	if op.Found && cv.f.txns.lists.isSet() {
		op.Items = step.Saw
	} else if op.Found {
		op.Read = step.Saw[0]
	}
	return nil
}
