package simproc_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"ordeal/harness/simproc"
	"ordeal/harness/simproc/toolchain"
)

// A server loses power while a client sends it requests. The example has no checked output, because
// the build takes seconds and requires Linux on amd64.
func Example() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("", "simproc")
	check(err)
	defer os.RemoveAll(dir)
	program := filepath.Join(dir, "greet")
	check(toolchain.Build(context.Background(), toolchain.Options{Package: "./testdata/greet", Out: program}))

	world, err := simproc.New(simproc.Config{Seed: 7, Dir: dir})
	check(err)
	defer world.Close()
	server := world.AddNode("server")
	client := world.AddNode("client")
	check(server.Start(simproc.Command{Path: program}))
	check(client.Start(simproc.Command{Path: program, Args: []string{"http://server"}, Output: os.Stdout}))
	check(world.Run(2 * time.Second))
	server.CutPower() // unsynced writes may be lost
	check(server.Start(simproc.Command{Path: program}))
	_, err = world.RunWhile(client.Up, time.Minute)
	check(err)
	fmt.Println(client.ExitStatus(), world.TraceHash()) // equal for equal seeds
}
