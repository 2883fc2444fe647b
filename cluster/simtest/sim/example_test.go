package sim_test

import (
	"fmt"
	"log"
	"time"

	"ordeal/cluster"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/world"
	"ordeal/world/sim"
)

// This example writes to a simulated cluster, crashes the region's leader, and reads the value from
// the new leader.
func Example() {
	w := sim.New(sim.Config{Seed: 1})
	defer w.Close()
	c, err := clustersim.New(w, cluster.DefaultConfig())
	if err != nil {
		log.Fatal(err)
	}
	if err := c.Start(); err != nil {
		log.Fatal(err)
	}

	done := false
	w.Go(cluster.FirstClient, "client", func(p world.Proc) {
		client := c.Client(p)
		if _, err := client.Put([]byte("greeting"), []byte("hello")); err != nil {
			log.Fatal(err)
		}
		if _, err := c.Crash(c.Regions()[0].Leader); err != nil {
			log.Fatal(err)
		}
		value, found, _, err := client.Get([]byte("greeting"))
		fmt.Println(string(value), found, err)
		done = true
	})
	w.RunWhile(func() bool { return !done }, w.Now().Add(time.Minute))
	// Output: hello true <nil>
}
