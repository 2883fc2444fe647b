package formats

import (
	"errors"
	"fmt"
	"slices"

	"ordeal/checker"
)

// convert makes operations of a model out of those of a file.
type convert struct {
	f      *File
	of     *Model
	values Values
	// locks says that a value by itself is the name of a lock.
	locks bool
	// fenced is set if the numbers that acquire returns are fences.
	fenced bool
	// offsets is set if the sends to a stream return offsets, and unnumbered if a poll returned a
	// record without one.
	offsets, unnumbered bool
}

// at says where an operation stands.
func (f *File) at(c *call, err error) error {
	file := ""
	if len(f.files) > 1 {
		file = " of " + f.files[c.began.file]
	}
	return fmt.Errorf("the :%s of line %d%s: %w", c.f, c.line(), file, err)
}

var errSeveral = errors.New("it is a transaction of several operations, which no model of single objects has a place for")

// history makes a history of operations of a model. The error names the operation that has no place in one.
func (f *File) history(m *Model) (checker.Operations, error) {
	if f.ops != nil {
		return f.ops, nil
	}
	if h := f.converted[m]; h != nil {
		return h, nil
	}
	r := convert{f: f, of: m, values: Plain}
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

// operations makes one operation of each call.
func (r *convert) operations() (h checker.Operations, err error) {
	f := r.f
	if r.of.Name != "bank" {
		if r.values, err = f.shape(); err != nil {
			return nil, err
		}
	}
	if slices.Contains(r.of.kinds, checker.Acquire) {
		if r.locks, err = f.lockNames(r.values); err != nil {
			return nil, err
		}
		r.fenced = r.fences()
	}
	var packer checker.Packer
	var op checker.Op
	for i := range f.calls {
		c := &f.calls[i]
		op = checker.Op{ID: i + 1, Client: c.client, Invoke: c.invoke, Return: c.finish, Outcome: c.outcome}
		if c.outcome != checker.Ok && c.note != nil && c.note.kind != kindNil {
			op.Err = c.note.String()
		}
		if err := r.op(c, &op); err != nil {
			return nil, f.at(c, err)
		}
		if c.revision != nil && !c.revision.Current() {
			op.Outcome = checker.Unknown // it does not report the current value of a register
		}
		packer.Add(&op)
	}
	return packer.Packed(), nil
}

// op reads what was done and what came of it.
func (r *convert) op(from *call, op *checker.Op) error {
	as := *from
	c := &as
	if c.ops != nil {
		return errSeveral
	}
	if c.in.smalls() || c.f == txnCall {
		if err := single(c); err != nil {
			return err
		}
	}
	if op.Kind = c.kind(); op.Kind == checker.Add && r.of.Name == "counter" {
		op.Kind = checker.Increment
	}
	if !slices.Contains(r.of.kinds, op.Kind) {
		return r.notOf(c)
	}
	if op.Kind == checker.Scan {
		return r.scan(c, op)
	}
	key, in, out, err := r.key(c)
	if err != nil {
		return err
	}
	if op.Key = key; r.values.versioned() {
		in, out = in.unversioned(), out.unversioned()
	}
	if c.declined(out) {
		c.outcome, op.Outcome, out = checker.Failed, checker.Failed, nothing
	}
	r.leftovers(from, op.Kind, in, out)
	text, answered := r.f.names.text, op.Outcome == checker.Ok && out.kind != kindNil
	switch op.Kind {
	case checker.Get:
		if op.Outcome == checker.Ok {
			err = r.read(out, op)
		}
	case checker.Put:
		if op.Value = text(in); in.absent() {
			op.Kind, op.Value = checker.Delete, ""
		}
	case checker.CAS:
		err = r.cas(c, in, op)
	case checker.Increment:
		op.Value, err = whole(in)
	case checker.Transfer:
		op.Pairs, err = r.transfer(in)
	case checker.Drain:
		if answered {
			op.Items, err = r.elements(out)
		}
	case checker.Dequeue, checker.Pop, checker.Generate:
		if answered && !out.saysEmpty() {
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
		err = fmt.Errorf("its value is %.60s: want a string", in)
	}
	return err
}

// read reads what a read found.
func (r *convert) read(out *value, op *checker.Op) (err error) {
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
		op.Read, err = whole(out)
	default:
		op.Read = r.f.names.text(out)
		err = r.readable(out)
	}
	return err
}

// key takes the key off an operation's value.
func (r *convert) key(c *call) (key string, in, out *value, err error) {
	in, out = c.in, c.out
	from := c.key
	if r.locks && from == nil && in.named() {
		return r.f.names.text(in), in, out, nil
	}
	if from == nil && r.values.keyed() {
		tuple := in
		if tuple.kind == kindNil { // only its end may say which key it read
			tuple = out
		}
		switch {
		case c.kind() == checker.CAS && tuple.triple():
			from, in = &tuple.items[0], &value{kind: kindList, items: tuple.items[1:]}
		case tuple.pair():
			from, in = &tuple.items[0], &tuple.items[1]
		default:
			return "", nil, nil, fmt.Errorf("it has no key, while others have one: its value is %.60s; want [key value]", tuple)
		}
		if c.outcome == checker.Ok && out.kind != kindNil && !out.truth() {
			if out.kind != kindList || len(out.items) < 2 || out.items[0].String() != from.String() {
				return "", nil, nil, fmt.Errorf("it ends with the value %.60s: want one of key %.60s, as it began", out, from)
			}
			out = &out.items[1]
		}
	}
	if from != nil {
		key = r.f.names.text(from)
	}
	return key, in, out, nil
}

// declined says whether an operation ended well with the answer false, which tools give where others write :fail: a
// lock that was not free, a compare-and-set that did not swap. False is no answer where it is what was asked for, or
// what a queue may have held.
func (c *call) declined(out *value) bool {
	if c.outcome != checker.Ok || !out.truth() || out.text == "true" || c.in.String() == out.String() {
		return false
	}
	switch c.kind() {
	case checker.CAS, checker.Acquire, checker.Release, checker.Enqueue, checker.Push, checker.Transfer:
		return true
	}
	return false
}

// readable refuses what can't have been in a register, since all that was written is of another kind.
func (r *convert) readable(out *value) error {
	if out.kind != kindList && out.kind != kindMap {
		return nil
	}
	for i := range r.f.calls {
		c := &r.f.calls[i]
		in := c.in
		if r.values.keyed() && c.key == nil {
			in = in.second()
		}
		isCAS := c.kind() == checker.CAS
		if c.kind() != checker.Get && (in.kind == out.kind && !isCAS || in.kind == kindList && len(in.items) > 1 && in.items[1].kind == out.kind) {
			return nil
		}
	}
	if out.kind == kindMap {
		return fmt.Errorf("it returned %.60s, and nobody writes a map: these are balances of accounts or several objects read at once, and not one register", out)
	}
	return fmt.Errorf("it returned %.60s, and nobody writes a list: a register holds one value; lists and sets have :append or :add", out)
}

// cas reads [expected new]. One that failed had no effect; where the file says what it saw, that is evidence.
func (r *convert) cas(c *call, in *value, op *checker.Op) error {
	if !in.pair() {
		return fmt.Errorf("its value is %.60s: want [expected new], or [key [expected new]]", in)
	}
	if !in.items[0].absent() {
		expect := r.f.names.text(&in.items[0])
		op.Expect = &expect
	}
	if op.Value = r.f.names.text(&in.items[1]); in.items[1].absent() {
		op.Kind, op.Value = checker.CAD, ""
	}
	op.Swapped = c.outcome == checker.Ok
	if c.saw != nil && c.outcome == checker.Failed {
		op.Outcome = checker.Ok
		if op.ReadUnknown = c.saw.kind == kindWord && c.saw.text == untoldWord; !op.ReadUnknown && !c.saw.absent() {
			op.Found, op.Read = true, r.f.names.text(c.saw)
		}
	}
	return nil
}

// scan reads a scan as WriteEDN writes it.
func (r *convert) scan(c *call, op *checker.Op) error {
	from := c.in
	if from.kind != kindMap {
		return fmt.Errorf("its value is %.60s: want a map with :start and :end", from)
	}
	for _, bound := range []struct {
		name string
		to   *string
	}{{"start", &op.Start}, {"end", &op.End}} {
		if v, ok := from.get(bound.name); ok {
			*bound.to = r.f.names.text(&v)
		}
	}
	if limit, ok := from.get("limit"); ok {
		n, ok := limit.number()
		if !ok || n < 0 || n > 1<<31 {
			return fmt.Errorf("its :limit is %.60s: want a number of pairs", &limit)
		}
		op.Limit = int(n)
	}
	if c.outcome != checker.Ok {
		return nil
	}
	pairs, _ := c.out.get("pairs")
	for _, p := range pairs.items {
		if !p.pair() {
			return fmt.Errorf("it returned the pair %.60s: want [key value]", &p)
		}
		op.Pairs = append(op.Pairs, checker.KV{Key: r.f.names.text(&p.items[0]), Value: r.f.names.text(&p.items[1])})
	}
	return nil
}

// single makes a transaction of one operation that operation.
func single(c *call) error {
	if !c.in.smalls() || len(c.in.items) != 1 {
		return fmt.Errorf("its value is %.60s: want a transaction such as [[:append 1 2]]", c.in)
	}
	in := &c.in.items[0]
	if c.outcome == checker.Ok {
		if !c.out.smalls() || len(c.out.items) != 1 || c.out.items[0].items[0].String() != in.items[0].String() || c.out.items[0].items[1].String() != in.items[1].String() {
			return fmt.Errorf("it ends with the value %.60s: want the operation with which it began", c.out)
		}
		c.out = c.out.items[0].read()
	}
	c.f, c.key, c.in = verbOf(&in.items[0]), &in.items[1], in.read()
	return nil
}

// read is what a small operation says that it read.
func (v *value) read() *value {
	if !v.triple() {
		return nothing
	}
	return &v.items[2]
}

func (r *convert) elements(v *value) ([]string, error) {
	if v.kind != kindList {
		return nil, fmt.Errorf("it returned %.60s: want a list of elements", v)
	}
	var all []string
	for i := range v.items {
		all = append(all, r.f.names.text(&v.items[i]))
	}
	return all, nil
}

// whole reads a whole number. An increment without one is by 1.
func whole(v *value) (string, error) {
	n, ok := v.number()
	if v.kind == kindNil {
		n, ok = 1, true
	}
	if !ok {
		return "", fmt.Errorf("its value is %.60s: want a whole number", v)
	}
	return fmt.Sprint(n), nil
}

// transfer reads {:from account, :to account, :amount n}.
func (r *convert) transfer(v *value) ([]checker.KV, error) {
	if changes, several := v.get("changes"); several {
		return r.balances(&changes)
	}
	from, some := v.get("from")
	to, someone := v.get("to")
	amount, much := v.get("amount")
	n, whole := amount.number()
	if !some || !someone || !much || !whole {
		return nil, fmt.Errorf("its value is %.60s: want {:from account, :to account, :amount n}, with a whole number", v)
	}
	return []checker.KV{{Key: r.f.names.text(&from), Value: fmt.Sprint(-n)}, {Key: r.f.names.text(&to), Value: fmt.Sprint(n)}}, nil
}

// balances reads {account n, account n}.
func (r *convert) balances(v *value) ([]checker.KV, error) {
	if v.kind != kindMap || len(v.items) == 0 {
		return nil, fmt.Errorf("it returned %.60s: want the balances of all accounts, {account n, account n}", v)
	}
	var all []checker.KV
	for i := 0; i+1 < len(v.items); i += 2 {
		all = append(all, checker.KV{Key: r.f.names.text(&v.items[i]), Value: r.f.names.text(&v.items[i+1])})
	}
	return all, nil
}
