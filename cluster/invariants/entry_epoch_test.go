package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
)

func TestEntryEpoch(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"write applied after a split", checkEntryEpoch, func(v *Observer) {
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, keyA, nil, 1, 2, peers)})
			v.EntryEpoch.Publish(event.EntryEpoch{Store: 1, Region: 7, Index: 12, Epoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}})
			v.Wrote.Publish(event.Wrote{Store: 1, Region: 7, Index: 12, Key: keyB, Value: []byte("1")})
		}},
		{"split applied after a membership change", checkEntryEpoch, func(v *Observer) {
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, keyA, nil, 2, 1, peers)})
			v.EntryEpoch.Publish(event.EntryEpoch{Store: 1, Region: 7, Index: 12, Epoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}})
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, keyA, keyB, 2, 2, peers)})
			v.RegionState.Publish(event.RegionState{Store: 1, Region: 7, Index: 12, Changed: true, State: "left half"})
		}},
		{"membership change applied after another", checkEntryEpoch, func(v *Observer) {
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, keyA, nil, 2, 1, peers)})
			v.EntryEpoch.Publish(event.EntryEpoch{Store: 1, Region: 7, Index: 12, Epoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}})
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, keyA, nil, 3, 1, others)})
			v.RegionState.Publish(event.RegionState{Store: 1, Region: 7, Index: 12, Changed: true, State: "others"})
		}},
		{"compatible epochs, rejected entry and entry without an epoch", nil, func(v *Observer) {
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, keyA, nil, 2, 2, peers)})
			v.EntryEpoch.Publish(event.EntryEpoch{Store: 1, Region: 7, Index: 12, Epoch: &metapb.RegionEpoch{ConfVer: 1, Version: 2}})
			v.Wrote.Publish(event.Wrote{Store: 1, Region: 7, Index: 12, Key: keyB, Value: []byte("1")})
			v.EntryEpoch.Publish(event.EntryEpoch{Store: 1, Region: 7, Index: 13, Epoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}})
			v.EntryEpoch.Publish(event.EntryEpoch{Store: 1, Region: 7, Index: 14, Epoch: &metapb.RegionEpoch{ConfVer: 2, Version: 1}})
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, keyA, nil, 3, 2, others)})
			v.RegionState.Publish(event.RegionState{Store: 1, Region: 7, Index: 14, Changed: true, State: "others"})
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, keyA, nil, 3, 3, others)})
			v.RegionState.Publish(event.RegionState{Store: 1, Region: 7, Index: 15, Changed: true, State: "unfrozen"})
		}},
	})
}
