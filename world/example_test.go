package world_test

import (
	"fmt"

	"ordeal/world"
)

// acker acknowledges each message once the actor's commits are durable.
type acker struct{}

func (acker) Step(_ world.Time, in []world.Event, out *world.Effects) {
	for _, event := range in {
		if event.Kind == world.EventMessage {
			// A real actor would commit event.Payload to its disk here.
			out.Sync(0, []world.Send{{To: event.From, Payload: []byte("ack")}})
		}
	}
}

// An actor only maps events to effects, so it can be stepped without a world.
func Example() {
	var out world.Effects
	acker{}.Step(0, []world.Event{{Kind: world.EventMessage, From: world.Addr{Node: 2}}}, &out)

	fmt.Println("sent immediately:", len(out.Sends))
	ack := out.Barriers[0].Then[0]
	fmt.Printf("sent once durable: %s to %s\n", ack.Payload, ack.To)
	// Output:
	// sent immediately: 0
	// sent once durable: ack to 2/0
}
