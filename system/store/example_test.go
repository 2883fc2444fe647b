package store_test

import (
	"fmt"
	"log"

	"ordeal/internal/kv/engine/simdisk"
	"ordeal/system/store"
	"ordeal/world"
)

// This example opens a store on an empty simulated disk and runs its first turn. The store does no
// network I/O itself: it returns effects, which a simulated or real world carries out. Here it
// registers with PD, but only once its new disk ID is durable.
func Example() {
	disk := simdisk.New()
	eng, err := disk.Open()
	if err != nil {
		log.Fatal(err)
	}
	cfg := store.DefaultConfig()
	cfg.StoreID, cfg.PD = 1, []world.Addr{{Node: 100}}
	s, err := store.New(cfg, world.Env{Nonce: 1}, eng)
	if err != nil {
		log.Fatal(err)
	}

	var out world.Effects
	s.Step(0, nil, &out)
	fmt.Println("messages sent immediately:", len(out.Sends))
	for _, send := range out.Barriers[0].Then {
		fmt.Println("after the sync, send to node", uint64(send.To.Node))
	}
	if err := disk.Close(); err != nil {
		log.Fatal(err)
	}
	// Output:
	// messages sent immediately: 0
	// after the sync, send to node 100
}
