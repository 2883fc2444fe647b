package nemesis_test

import (
	"fmt"

	"ordeal/nemesis"
)

// A schedule is text that can be stored, edited and replayed.
func ExampleParseSchedule() {
	schedule, err := nemesis.ParseSchedule(`
+1.0s for 0.8s partition isolate(leader(0))  # cut the leader off
+2.5s for 1s   kill majority(0)
`)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Print(schedule)
	// Output:
	// +1.000s for 0.800s partition isolate(leader(0))
	// +2.500s for 1.000s kill majority(0)
}
