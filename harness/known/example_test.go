package known_test

import (
	"fmt"

	"ordeal/harness/known"
	"ordeal/world"
)

func Example() {
	rule, err := known.ParseRule("{name: bug 7, check: stale read, fault: ^partition}")
	if err != nil {
		panic(err)
	}
	for _, fault := range []string{"partition ring", "kill store(1)"} {
		c := known.Circumstances{Name: "stale read", Faults: []world.FaultRecord{{Fault: fault}}}
		fmt.Println(fault+":", rule.Matches(c))
	}
	// Output:
	// partition ring: true
	// kill store(1): false
}
