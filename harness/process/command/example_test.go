package command_test

import "ordeal/harness/process/command"

// A complete test program consists of a process.Adapter and this call.
func ExampleMain() {
	command.Main(adapter{})
}
