package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/world"
)

// TestVotes covers the invariant that a leader is elected only by durable votes.
func TestVotes(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "one of two votes is not durable",
			check: checkElected,
			do: func(v *Observer) {
				durable := map[world.NodeID]uint64{1: 5, 2: 4, 3: 5}
				v.WatchDisks(func(s world.NodeID) (uint64, uint64) { return 4, durable[s] })
				v.RegionChanged.Publish(event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1, 2, 3)),
				})
				v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 5, Vote: 1, Commit: 9})
				v.HardState.Publish(event.HardState{Store: 2, Region: 7, Term: 5, Vote: 1, Commit: 9})
				v.HardState.Publish(event.HardState{Store: 3, Region: 7, Term: 5, Vote: 3, Commit: 9})
				v.Elected.Publish(event.Elected{Store: 1, Region: 7, Term: 5})
			},
		},
		{
			name:  "vote lost in a crash",
			check: checkElected,
			do: func(v *Observer) {
				v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 4, 4 })
				v.RegionChanged.Publish(event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1, 2, 3)),
				})
				v.HardState.Publish(event.HardState{Store: 2, Region: 7, Term: 5, Vote: 1, Commit: 9})
				v.Started.Publish(event.Started{Store: 2, Region: regionOf(7), Applied: 9, Term: 4, Vote: 1, Commit: 9})
				v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 5, 5 })
				v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 5, Vote: 1, Commit: 9})
				v.Elected.Publish(event.Elected{Store: 1, Region: 7, Term: 5})
			},
		},
		{
			name:  "durable votes, including destroyed peers and lost disks",
			check: nil,
			do: func(v *Observer) {
				durable := uint64(5)
				v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 4, durable })
				v.RegionChanged.Publish(event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, nil, 1, 1, newVoters(1, 2, 3)),
				})
				v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 5, Vote: 1, Commit: 9})
				v.HardState.Publish(event.HardState{Store: 2, Region: 7, Term: 5, Vote: 1, Commit: 9})
				v.HardState.Publish(event.HardState{Store: 2, Region: 7, Term: 6, Commit: 9})
				v.PeerDestroyed.Publish(event.PeerDestroyed{Store: 2, Region: 7, Peer: 2})
				v.Elected.Publish(event.Elected{Store: 1, Region: 7, Term: 5})
				v.HardState.Publish(event.HardState{Store: 3, Region: 7, Term: 6, Vote: 1, Commit: 9})
				v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 6, Vote: 1, Commit: 9})
				v.Loaded.Publish(event.Loaded{Store: 3})
				v.Elected.Publish(event.Elected{Store: 1, Region: 7, Term: 6})
				v.RegionChanged.Publish(event.RegionChanged{
					Store:  1,
					Region: regionAt(8, nil, nil, 1, 1, []*metapb.Peer{peerOn(1, 81)}),
				})
				v.HardState.Publish(event.HardState{Store: 1, Region: 8, Term: 5, Vote: 1, Commit: 9})
				v.Elected.Publish(event.Elected{Store: 1, Region: 8, Term: 5})
			},
		},
	})
}
