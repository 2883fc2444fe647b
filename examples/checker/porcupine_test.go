package checker

import (
	"fmt"

	"github.com/anishathalye/porcupine"

	"ordeal/checker"
	"ordeal/checker/lincheck"
)

// counter is an ordinary porcupine model: an operation adds its input, and returns the new value.
var counter = porcupine.Model{
	Init: func() any { return 0 },
	Step: func(state, input, output any) (bool, any) {
		next := state.(int) + input.(int)
		return output == next, next
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("add(%d) -> %d", input, output) },
}

// lincheck.Check takes the arguments of porcupine.CheckOperations. The result prints as its
// counterexample, and r.WriteReport("report.html") writes an HTML report.
func Example_porcupine() {
	history := []porcupine.Operation{
		{ClientId: 0, Input: 1, Output: 1, Call: 10, Return: 20},
		{ClientId: 1, Input: 0, Output: 1, Call: 15, Return: 25},
		{ClientId: 1, Input: 2, Output: 2, Call: 30, Return: 40},
		{ClientId: 0, Input: 1, Output: 3, Call: 50, Return: 60},
	}
	r := lincheck.Check(counter, history, checker.Options{})
	fmt.Println(r)
	// Output:
	// FAIL
	// c1's add(2) → 2 at [30 ns, 40 ns]: no linearization of these 2 operations allows this response
	//   c0 add(1) → 1 at [10 ns, 20 ns]
	//   c1 add(2) → 2 at [30 ns, 40 ns]
}
