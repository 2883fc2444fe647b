package simrpc_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/simrpc"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/sim"
)

// This example sends a write and a read to a simulated cluster over TiKV's protocol.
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
	app := c.NewApp(cluster.FirstClient, 1, simrpc.Faults{}, func() bool { return true })

	done := false
	w.Go(cluster.FirstClient, "client", func(p world.Proc) {
		kv := c.WorkloadKV(p, app, kvclient.Leader, clustersim.Habits{}, nil)
		if err := kv.Put(context.Background(), "greeting", "hello"); err != nil {
			log.Fatal(err)
		}
		got, err := kv.Get(context.Background(), "greeting")
		fmt.Println(got.Value, err)
		done = true
	})
	w.RunWhile(func() bool { return !done }, w.Now().Add(time.Minute))
	// Output: hello <nil>
}
