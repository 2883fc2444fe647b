package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

func TestMerge(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"a merged region is frozen again", checkMerge, func(v *Observer) {
			v.MergeCommitted.Publish(event.MergeCommitted{Store: 1, Region: regionOf(8), Source: regionOf(7), Commit: 10})
			v.MergePrepared.Publish(event.MergePrepared{Store: 2, Region: regionOf(7), Commit: 12})
		}},
		{"merged region is rolled back", checkMerge, func(v *Observer) {
			v.MergeCommitted.Publish(event.MergeCommitted{Store: 1, Region: regionOf(8), Source: regionOf(7), Commit: 10})
			v.MergeRolledBack.Publish(event.MergeRolledBack{Store: 2, Region: regionOf(7), Commit: 10})
		}},
		{"rolled-back merge is committed", checkMerge, func(v *Observer) {
			v.MergeRolledBack.Publish(event.MergeRolledBack{Store: 2, Region: regionOf(7), Commit: 10})
			v.MergeCommitted.Publish(event.MergeCommitted{Store: 1, Region: regionOf(8), Source: regionOf(7), Commit: 10})
		}},
		{"region is merged into two targets", checkMerge, func(v *Observer) {
			v.Split.Publish(event.Split{Store: 1, Parts: []*metapb.Region{
				regionAt(8, nil, keyA, 1, 2, nil), regionAt(9, keyA, nil, 1, 2, nil),
			}})
			v.MergeCommitted.Publish(event.MergeCommitted{Store: 1, Region: regionOf(8), Source: regionOf(7), Commit: 10})
			v.MergeCommitted.Publish(event.MergeCommitted{Store: 2, Region: regionOf(9), Source: regionOf(7), Commit: 10})
		}},
		{"one store applies a merge late", nil, func(v *Observer) {
			for _, store := range []world.NodeID{1, 2} {
				v.Applied.Publish(event.Applied{Store: store, Region: 7, Index: 9, Term: 5, Hash: 0xa})
				v.MergePrepared.Publish(event.MergePrepared{Store: store, Region: regionOf(7), Commit: 9})
				v.MergeRolledBack.Publish(event.MergeRolledBack{Store: store, Region: regionOf(7), Commit: 9})
				v.Applied.Publish(event.Applied{Store: store, Region: 7, Index: 10, Term: 5, Hash: 0xa})
				v.MergePrepared.Publish(event.MergePrepared{Store: store, Region: regionOf(7), Commit: 10})
				v.MergeCommitted.Publish(event.MergeCommitted{Store: store, Region: regionOf(8), Source: regionOf(7), Commit: 10})
			}
		}},
		{"a region is merged without its log", checkFrozen, func(v *Observer) {
			v.Applied.Publish(event.Applied{Store: 1, Region: 7, Index: 8, Term: 5, Hash: 0xa})
			v.MergeCommitted.Publish(event.MergeCommitted{Store: 1, Region: regionOf(8), Source: regionOf(7), Commit: 10})
		}},
	})
}
