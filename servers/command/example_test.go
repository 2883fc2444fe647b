package command_test

import "ordeal/servers/command"

// A complete test program consists of a servers.Adapter and this call.
func ExampleMain() {
	command.Main(adapter{})
}
