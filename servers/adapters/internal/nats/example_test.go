package nats_test

import (
	"fmt"

	"ordeal/servers"
	"ordeal/servers/adapters/internal/nats"
)

// Pass the adapter to command.Main to build a test program. Its read modes are the values of -read-mode.
func ExampleNew() {
	for _, mode := range servers.TraitsOf(nats.New()).Reads {
		fmt.Println(mode.Name)
	}
	// Output:
	// leader
	// direct
}
