package checker_test

import (
	"fmt"
	"time"

	"ordeal/checker"
	"ordeal/world"
)

// Each client has its own recorder. An operation is recorded when it is invoked, and completed
// through the returned pointer when its response arrives.
func ExampleCheck() {
	at := func(ms int) world.Time { return world.Time(time.Duration(ms) * time.Millisecond) }
	alice := checker.NewRecorder(0)
	bob := checker.NewRecorder(1)

	put := alice.Begin(checker.Op{Kind: checker.Put, Key: "x", Value: "new"}, at(0))
	alice.End(put, checker.Ok, at(10))

	get := bob.Begin(checker.Op{Kind: checker.Get, Key: "x"}, at(20))
	get.Found = false // the server reported that x does not exist
	bob.End(get, checker.Ok, at(30))

	result := checker.Check(checker.Merge(alice, bob), checker.Options{})
	fmt.Println(result.Verdict)
	fmt.Println(result.Violations[0].Message)
	// Output:
	// FAIL
	// c1's get found x absent at [0.020 s, 0.030 s], although c0's put x = "new" was acknowledged at [0.000 s, 0.010 s]
}
