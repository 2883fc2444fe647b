package process_test

import (
	"fmt"

	"ordeal/harness/process"
)

// A complete test program consists of an Adapter and this call.
func ExampleMain() {
	process.Main(adapter{})
}

// An adapter's Command method uses Program to find the server's executable.
func ExampleSettings_Program() {
	_, err := process.Settings{}.Program("example-server", "install it")
	fmt.Println(err)
	fmt.Println(process.Settings{Bin: "/opt/server"}.Program("example-server", "install it"))
	// Output:
	// example-server not found in PATH: install it, or set -bin
	// /opt/server <nil>
}
