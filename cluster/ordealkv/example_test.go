package ordealkv_test

import (
	"fmt"

	"ordeal/cluster/ordealkv"
	"ordeal/servers"
)

// This example lists the PD members that the adapter starts in addition to five stores.
func Example() {
	adapter := ordealkv.New()
	for _, helper := range adapter.(servers.Helpers).Helpers(5) {
		fmt.Println(helper.Name)
	}
	// Output:
	// pd1
	// pd2
	// pd3
}
