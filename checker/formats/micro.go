package formats

import (
	"fmt"
	"slices"

	"ordeal/checker/txn"
)

// txnCall is the function of events that Elle's tests have: a list of small operations, such as [:append key element]
// and [:r key list], or [:w key value] and [:r key value]. Other tests have such lists under other names.
const txnCall = "txn"

// smallOps are the names of small operations.
var smallOps = map[string]txn.OpKind{"r": txn.Read, "read": txn.Read, "w": txn.Write, "write": txn.Write, "append": txn.Append}

// small says whether a value is a small operation: a list of a name, a key and what there is to read or write.
func (v *value) small() bool {
	if v.kind != kindList || len(v.items) < 2 || len(v.items) > 3 {
		return false
	}
	name, ok := v.items[0].name()
	_, known := smallOps[name]
	return ok && known
}

// smalls says whether a value is a list of small operations only, and of one at least.
func (v *value) smalls() bool {
	if v.kind != kindList || len(v.items) == 0 {
		return false
	}
	for i := range v.items {
		if !v.items[i].small() {
			return false
		}
	}
	return true
}

// transaction reads the small operations of an event that has several, or none. One alone is as good as an operation
// without a transaction, and stays in the value.
func (r *reader) transaction(e *event) error {
	v := e.value
	isList := v.smalls()
	switch {
	case isList && len(v.items) == 1:
		r.txns.see(&v.items[0], e)
		return nil
	case !isList && (e.f != txnCall || v.steps()):
		return nil
	case !isList && (v.kind != kindList || len(v.items) > 0):
		if e.typ == unsure || e.typ == failed {
			return nil // it may say why
		}
		return fmt.Errorf("a :txn has the value %.80s: want a list such as [[:append :x 1] [:r :y nil]] or [[:w :x 1] [:r :y nil]]", v)
	}
	e.ops = make([]txn.Op, len(v.items))
	for i := range v.items {
		if err := r.smallOp(&v.items[i], e, &e.ops[i], &r.txns); err != nil {
			return err
		}
	}
	e.value = nothing
	return nil
}

// smallOp reads one of several operations of a transaction.
func (f *File) smallOp(v *value, e *event, op *txn.Op, seen *txnsSeen) error {
	seen.see(v, e)
	name, _ := v.items[0].name()
	op.Kind, op.Key = smallOps[name], f.names.text(&v.items[1])
	arg := nothing
	if len(v.items) == 3 {
		arg = &v.items[2]
	}
	switch op.Kind {
	case txn.Append:
		op.Value = f.names.text(arg)
		return nil
	case txn.Write:
		if arg.kind == kindNil {
			return fmt.Errorf("a transaction writes nil to %s: want a value, since nothing tells nil from a register that was never written", op.Key)
		}
		op.Value = f.names.text(arg)
		return nil
	}
	if e.typ == invoked || e.typ != wasOk && arg.kind == kindNil {
		return nil
	}
	op.Known = true
	switch arg.kind {
	case kindNil:
	case kindList:
		op.Saw = f.prefixes.list(op.Key, arg, &f.names)
	default:
		op.Saw = []string{f.names.text(arg)}
	}
	return nil
}

// txnsSeen are the first events in which transactions append to something, write it, and read lists or values.
type txnsSeen struct{ appends, writes, lists, values mark }

// see looks at a small operation of an event.
func (s *txnsSeen) see(v *value, e *event) {
	name, _ := v.items[0].name()
	kind, saw := smallOps[name], v.read().kind
	first(&s.appends, kind == txn.Append, e.mark)
	first(&s.writes, kind == txn.Write, e.mark)
	answered := kind == txn.Read && e.typ != invoked
	first(&s.lists, answered && saw == kindList, e.mark)
	first(&s.values, answered && saw != kindList && saw != kindNil, e.mark)
}

// prefixes has the longest list that was read of each key. Most other reads share its memory.
type prefixes map[string][]string

// list returns the elements of a list that was read of a key.
func (p prefixes) list(key string, v *value, n *names) []string {
	longest, same := p[key], 0
	for same < min(len(longest), len(v.items)) && (v.items[same].kind == kindAtom && v.items[same].text == longest[same] || n.text(&v.items[same]) == longest[same]) {
		same++
	}
	if len(v.items) == 0 {
		return nil
	}
	list := longest
	if same < len(longest) {
		list = slices.Clip(longest[:same])
	}
	for i := same; i < len(v.items); i++ {
		list = append(list, n.text(&v.items[i]))
	}
	if same == len(longest) {
		p[key] = list
	}
	return slices.Clip(list)
}
