package formats

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/txn"
)

// txnCall is the function of events that Elle's tests have: a list of small operations, such as [:append key element]
// and [:r key list], or [:w key value] and [:r key value]. Other tests have such lists under other names.
const txnCall = "txn"

// smallOps are the names of small operations.
var smallOps = map[string]txn.OpKind{"r": txn.Read, "read": txn.Read, "w": txn.Write, "write": txn.Write, "append": txn.Append}

// stepKinds maps the steps of transactions to operations on single objects.
var stepKinds = map[txn.OpKind]checker.OpKind{txn.Read: checker.Get, txn.Write: checker.Put, txn.Append: checker.Append}

// smalls reports whether a value is a non-empty list of steps: lists of a name, a key and maybe a value.
func (v *value) smalls() bool {
	return v.kind == kindList && len(v.items) > 0 && !slices.ContainsFunc(v.items, func(step value) bool {
		_, known := smallOps[strings.TrimPrefix(step.item(0).text, ":")]
		return !known || !step.pair() && !step.triple()
	})
}

// transaction moves the steps of a transaction from the value of an event to its ops.
func (r *reader) transaction(e *event) error {
	v := e.value
	switch {
	case v.smalls(), e.f == txnCall && v.kind == kindList && v.empty():
	case e.f != txnCall || v.steps() || e.typ == unsure || e.typ == failed: // the value may be an error
		return nil
	default:
		return fmt.Errorf("a :txn has the value %.80s: want a list such as [[:append :x 1] [:r :y nil]] or [[:w :x 1] [:r :y nil]]", v)
	}
	e.ops, e.value = make([]txn.Op, len(v.items)), nothing
	for i := range v.items {
		op, arg := &e.ops[i], v.items[i].item(2)
		op.Kind, op.Key = smallOps[strings.TrimPrefix(v.items[i].item(0).text, ":")], r.names.text(v.items[i].item(1))
		op.Known = op.Kind == txn.Read && (e.typ == wasOk || e.typ != invoked && arg.kind != kindNil)
		first(&r.txns.appends, op.Kind == txn.Append, e.mark)
		first(&r.txns.writes, op.Kind == txn.Write, e.mark)
		switch {
		case op.Kind == txn.Write && arg.kind == kindNil:
			return fmt.Errorf("a transaction writes nil to %s: want a value, since nothing tells nil from a register that was never written", op.Key)
		case op.Kind != txn.Read:
			op.Value = r.names.text(arg)
		case op.Known && arg.kind == kindList:
			first(&r.txns.lists, true, e.mark)
			op.Saw = r.prefixes.list(op.Key, arg, &r.names)
		case op.Known && arg.kind != kindNil:
			first(&r.txns.values, true, e.mark)
			op.Saw = []string{r.names.text(arg)}
		}
	}
	return nil
}

// txnsSeen has the first events in which transactions append, write, read a list and read a single value.
type txnsSeen struct{ appends, writes, lists, values mark }

// onLists reports whether the keys of transactions are lists rather than registers.
func (s *txnsSeen) onLists() bool {
	return s.appends.line != 0 || s.writes.line == 0 && s.lists.line != 0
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
