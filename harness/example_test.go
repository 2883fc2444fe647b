package harness_test

import (
	"fmt"
	"time"

	"ordeal/harness"
)

// Three servers, of which any answers reads: a client may get an old value after it has got a new one.
func ExampleRun() {
	result, err := harness.Run(harness.Config{System: toy{anyReads: true}, Nemesis: "partition", Duration: 2 * time.Second})
	if err != nil {
		fmt.Println("the call was wrong:", err)
		return
	}
	fmt.Println(result.Verdict, result.Kind)
	// Output: FAIL linearizability
}
