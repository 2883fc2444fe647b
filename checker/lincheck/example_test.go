package lincheck_test

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/anishathalye/porcupine"

	"ordeal/checker"
	"ordeal/checker/lincheck"
)

// The model and the history use porcupine's types. The last read is stale, and the counterexample
// has three of the six operations.
func Example() {
	register := porcupine.Model{
		Init: func() any { return 0 },
		// The input is the value to write, or nil for a read.
		Step: func(state, input, output any) (bool, any) {
			if input == nil {
				return output == state, state
			}
			return true, input
		},
		DescribeOperation: func(input, output any) string {
			if input == nil {
				return fmt.Sprintf("get() -> %d", output)
			}
			return fmt.Sprintf("put(%d)", input)
		},
	}
	history := []porcupine.Operation{
		{ClientId: 0, Input: 1, Call: 10, Return: 20},
		{ClientId: 1, Output: 1, Call: 15, Return: 35},
		{ClientId: 0, Input: 2, Call: 30, Return: 40},
		{ClientId: 0, Input: 3, Call: 50, Return: 60},
		{ClientId: 1, Output: 3, Call: 55, Return: 65},
		{ClientId: 2, Output: 2, Call: 70, Return: 80},
	}

	r := lincheck.Check(register, history, checker.Options{})
	fmt.Println(r)
	fmt.Println("the counterexample ends with a read of", r.Counterexample[2].Output)

	path := filepath.Join(os.TempDir(), "lincheck-example.html")
	defer os.Remove(path)
	if err := r.WriteReport(path); err != nil {
		fmt.Println(err)
	}
	// Output:
	// FAIL
	// c2's get() → 2 at [70 ns, 80 ns]: no linearization of these 3 operations allows this response
	//   c0 put(2) → ok at [30 ns, 40 ns]
	//   c0 put(3) → ok at [50 ns, 60 ns]
	//   c2 get() → 2 at [70 ns, 80 ns]
	// the counterexample ends with a read of 2
}
