package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

// TestStaleViews covers the invariant that stores and PD promptly learn of merges and removals that
// they missed.
func TestStaleViews(t *testing.T) {
	t.Parallel()
	merge := func(v *Observer) {
		event.Publish(&v.MergeCommitted, event.MergeCommitted{
			Store:  1,
			Region: regionAt(8, nil, nil, 1, 2, nil),
			Source: regionOf(7),
		})
	}
	runScenarios(t, []scenario{
		{
			name:  "PD keeps a merged region",
			check: checkStaleView,
			do: func(v *Observer) {
				merge(v)
				pollView(v, func(int) fakeView { return fakeView{peers: threePeers(8, 1), known: []uint64{7, 8}} })
			},
		},
		{
			name:  "store keeps a removed peer",
			check: checkStaleView,
			do: func(v *Observer) {
				left := event.Peer{Store: 4, Region: regionAt(8, nil, nil, 1, 1, others), Peer: 4, Initialized: true}
				pollView(v, func(int) fakeView { return fakeView{peers: append(threePeers(8, 1), left)} })
			},
		},
		{
			name:  "store keeps a merged region",
			check: checkStaleView,
			do: func(v *Observer) {
				merge(v)
				pollView(v, func(int) fakeView {
					return fakeView{peers: append(threePeers(8, 1), threePeers(7, 0)[2])}
				})
			},
		},
		{
			name:  "store keeps a merged region until the target has its snapshot",
			check: nil,
			do: func(v *Observer) {
				merge(v)
				targets := threePeers(8, 1)
				targets[0].Truncated = 5
				targets[0].Last, targets[1].Last, targets[2].Last = 6, 6, 4
				pollView(v, func(int) fakeView { return fakeView{peers: append(targets, threePeers(7, 0)[2])} })
			},
		},
		{
			name:  "PD learns of a merge in time",
			check: nil,
			do: func(v *Observer) {
				merge(v)
				pollView(v, func(s int) fakeView {
					return fakeView{peers: threePeers(8, 1), known: []uint64{7, 8}[min(s, 1):]}
				})
			},
		},
		{
			name:  "no leader can report the merge",
			check: nil,
			do: func(v *Observer) {
				merge(v)
				pollView(v, func(int) fakeView { return fakeView{peers: threePeers(8, 0), known: []uint64{7, 8}} })
			},
		},
	})
}
