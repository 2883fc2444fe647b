package txn

import (
	"strconv"

	"ordeal/checker"
)

// FromOperations groups list operations into transactions by their Client and Txn. An operation
// whose Txn is 0 forms its own transaction.
//
// The history is always one of lists, so every operation other than an append counts as a read. A
// transaction lasts from its earliest invocation to its latest return. Its outcome is unknown
// unless all its operations have the same one, and its error is that of the first.
func FromOperations(h checker.Operations) *History {
	all := &History{Lists: true}
	type txnID struct {
		client int
		number int
	}
	// indexes maps each transaction to its position in all.Txns.
	indexes := map[txnID]int{}
	for i := range h.Len() {
		o := h.At(i, nil)
		id := txnID{client: o.Client, number: o.Txn}
		index, known := indexes[id]
		if !known || o.Txn == 0 {
			index = len(all.Txns)
			indexes[id] = index
			all.Txns = append(all.Txns, Txn{
				Client:  "c" + strconv.Itoa(o.Client),
				Invoke:  o.Invoke,
				Return:  o.Return,
				Outcome: o.Outcome,
				Index:   int(none),
				Err:     o.Err,
			})
		}
		t := &all.Txns[index]
		t.Invoke = min(t.Invoke, o.Invoke)
		t.Return = max(t.Return, o.Return)
		if o.Outcome != t.Outcome {
			t.Outcome = checker.Unknown
		}
		op := Op{Kind: Read, Key: o.Key, Known: o.Outcome == checker.Ok, Saw: o.Items}
		if o.Kind == checker.Append {
			op = Op{Kind: Append, Key: o.Key, Value: o.Value}
		}
		t.Ops = append(t.Ops, op)
	}
	return all
}
