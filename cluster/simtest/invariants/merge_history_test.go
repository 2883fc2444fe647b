package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
)

// TestMergeHistory covers the invariant that a region records which regions were merged into it.
func TestMergeHistory(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "child region forgets a merge",
			check: checkMergeHistory,
			do: func(v *Observer) {
				event.Publish(&v.MergeCommitted, event.MergeCommitted{
					Store:  1,
					Region: regionAt(8, nil, nil, 1, 5, nil),
					Source: regionOf(7),
				})
				event.Publish(&v.MergeHistory, event.MergeHistory{
					Store:  1,
					Region: regionAt(9, keyB, nil, 1, 6, nil),
					Merged: &ordealpb.Merged{},
				})
			},
		},
		{
			name:  "region knows the merge, is disjoint or is older",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.Split, event.Split{Store: 1, Parts: []*metapb.Region{
					regionAt(12, nil, keyA, 1, 4, nil),
					regionAt(8, keyA, keyB, 1, 4, nil),
					regionAt(13, keyB, nil, 1, 4, nil),
				}})
				event.Publish(&v.MergeCommitted, event.MergeCommitted{
					Store:  1,
					Region: regionAt(8, keyA, keyB, 1, 5, nil),
					Source: regionOf(7),
				})
				event.Publish(&v.MergeCommitted, event.MergeCommitted{
					Store:  1,
					Region: regionAt(8, keyA, keyB, 1, 5, nil),
					Source: regionOf(7),
				})
				event.Publish(&v.MergeHistory, event.MergeHistory{
					Store:  1,
					Region: regionAt(8, keyA, keyB, 1, 5, nil),
					Merged: &ordealpb.Merged{Regions: []*ordealpb.MergedRegion{{Id: 7}}},
				})
				event.Publish(&v.MergeHistory, event.MergeHistory{
					Store:  2,
					Region: regionAt(8, keyA, keyB, 1, 4, nil),
					Merged: &ordealpb.Merged{},
				})
				event.Publish(&v.MergeHistory, event.MergeHistory{
					Store:  1,
					Region: regionAt(9, keyB, nil, 1, 6, nil),
					Merged: &ordealpb.Merged{},
				})
				event.Publish(&v.MergeHistory, event.MergeHistory{
					Store:  1,
					Region: regionAt(10, nil, keyA, 1, 6, nil),
					Merged: &ordealpb.Merged{},
				})
				event.Publish(&v.MergeHistory, event.MergeHistory{
					Store:  1,
					Region: regionAt(11, nil, nil, 1, 200, nil),
					Merged: &ordealpb.Merged{Forgotten: 5},
				})
			},
		},
	})
}
