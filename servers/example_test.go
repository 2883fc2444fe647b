package servers_test

import (
	"context"
	"fmt"
	"os/exec"
	"time"

	"ordeal/servers"
	"ordeal/workloads"
)

// myDB is the adapter of a server whose nodes join the first one.
type myDB struct{}

func (myDB) Command(n *servers.Node) (*exec.Cmd, error) {
	return exec.Command("mydb", "-name", n.Name, "-listen", n.Listen(8080), "-join", n.All[0].Addr(8080)), nil
}

// Dial returns a client with the methods Get, Put, Delete, CompareAndSwap and Close.
func (myDB) Dial(_ context.Context, n *servers.Node) (servers.Client, error) {
	return &client{address: n.Addr(8080)}, nil
}

// client stands for a real one, which would send the requests of workloads.KV to its address.
type client struct {
	workloads.NoKV
	address string
}

func (*client) Close() {}

// Traits is optional.
func (myDB) Traits() servers.Traits {
	return servers.Traits{Name: "mydb", JoinDelay: time.Second, ElectionMax: 5 * time.Second}
}

// ExampleNodes shows the commands of an adapter without starting a server.
func Example() {
	var a servers.Adapter = myDB{}
	for _, n := range servers.ExampleNodes(a, 2, servers.Settings{}) {
		cmd, err := a.Command(n)
		fmt.Println(cmd.Args, err)
	}
	fmt.Println("an election takes up to", servers.TraitsOf(a).ElectionMax)
	// Output:
	// [mydb -name n1 -listen 127.0.1.1:8080 -join 127.0.1.1:8080] <nil>
	// [mydb -name n2 -listen 127.0.2.1:8080 -join 127.0.1.1:8080] <nil>
	// an election takes up to 5s
}
