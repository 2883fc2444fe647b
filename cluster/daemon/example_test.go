package daemon_test

import (
	"flag"
	"fmt"
	"log"

	"ordeal/cluster/daemon"
)

// This example builds a store's settings from flags and the environment. Pass the result to
// [daemon.Run] to run the node.
func Example() {
	var s daemon.Settings
	fs := flag.NewFlagSet("store", flag.ContinueOnError)
	s.Register(fs, daemon.RoleStore)
	if err := fs.Parse([]string{"-id=2"}); err != nil {
		log.Fatal(err)
	}
	env := func(name string) (string, bool) { return "store.tick-interval=50ms", name == "ORDEAL_SET" }
	if err := s.Load(fs, env); err != nil {
		log.Fatal(err)
	}
	if err := s.Complete(); err != nil {
		log.Fatal(err)
	}
	fmt.Println(s.ID, s.ClusterConfig().Store.TickInterval, s.Advertise)
	// Output: 2 50ms 127.0.0.1:7461
}
