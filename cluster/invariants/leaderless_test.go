package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/world"
)

func TestLeaderless(t *testing.T) {
	t.Parallel()
	free := []uint64{1, 2, 3}
	runScenarios(t, []scenario{
		{"no leader for too long", checkLeaderless, func(v *Observer) {
			pollView(v, func(int) view { return view{peers: threeOf(7, 0), free: free} })
		}},
		{"no majority available", nil, func(v *Observer) {
			pollView(v, func(int) view { return view{peers: threeOf(7, 0), free: free[:1]} })
		}},
		{"intermittent leader", nil, func(v *Observer) {
			pollView(v, func(s int) view { return view{peers: threeOf(7, world.NodeID(s%2)), free: free} })
		}},
		{"vote requests are held", nil, func(v *Observer) {
			held := []event.Message{{Region: 7, Kind: event.MessageVote}}
			pollView(v, func(int) view { return view{peers: threeOf(7, 0), free: free, blocked: held} })
		}},
		{"the responses are dropped", nil, func(v *Observer) {
			pollView(v, func(int) view { return view{peers: threeOf(7, 0), free: free, blocked: []event.Message{{Region: 7}}} })
		}},
		{"only other messages are held", checkLeaderless, func(v *Observer) {
			held := []event.Message{{Region: 8, Kind: event.MessageVote}, {Region: 7, Kind: event.MessageSnapshot}}
			pollView(v, func(int) view { return view{peers: threeOf(7, 0), free: free, blocked: held} })
		}},
		{"faults are active", nil, func(v *Observer) {
			pollView(v, func(int) view { return view{peers: threeOf(7, 0), free: free, faulty: true} })
		}},
	})
}
