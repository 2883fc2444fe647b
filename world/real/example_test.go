package real_test

import (
	"fmt"
	"log"
	"time"

	"ordeal/world"
	"ordeal/world/real"
)

// greeter replies to each request with a greeting.
type greeter struct{}

func (greeter) Step(_ world.Time, in []world.Event, out *world.Effects) {
	for _, event := range in {
		if event.Kind == world.EventRequest {
			out.Reply(event.From, event.Call, fmt.Appendf(nil, "hello, %s", event.Payload))
		}
	}
}

// This example runs a node with one actor, and a proc that calls it.
func Example() {
	w := real.New(real.Config{})
	defer w.Shutdown()
	boot := func([]world.Env) ([]world.Actor, error) { return []world.Actor{greeter{}}, nil }
	if err := w.AddNode(world.Node{ID: 1, Name: "server", Actors: 1, Boot: boot}); err != nil {
		log.Fatal(err)
	}
	w.Go(101, "client", func(p world.Proc) {
		reply, err := p.Call(world.Addr{Node: 1}, []byte("world"), time.Minute)
		fmt.Println(string(reply), err)
	})
	w.Wait()
	// Output: hello, world <nil>
}
