package sim_test

import (
	"fmt"
	"time"

	"ordeal/world"
	"ordeal/world/sim"
)

// counter is an actor. Each turn receives the events since the last one and records its effects in
// out.
type counter struct{ n int }

func (c *counter) Step(_ world.Time, in []world.Event, out *world.Effects) {
	for _, event := range in {
		if event.Kind == world.EventRequest {
			c.n++
			out.Reply(event.From, event.Call, fmt.Append(nil, c.n))
		}
	}
}

// This example runs a node with one actor, and blocking code that calls it. Both run on one
// goroutine, with one seed and a virtual clock.
func Example() {
	w := sim.New(sim.Config{Seed: 1})
	defer w.Close()
	err := w.AddNode(world.Node{ID: 1, Name: "server", Actors: 1, Boot: func([]world.Env) ([]world.Actor, error) {
		return []world.Actor{&counter{}}, nil
	}})
	if err != nil {
		fmt.Println(err)
		return
	}
	w.Go(101, "client", func(p world.Proc) {
		for range 2 {
			answer, err := p.Call(world.Addr{Node: 1}, nil, time.Second)
			fmt.Println(string(answer), err)
		}
		_ = w.Crash(1)
		_, err := p.Call(world.Addr{Node: 1}, nil, time.Second)
		fmt.Println(err)
	})
	w.Run(world.Time(time.Minute))
	// Output:
	// 1 <nil>
	// 2 <nil>
	// connection refused
}
