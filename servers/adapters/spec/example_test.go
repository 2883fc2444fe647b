package spec_test

import (
	"fmt"
	"log"
	"os"
	"path/filepath"

	"ordeal/servers"
	"ordeal/servers/adapters/internal/etcd"
	"ordeal/servers/adapters/spec"
	"ordeal/servers/command"
)

// A program of your own can combine a file with any client that is written in Go; see NewProtocol.
func ExampleLoad() {
	adapter, err := spec.Load("/src/mydb/ordeal.yaml", etcd.Protocol)
	if err != nil {
		log.Fatal(err)
	}
	command.Main(adapter)
}

// Load validates a file without building or starting anything. The adapter then returns the command
// of each node. Its program must be installed, so echo stands in for the server here.
func Example() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "ordeal.yaml")
	const text = `
start: echo --name $NAME --peers ${each $NAME}
election: 5s
client: {protocol: etcd, port: 2379}
`
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		log.Fatal(err)
	}

	adapter, err := spec.Load(path, etcd.Protocol)
	if err != nil {
		log.Fatal(err)
	}
	for _, n := range servers.ExampleNodes(adapter, 2, servers.Settings{}) {
		cmd, err := adapter.Command(n)
		fmt.Println(cmd.Args, err)
	}
	fmt.Println("an election takes up to", adapter.Traits().ElectionMax)
	// Output:
	// [echo --name n1 --peers n1,n2] <nil>
	// [echo --name n2 --peers n1,n2] <nil>
	// an election takes up to 5s
}
