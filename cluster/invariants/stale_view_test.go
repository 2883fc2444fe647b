package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestStaleViews(t *testing.T) {
	t.Parallel()
	merge := func(v *Observer) {
		v.MergeCommitted.Tell(event.MergeCommitted{Store: 1, Region: regionAt(8, nil, nil, 1, 2, nil), Source: regionOf(7)})
	}
	try(t, []scenario{
		{"PD goes by a region that has ended", checkStaleView, func(v *Observer) {
			merge(v)
			lookOn(v, func(int) view { return view{peers: threeOf(8, 1), known: []uint64{7, 8}} })
		}},
		{"a store keeps a peer that its region has not any more", checkStaleView, func(v *Observer) {
			left := event.Peer{Store: 4, Region: regionAt(8, nil, nil, 1, 1, others), Peer: 4, Initialised: true}
			lookOn(v, func(int) view { return view{peers: append(threeOf(8, 1), left)} })
		}},
		{"a store goes by a region that has ended", checkStaleView, func(v *Observer) {
			merge(v)
			lookOn(v, func(int) view { return view{peers: append(threeOf(8, 1), threeOf(7, 0)[2])} })
		}},
		{"PD hears of a merge in time", nil, func(v *Observer) {
			merge(v)
			lookOn(v, func(s int) view { return view{peers: threeOf(8, 1), known: []uint64{7, 8}[min(s, 1):]} })
		}},
		{"nobody could tell", nil, func(v *Observer) {
			merge(v)
			lookOn(v, func(int) view { return view{peers: threeOf(8, 0), known: []uint64{7, 8}} })
		}},
	})
}
