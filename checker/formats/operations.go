package formats

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"ordeal/checker"
)

// converter converts the calls of a file to operations of a model.
type converter struct {
	f      *File
	of     *Model
	values Values
	// lockNames is set if a bare value is the name of a lock.
	lockNames bool
	// fenced is set if the numbers that acquire returns are fences.
	fenced bool
	// offsets is set if the sends to a stream return offsets, and unnumbered if a poll returned a
	// record without one.
	offsets, unnumbered bool
	// stored records the kinds of values written to registers. firstRead holds the first read of
	// each kind.
	stored [kindMap + 1]bool
	found  [kindMap + 1]*call
}

// at prefixes err with the name and location of c.
func (f *File) at(c *call, err error) error {
	if len(f.files) > 1 {
		return fmt.Errorf("the :%s of line %d of %s: %w", c.f, c.line(), f.files[c.began.file], err)
	}
	return fmt.Errorf("the :%s of line %d: %w", c.f, c.line(), err)
}

// history converts the file to operations of model m. The error identifies the first unsupported
// operation.
func (f *File) history(m *Model) (checker.Operations, error) {
	if f.ops != nil {
		return f.ops, nil
	}
	if h := f.converted[m]; h != nil {
		return h, nil
	}
	r := converter{f: f, of: m, values: Plain}
	build := r.operations
	if m.Name == "stream" {
		build = r.streams
	}
	h, err := build()
	if err == nil {
		f.converted = map[*Model]checker.Operations{m: h}
	}
	return h, err
}

// operations converts each call to one operation.
func (r *converter) operations() (h checker.Operations, err error) {
	f := r.f
	if r.of.Name != "bank" {
		r.values, err = f.shape()
	}
	if err == nil && slices.Contains(r.of.kinds, checker.Acquire) {
		err = r.locks()
	}
	if err = cmp.Or(err, f.txns.agree()); err != nil {
		return nil, err
	}
	var packer checker.Packer
	var op checker.Op
	for i := range f.calls {
		c := &f.calls[i]
		op = checker.Op{ID: i + 1, Client: int(c.client), Invoke: c.invoke(), Return: c.finish(), Outcome: c.outcome, Err: c.problem()}
		if err := r.op(c, &op); err != nil {
			return nil, f.at(c, err)
		}
		if c.revision != nil && r.of.Name != "register" {
			f.skipPart(c, "revisions", unused)
		} else if c.revision != nil && !c.revision.Current() {
			op.Outcome = checker.Unknown // it does not report the current value of a register
		}
		packer.Add(&op)
	}
	for _, k := range []kind{kindList, kindMap} {
		if c := r.found[k]; c != nil && !r.stored[k] && r.of.Name == "register" {
			return nil, f.refuseShape(c, map[bool]Values{false: Versioned, true: KeyedVersioned}[r.values.keyed()], fmt.Sprintf(
				"result %.60s matches no written value: a register holds a single value, not a list, a set or the balances of accounts (see -model=bank)", c.out))
		}
	}
	return packer.Packed(), nil
}

// op fills in the kind, arguments and result of op from c.
func (r *converter) op(c *call, op *checker.Op) error {
	if len(c.ops) == 1 {
		return r.single(c, op)
	}
	if c.ops != nil || c.f == txnCall {
		return errors.New("multi-operation transaction: unsupported by single-object models")
	}
	if op.Kind = c.kind(); op.Kind == checker.Add && r.of.Name == "counter" {
		op.Kind = checker.Increment
	}
	if !slices.Contains(r.of.kinds, op.Kind) {
		return r.unsupported(c, op.Kind)
	}
	if op.Kind == checker.Scan {
		return r.scan(c, op)
	}
	key, in, out, err := r.key(c)
	if err != nil {
		return err
	}
	if op.Key = key; r.values.versioned() && in.pair() {
		in = in.item(1)
	}
	if r.values.versioned() && out.pair() {
		out = out.item(1)
	}
	if c.outcome == checker.Ok && out.isBool() && out.text == "false" && !c.in.equal(out) && slices.Contains(declinable, op.Kind) {
		op.Outcome, out = checker.Failed, nilValue
	}
	r.leftovers(c, op.Kind, in, out)
	text, answered := r.f.names.text, op.Outcome == checker.Ok && out.kind != kindNil
	switch op.Kind {
	case checker.Get:
		if op.Outcome == checker.Ok {
			r.found[out.kind], err = cmp.Or(r.found[out.kind], c), r.read(out, op)
		}
	case checker.Put:
		r.stored[in.kind] = true
		if op.Value = text(in); in.absent() {
			op.Kind, op.Value = checker.Delete, ""
		}
	case checker.CAS:
		err = r.cas(c, in, op)
	case checker.Increment:
		op.Value, err = parseInteger(in)
	case checker.Transfer:
		op.Pairs, err = r.transfer(in)
	case checker.Drain:
		if answered {
			op.Items, err = r.elements(out)
		}
	case checker.Dequeue, checker.Pop, checker.Generate:
		if answered && !out.meansEmpty() {
			op.Found, op.Read = true, text(out)
		}
	case checker.Acquire:
		if fence, named := fenceOf(c, in, out); fence != nil && (named || r.fenced) {
			op.Found, op.Read = true, fence.text
		}
	case checker.Delete, checker.Release:
	default:
		op.Value = text(in)
	}
	if r.of.Name == kv && op.Kind != checker.Get && in.kind != kindString {
		err = fmt.Errorf("invalid value %.60s: want a string", in)
	}
	return err
}

// read parses the result of a read.
func (r *converter) read(out *value, op *checker.Op) (err error) {
	if r.of.Name == "bank" {
		op.Pairs, err = r.balances(out)
		return err
	}
	if out.absent() {
		return nil
	}
	op.Found = true
	switch r.of.Name {
	case "append", "set":
		op.Items, err = r.elements(out)
	case "counter":
		op.Read, err = parseInteger(out)
	default:
		op.Read = r.f.names.text(out)
	}
	return err
}

// key splits the key from an operation's argument and result.
func (r *converter) key(c *call) (key string, in, out *value, err error) {
	in, out = c.in, c.out
	from := c.key
	if r.lockNames && from == nil && in.isName() {
		from = in
	}
	if from == nil && r.values.keyed() {
		tuple := in
		if tuple.kind == kindNil { // the key of a read may appear only in its completion
			tuple = out
		}
		switch {
		case c.kind() == checker.CAS && tuple.triple():
			from, in = &tuple.items[0], &value{kind: kindList, items: tuple.items[1:]}
		case tuple.pair():
			from, in = &tuple.items[0], &tuple.items[1]
		default:
			return "", nil, nil, fmt.Errorf("missing key in value %.60s, but other operations have one: want [key value]", tuple)
		}
		if c.outcome == checker.Ok && out.kind != kindNil && !out.isBool() {
			if !out.pair() && (!out.triple() || c.kind() != checker.CAS) || out.items[0].String() != from.String() {
				return "", nil, nil, fmt.Errorf("invalid result %.60s: want [key value] with key %.60s, as in the invocation", out, from)
			}
			out = &out.items[1]
		}
	}
	return r.f.names.key(from), in, out, nil
}

// declinable are the operations for which the result false means :fail, unless false is also the
// argument.
var declinable = []checker.OpKind{checker.CAS, checker.Acquire, checker.Release, checker.Enqueue, checker.Push, checker.Transfer}

// cas parses [expected new]. A failed cas had no effect, but the value that it observed is checked
// if the file records it.
func (r *converter) cas(c *call, in *value, op *checker.Op) error {
	if !in.pair() {
		return fmt.Errorf("invalid value %.60s: want [expected new] or [key [expected new]]", in)
	}
	if !in.items[0].absent() {
		expect := r.f.names.text(&in.items[0])
		op.Expect = &expect
	}
	if op.Value = r.f.names.text(&in.items[1]); in.items[1].absent() {
		op.Kind, op.Value = checker.CAD, ""
	}
	op.Swapped, r.stored[in.items[1].kind] = op.Outcome == checker.Ok, true
	if c.saw != nil && op.Outcome == checker.Failed {
		op.Outcome = checker.Ok
		if op.ReadUnknown = c.saw.kind == kindWord && c.saw.text == unknownWord; !op.ReadUnknown && !c.saw.absent() {
			op.Found, op.Read = true, r.f.names.text(c.saw)
		}
	}
	return nil
}

// scan parses a scan in the form that WriteEDN writes.
func (r *converter) scan(c *call, op *checker.Op) error {
	limit, ok := c.in.at("limit").number()
	if c.in.kind != kindMap || !ok && c.in.at("limit").kind != kindNil || limit < 0 || limit > math.MaxInt32 {
		return fmt.Errorf("invalid value %.60s (:limit is %.60s): want a map with :start, :end and a non-negative :limit", c.in, c.in.at("limit"))
	}
	op.Start, op.End, op.Limit = r.f.names.key(c.in.at("start")), r.f.names.key(c.in.at("end")), int(limit)
	for _, p := range c.out.at("pairs").items {
		if !p.pair() {
			return fmt.Errorf("invalid pair %.60s in result: want [key value]", &p)
		}
		if c.outcome == checker.Ok {
			op.Pairs = append(op.Pairs, checker.KV{Key: r.f.names.text(&p.items[0]), Value: r.f.names.text(&p.items[1])})
		}
	}
	return nil
}

// single converts a transaction with a single micro-operation.
func (r *converter) single(c *call, op *checker.Op) error {
	step := &c.ops[0]
	if op.Kind, op.Key, op.Value = stepKinds[step.Kind], step.Key, step.Value; !slices.Contains(r.of.kinds, op.Kind) {
		return r.unsupported(c, op.Kind)
	}
	if lacksResult(*step) && c.outcome == checker.Ok {
		return errors.New("completion has no result: want the invoked micro-operation with its result")
	}
	if op.Found = c.outcome == checker.Ok && len(step.Saw) > 0; op.Found && r.f.txns.lists.line != 0 {
		op.Items = step.Saw
	} else if op.Found {
		op.Read = step.Saw[0]
	}
	return nil
}

func (r *converter) elements(v *value) (texts []string, err error) {
	if v.kind != kindList {
		err = fmt.Errorf("invalid result %.60s: want a list of elements", v)
	}
	for i := range v.items {
		texts = append(texts, r.f.names.text(&v.items[i]))
	}
	return texts, err
}

// parseInteger parses an integer. A nil value means 1, the default increment.
func parseInteger(v *value) (string, error) {
	if n, ok := v.number(); ok || v.kind == kindNil {
		return fmt.Sprint(map[bool]int64{true: n, false: 1}[ok]), nil
	}
	return "", fmt.Errorf("invalid value %.60s: want an integer", v)
}

// transfer parses {:from account, :to account, :amount n}.
func (r *converter) transfer(v *value) ([]checker.KV, error) {
	if changes := v.at("changes"); changes.kind != kindNil {
		return r.balances(changes)
	}
	n, ok := v.at("amount").number()
	if !ok || v.at("from").kind == kindNil || v.at("to").kind == kindNil {
		return nil, fmt.Errorf("invalid value %.60s: want {:from account, :to account, :amount n} with an integer amount", v)
	}
	return []checker.KV{{Key: r.f.names.text(v.at("from")), Value: fmt.Sprint(-n)}, {Key: r.f.names.text(v.at("to")), Value: fmt.Sprint(n)}}, nil
}

// balances parses {account n, account n}.
func (r *converter) balances(v *value) ([]checker.KV, error) {
	if v.kind != kindMap || len(v.items) == 0 {
		return nil, fmt.Errorf("invalid result %.60s: want the balances of all accounts, {account n, account n}", v)
	}
	var all []checker.KV
	for i := 0; i+1 < len(v.items); i += 2 {
		all = append(all, checker.KV{Key: r.f.names.text(&v.items[i]), Value: r.f.names.text(&v.items[i+1])})
	}
	return all, nil
}
