package kvclient_test

import (
	"errors"
	"fmt"
	"log"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/clustertest"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/sim"
)

// A client writes and reads a key in a simulated cluster.
func Example() {
	w := sim.New(sim.Config{Seed: 1})
	defer w.Close()
	cl, err := clustertest.Simulate(w, cluster.DefaultConfig())
	if err == nil {
		err = cl.Start()
	}
	if err != nil {
		log.Fatal(err)
	}

	w.Go(cluster.FirstClient, "client", func(p world.Proc) {
		c := kvclient.New(p, []world.Addr{{Node: cluster.PDNode}}, kvclient.Options{})
		_, err := c.Put([]byte("color"), []byte("blue"))
		if errors.Is(err, kvclient.ErrOutcomeUnknown) {
			fmt.Println("the write may or may not take effect")
		} else if err != nil {
			fmt.Println("the write had no effect")
		}
		value, found, _, err := c.Get([]byte("color"))
		fmt.Println(string(value), found, err)
	})
	w.Run(w.Now().Add(10 * time.Second))
	// Output: blue true <nil>
}
