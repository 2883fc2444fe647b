package txn_test

import (
	"fmt"

	"ordeal/checker"
	"ordeal/checker/txn"
)

// Two concurrent transactions each read the list that the other appends to, and find it empty.
// Snapshot isolation allows this write skew, but serializability does not.
func ExampleCheck() {
	readThenAppend := func(client, read, write string) txn.Txn {
		return txn.Txn{
			Client:  client,
			Invoke:  10,
			Return:  20,
			Outcome: checker.Ok,
			Ops: []txn.Op{
				{Kind: txn.Read, Key: read, Known: true},
				{Kind: txn.Append, Key: write, Value: "1"},
			},
		}
	}
	h := &txn.History{Lists: true, Txns: []txn.Txn{readThenAppend("c1", "x", "y"), readThenAppend("c2", "y", "x")}}
	r := txn.Check(h, txn.Options{Level: txn.Serializable})
	fmt.Println(r.Verdict, r.Violations[0].Check)
	fmt.Println(r.Strongest())
	// Output:
	// FAIL write skew (G2-item)
	// the strongest level satisfied is strong-snapshot-isolation
}

// The levels form a hierarchy, in which some are incomparable.
func ExampleLevel_Implies() {
	fmt.Println(txn.StrictSerializable.Implies(txn.SnapshotIsolation))
	fmt.Println(txn.StrongSnapshotIsolation.Implies(txn.Serializable))
	// Output:
	// true
	// false
}
