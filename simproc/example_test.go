//go:build linux

package simproc_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"ordeal/simproc"
	"ordeal/simproc/toolchain"
)

// A server loses power while a client sends it requests. The example has no checked output, because
// the build takes seconds and requires Linux on amd64 or arm64.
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

// A world has its own clock and its own addresses. Simulated time costs nothing while no process
// has work to do, so this hour passes at once.
func ExampleWorld_Run() {
	dir, err := os.MkdirTemp("", "simproc")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	world, err := simproc.New(simproc.Config{Seed: 7, Dir: dir, TurnMax: 10 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	defer world.Close()

	server := world.AddNode("server")
	start := world.Now()
	if err := world.Run(time.Hour); err != nil {
		log.Fatal(err)
	}
	fmt.Println(server.IP(), server.Up(), (world.Now() - start).Round(time.Second))
	// Output: 10.0.0.1 false 1h0m0s
}
