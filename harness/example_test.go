package harness_test

import (
	"fmt"
	"time"

	"ordeal/harness"
)

// Any of the three servers serves reads, so a client can read a stale value after a newer one.
func ExampleRun() {
	result, err := harness.Run(harness.Config{
		System:   toy{AnyReads: true},
		Nemesis:  "partition",
		Duration: 2 * time.Second,
	})
	if err != nil {
		fmt.Println("invalid configuration:", err)
		return
	}
	fmt.Println(result.Verdict, result.Kind)
	// Output: FAIL linearizability
}
