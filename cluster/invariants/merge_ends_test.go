package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestMergeEnds(t *testing.T) {
	t.Parallel()
	frozen := func(into uint64) []event.Peer {
		all := threeOf(7, 1)
		for i := range all {
			all[i].Merging, all[i].Into = true, into
		}
		return append(all, threeOf(8, 2)...)
	}
	try(t, []scenario{
		{"a region stays frozen", checkMergeEnds, func(v *Observer) {
			lookOn(v, func(int) view { return view{peers: frozen(8)} })
		}},
		{"a region may be frozen for a moment", nil, func(v *Observer) {
			lookOn(v, func(s int) view {
				if s%4 == 3 { // seconds; MergeMax allows three
					return view{peers: append(threeOf(7, 1), threeOf(8, 2)...)}
				}
				return view{peers: frozen(8)}
			})
		}},
		{"the other region does not work", nil, func(v *Observer) {
			lookOn(v, func(int) view { return view{peers: frozen(9)} })
		}},
		{"machines suffer from faults", nil, func(v *Observer) {
			lookOn(v, func(int) view { return view{peers: frozen(8), sick: true} })
		}},
	})
}
