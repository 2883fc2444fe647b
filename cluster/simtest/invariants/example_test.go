package invariants_test

import (
	"fmt"

	"ordeal/cluster/simtest/invariants"
	"ordeal/internal/kv/event"
)

// This example publishes two elections in the same term, which violates election safety.
func Example() {
	stores := &event.Bus{}
	observer := invariants.New(nil, stores)

	event.Publish(&stores.Elected, event.Elected{Store: 1, Region: 7, Term: 5})
	event.Publish(&stores.Elected, event.Elected{Store: 2, Region: 7, Term: 5})

	fmt.Println(observer.Result().Verdict, observer.Violations()[0].Check)
	// Output: FAIL two leaders in one term
}
