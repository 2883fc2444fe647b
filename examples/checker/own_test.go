package checker

import (
	"fmt"

	"ordeal/checker"
	"ordeal/checker/objects"
)

// shelf is a custom model, which consists of an initial state and a step function. It describes a
// library with two copies of a book. A custom model defines its own operation kinds, and can use
// Op.Value for an argument and Op.Read and Op.Found for a result.
var shelf = objects.Model[int]{
	Start: 2,
	Step: func(copies int, o *checker.Op) (int, bool) {
		if o.Kind == "borrow" {
			return copies - 1, copies > 0
		}
		return copies + 1, copies < 2 // only a borrowed copy can be returned
	},
}

func Example_customModel() {
	h := &checker.History{Ops: []checker.Op{
		{ID: 1, Client: 1, Kind: "borrow", Key: "Ulysses", Invoke: 10, Return: 20, Outcome: checker.Ok},
		{ID: 2, Client: 2, Kind: "borrow", Key: "Ulysses", Invoke: 15, Return: 25, Outcome: checker.Ok},
		{ID: 3, Client: 3, Kind: "borrow", Key: "Ulysses", Invoke: 30, Return: 40, Outcome: checker.Ok},
		{ID: 4, Client: 1, Kind: "return", Key: "Ulysses", Invoke: 50, Return: 60, Outcome: checker.Ok},
	}}
	r := shelf.Check(h, checker.Options{})
	fmt.Println(r.Verdict, r.Reasons[0])
	// Output: FAIL c3's borrow Ulysses → ok at [30 ns, 40 ns]: the 3 operations up to this response are not linearizable
}
