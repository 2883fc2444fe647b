package etcd_test

import (
	"fmt"

	"ordeal/servers"
	"ordeal/servers/adapters/internal/etcd"
)

// Pass the adapter to command.Main to build a test program. Its read modes are the values of -read-mode.
func ExampleNew() {
	for _, mode := range servers.TraitsOf(etcd.New()).Reads {
		fmt.Println(mode.Name)
	}
	// Output:
	// linearizable
	// serializable
}
