package invariants

import (
	"testing"

	"ordeal/world"
)

func TestLeaderless(t *testing.T) {
	t.Parallel()
	free := []uint64{1, 2, 3}
	try(t, []scenario{
		{"a region waits for a leader for too long", checkLeaderless, func(v *Observer) {
			lookOn(v, func(int) view { return view{peers: threeOf(7, 0), free: free} })
		}},
		{"no majority would elect one", nil, func(v *Observer) {
			lookOn(v, func(int) view { return view{peers: threeOf(7, 0), free: free[:1]} })
		}},
		{"it finds one now and then", nil, func(v *Observer) {
			lookOn(v, func(s int) view { return view{peers: threeOf(7, world.NodeID(s%2)), free: free} })
		}},
		{"machines suffer from faults", nil, func(v *Observer) {
			lookOn(v, func(int) view { return view{peers: threeOf(7, 0), free: free, sick: true} })
		}},
	})
}
