//go:build linux

package program_test

import (
	"context"
	"fmt"
	"os/exec"
	"time"

	"ordeal/servers"
	"ordeal/servers/adapters/program"
)

// An adapter keeps one Pool and returns its clients from Dial.
func ExamplePool() {
	var pool program.Pool
	node := servers.NodeFor(servers.Node{Name: "n1"}, nil)
	client := pool.Client(node, func() *exec.Cmd {
		return exec.Command("sh", "-c", `read op; echo '{"id":1,"outcome":"ok","found":true,"read":"a"}'; read op`)
	})
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	value, err := client.Get(ctx, "x")
	fmt.Println(value.Value, err)
	// Output: a <nil>
}
