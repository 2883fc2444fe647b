package formats

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/txn"
)

// txnCall is the :f of Elle's events, whose value is a list of micro-operations such as [:append
// key element] and [:r key list], or [:w key value] and [:r key value]. Other tests use such lists
// under other names.
const txnCall = "txn"

// microOps maps the names of micro-operations to their kinds.
var microOps = map[string]txn.OpKind{
	"r":      txn.Read,
	"read":   txn.Read,
	"w":      txn.Write,
	"write":  txn.Write,
	"append": txn.Append,
}

// microOpKinds maps micro-operations to operations on single objects.
var microOpKinds = map[txn.OpKind]checker.OpKind{
	txn.Read:   checker.Get,
	txn.Write:  checker.Put,
	txn.Append: checker.Append,
}

// isMicroOps reports whether v is a non-empty list of micro-operations, each a list of a name, a
// key and an optional value.
func (v *value) isMicroOps() bool {
	invalid := func(step value) bool {
		_, known := microOps[strings.TrimPrefix(step.item(0).text, ":")]
		return !known || (!step.isPair() && !step.isTriple())
	}
	return v.kind == kindList && len(v.items) > 0 && !slices.ContainsFunc(v.items, invalid)
}

// parseMicroOps parses the micro-operations in the value of an event into e.ops. It then sets
// e.value to a nil value, and records the forms that it saw in r.txns. An event that is not a
// transaction is left unchanged.
func (r *reader) parseMicroOps(e *event) error {
	v := e.value
	switch {
	case v.isMicroOps(), e.f == txnCall && v.kind == kindList && v.isEmpty():
	case e.f != txnCall || v.isStreamOps() || e.typ == typeInfo || e.typ == typeFail: // the value may be an error
		return nil
	default:
		return fmt.Errorf(
			"invalid :txn value %.80s: want a list such as [[:append :x 1] [:r :y nil]] or [[:w :x 1] [:r :y nil]]", v)
	}

	e.ops = make([]txn.Op, len(v.items))
	e.value = nilValue
	recordFirst(&r.txns.multiOp, len(v.items) != 1, e.eventPos)
	for i := range v.items {
		op := &e.ops[i]
		arg := v.items[i].item(2)
		op.Kind = microOps[strings.TrimPrefix(v.items[i].item(0).text, ":")]
		op.Key = r.names.text(v.items[i].item(1))
		// In a completion other than :ok, nil means that the result is missing, not an absent key.
		op.Known = op.Kind == txn.Read && (e.typ == typeOK || (e.typ != typeInvoke && arg.kind != kindNil))
		recordFirst(&r.txns.appends, op.Kind == txn.Append, e.eventPos)
		recordFirst(&r.txns.writes, op.Kind == txn.Write, e.eventPos)
		switch {
		case op.Kind == txn.Write && arg.kind == kindNil:
			return fmt.Errorf("a transaction writes nil to %s: want a value, "+
				"since nil is indistinguishable from an unwritten register", op.Key)
		case op.Kind != txn.Read:
			op.Value = r.names.text(arg)
		case op.Known && arg.kind == kindList:
			recordFirst(&r.txns.lists, true, e.eventPos)
			op.Saw = r.prefixes.list(op.Key, arg, &r.names)
		case op.Known && arg.kind != kindNil:
			recordFirst(&r.txns.values, true, e.eventPos)
			op.Saw = []string{r.names.text(arg)}
		}
	}
	return nil
}

// lacksResult reports whether o is a read whose result was not recorded.
func lacksResult(o txn.Op) bool { return o.Kind == txn.Read && !o.Known }

// prefixes holds the longest list read from each key. Most other reads of the key are prefixes of
// that list and share its memory.
type prefixes map[string][]string

// list returns the elements of a list read from key. The result may share memory with other reads,
// so the caller must not modify its elements. Without sharing, the memory for a key would be
// quadratic in the length of its list.
func (p prefixes) list(key string, v *value, n *interner) []string {
	longest := p[key]
	same := 0
	for same < min(len(longest), len(v.items)) {
		// Comparing the text of an atom first saves a lookup in the interner.
		item := &v.items[same]
		sameAtom := item.kind == kindAtom && item.text == longest[same]
		if !sameAtom && n.text(item) != longest[same] {
			break
		}
		same++
	}

	// A list that diverges from the longest one is clipped, so that appending copies it.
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
