package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

// TestMergeEnds covers the invariant that a frozen region is promptly merged or unfrozen.
func TestMergeEnds(t *testing.T) {
	t.Parallel()
	frozen := func(into uint64) []event.Peer {
		all := threePeers(7, 1)
		for i := range all {
			all[i].Merging = true
			all[i].MergeTarget = into
		}
		return append(all, threePeers(8, 2)...)
	}
	runScenarios(t, []scenario{
		{
			name:  "a region stays frozen",
			check: checkMergeEnds,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView { return fakeView{peers: frozen(8)} })
			},
		},
		{
			name:  "region is frozen briefly",
			check: nil,
			do: func(v *Observer) {
				pollView(v, func(s int) fakeView {
					if s%4 == 3 { // seconds; MergeMax allows three
						return fakeView{peers: append(threePeers(7, 1), threePeers(8, 2)...)}
					}
					return fakeView{peers: frozen(8)}
				})
			},
		},
		{
			name:  "target region is unavailable",
			check: nil,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView { return fakeView{peers: frozen(9)} })
			},
		},
		{
			name:  "faults are active",
			check: nil,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView { return fakeView{peers: frozen(8), impaired: lossyLinks} })
			},
		},
	})
}
