package invariants

import (
	"testing"
	"time"

	"ordeal/world"
)

// TestLeaderless covers the invariant that a region elects a leader promptly whenever a majority of
// its voters is available.
func TestLeaderless(t *testing.T) {
	t.Parallel()
	free := []uint64{1, 2, 3}
	with := func(impaired ...world.Impairment) func(*Observer) {
		return func(v *Observer) {
			pollView(v, func(int) fakeView { return fakeView{peers: threePeers(7, 0), mayElect: free, impaired: impaired} })
		}
	}
	runScenarios(t, []scenario{
		{
			name:  "no leader for too long",
			check: checkLeaderless,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView { return fakeView{peers: threePeers(7, 0), mayElect: free} })
			},
		},
		{
			name:  "duplicates from the former leader still arrive",
			check: nil,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView {
					v.Limits.Late = 8 * time.Second
					return fakeView{peers: threePeers(7, 0), mayElect: free}
				})
			},
		},
		{
			name:  "no leader after the last duplicate",
			check: checkLeaderless,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView {
					v.Limits.Late = 4 * time.Second
					return fakeView{peers: threePeers(7, 0), mayElect: free}
				})
			},
		},
		{
			name:  "no majority available",
			check: nil,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView { return fakeView{peers: threePeers(7, 0), mayElect: free[:1]} })
			},
		},
		{
			name:  "intermittent leader",
			check: nil,
			do: func(v *Observer) {
				pollView(v, func(s int) fakeView {
					return fakeView{peers: threePeers(7, world.NodeID(s%2)), mayElect: free}
				})
			},
		},
		{name: "one voter is cut off", check: checkLeaderless, do: with(cut(1, 2, 3)...)},
		{name: "all voters are cut off", check: nil, do: with(append(cut(1, 2, 3), cut(2, 3)...)...)},
		{name: "one voter is paused", check: checkLeaderless, do: with(world.Impairment{Kind: world.NodePaused, Node: 1})},
		{name: "one voter loses messages", check: nil, do: with(world.Impairment{Kind: world.LinksDegraded, Node: 1})},
		{name: "a fault of a new kind", check: nil, do: with(world.Impairment{Kind: "irradiated", Node: 1})},
		{
			name:  "only a mild fault",
			check: checkLeaderless,
			do:    with(world.Impairment{Kind: world.LinksDegraded, Mild: true}),
		},
		{
			name:  "faults are active",
			check: nil,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView {
					return fakeView{peers: threePeers(7, 0), mayElect: free, impaired: lossyLinks}
				})
			},
		},
	})
}
