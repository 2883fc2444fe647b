package pd_test

import (
	"fmt"
	"log"
	"time"

	"ordeal/internal/kv/engine/simdisk"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/sim"
)

// A single member runs in a simulated world and allocates IDs for a client.
func Example() {
	w := sim.New(sim.Config{Seed: 1})
	defer w.Close()
	const pdNode, clientNode = 100, 1001
	disk := simdisk.New()
	boot := func(envs []world.Env) ([]world.Actor, error) {
		eng, err := disk.Open()
		if err != nil {
			return nil, err
		}
		m, err := pd.New(pd.DefaultConfig(), envs[0], eng)
		return []world.Actor{m}, err
	}
	err := w.AddNode(world.Node{ID: pdNode, Name: "pd", Disk: disk, Actors: 1, Boot: boot})
	if err != nil {
		log.Fatal(err)
	}

	w.Go(clientNode, "client", func(p world.Proc) {
		c := kvclient.New(p, []world.Addr{{Node: pdNode}}, kvclient.Options{})
		fmt.Println(c.AllocID())
		fmt.Println(c.AllocID())
	})
	w.Run(w.Now().Add(5 * time.Second))
	// Output:
	// 1001 <nil>
	// 1002 <nil>
}
