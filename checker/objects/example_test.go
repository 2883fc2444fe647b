package objects_test

import (
	"fmt"
	"log"

	"ordeal/checker"
	"ordeal/checker/objects"
)

// Two clients acquire a lock, and neither releases it.
func Example() {
	h := &checker.History{Ops: []checker.Op{
		{ID: 1, Client: 1, Kind: checker.Acquire, Invoke: 10, Return: 20, Outcome: checker.Ok},
		{ID: 2, Client: 2, Kind: checker.Acquire, Invoke: 30, Return: 40, Outcome: checker.Ok},
	}}
	r, err := objects.ByName("mutex").Check(h, "", checker.Options{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(r.Verdict, r.Violations[0].Anomaly)
	// Output: FAIL lock held by two clients
}
