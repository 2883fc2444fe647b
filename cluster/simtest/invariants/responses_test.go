package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
	"ordeal/world"
)

func TestResponses(t *testing.T) {
	t.Parallel()
	// handles receives one request, ends the turn as given, and waits for a number of ticks.
	handles := func(turn event.TurnEnded, ticks int) func(*Observer) {
		return func(v *Observer) {
			event.Publish(&v.Configured, event.Configured{Store: 1, ElectionTicks: 10, RequestTicksMax: 80})
			turn.Store = 1
			turn.Input = []world.Event{{Kind: world.EventRequest, Call: 7}}
			event.Publish(&v.TurnEnded, turn)
			for range ticks {
				event.Publish(&v.Ticked, event.Ticked{Store: 1})
			}
		}
	}
	runScenarios(t, []scenario{
		{name: "dropped", check: checkResponse, do: handles(event.TurnEnded{}, 0)},
		{name: "overdue", check: checkResponse, do: handles(event.TurnEnded{Pending: 1}, 110)},
		{name: "pending", check: nil, do: handles(event.TurnEnded{Pending: 1}, 100)},
		{name: "completed", check: nil, do: handles(event.TurnEnded{Replies: []world.Reply{{Call: 7}}}, 110)},
	})
}
