package zookeeper_test

import (
	"fmt"

	"ordeal/harness/adapters/zookeeper"
	"ordeal/harness/process"
)

// Pass the adapter to command.Main to build a test program. Its read modes are the values of -read-mode.
func ExampleNew() {
	for _, mode := range process.TraitsOf(zookeeper.New()).Reads {
		fmt.Println(mode.Name)
	}
	// Output:
	// local
	// sync
}
