package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestMergeEnds(t *testing.T) {
	t.Parallel()
	frozen := func(into uint64) []event.Peer {
		all := threePeers(7, 1)
		for i := range all {
			all[i].Merging, all[i].MergeTarget = true, into
		}
		return append(all, threePeers(8, 2)...)
	}
	runScenarios(t, []scenario{
		{"a region stays frozen", checkMergeEnds, func(v *Observer) {
			pollView(v, func(int) fakeView { return fakeView{peers: frozen(8)} })
		}},
		{"region is frozen briefly", nil, func(v *Observer) {
			pollView(v, func(s int) fakeView {
				if s%4 == 3 { // seconds; MergeMax allows three
					return fakeView{peers: append(threePeers(7, 1), threePeers(8, 2)...)}
				}
				return fakeView{peers: frozen(8)}
			})
		}},
		{"target region is unavailable", nil, func(v *Observer) {
			pollView(v, func(int) fakeView { return fakeView{peers: frozen(9)} })
		}},
		{"faults are active", nil, func(v *Observer) {
			pollView(v, func(int) fakeView { return fakeView{peers: frozen(8), faulty: true} })
		}},
	})
}
