package anomaly_test

import (
	"fmt"

	"ordeal/checker"
	"ordeal/checker/anomaly"
)

// A read misses an acknowledged write, which no later operation observes either.
func Example() {
	h := &checker.History{Ops: []checker.Op{
		{ID: 1, Client: 1, Kind: checker.Put, Key: "x", Value: "1", Invoke: 10, Return: 20, Outcome: checker.Ok},
		{ID: 2, Client: 2, Kind: checker.Get, Key: "x", Invoke: 30, Return: 40, Outcome: checker.Ok},
	}}
	v := checker.Check(h, checker.Options{}).Violations[0]
	fmt.Println(v.Anomaly == anomaly.LostOrStale)
	// Output: true
}
