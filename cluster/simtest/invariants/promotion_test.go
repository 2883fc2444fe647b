package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/raft"
	"ordeal/world"
)

// TestPromotions covers the invariant that a learner is promoted only when it has nearly caught up.
func TestPromotions(t *testing.T) {
	t.Parallel()
	promote := func(v *Observer, applied uint64) {
		learner := &metapb.Peer{Id: 2, StoreId: 2, Role: metapb.PeerRole_Learner}
		event.Publish(&v.ConfChangeProposed, event.ConfChangeProposed{Store: 1, Before: regionOf(7, peerOn(1, 1), learner),
			After: regionOf(7, newVoters(1, 2)...), Applied: applied, PromoteLagMax: 64})
	}
	disks := func(world.NodeID) (made, durable uint64) { return 4, 4 }
	runScenarios(t, []scenario{
		{
			name:  "learner without data is promoted",
			check: checkPromoted,
			do: func(v *Observer) {
				v.WatchDisks(disks)
				promote(v, 100)
			},
		},
		{
			name:  "promoted learner lags slightly or is ahead",
			check: nil,
			do: func(v *Observer) {
				v.WatchDisks(disks)
				event.Publish(&v.SnapshotApplied, event.SnapshotApplied{Store: 2, Region: regionOf(7), Index: 36, Term: 5})
				promote(v, 100)
				promote(v, 20)
			},
		},
		{
			name:  "promoted learner has only the log with which a split has created it",
			check: nil,
			do: func(v *Observer) {
				v.WatchDisks(disks)
				event.Publish(&v.Split, event.Split{Store: 2, Region: regionOf(7), Parts: []*metapb.Region{regionOf(7)}})
				promote(v, 64+raft.InitialIndex)
			},
		},
		{
			name:  "promoted learner crashed before reporting its first snapshot",
			check: nil,
			do: func(v *Observer) {
				v.WatchDisks(disks)
				event.Publish(&v.Recovered, event.Data{Store: 2, Region: 7, Index: 99, Pairs: pairsOf()})
				promote(v, 100)
			},
		},
	})
}
