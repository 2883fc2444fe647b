package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

// TestRegion covers the invariant that a region's epoch never regresses, and determines its range
// and members.
func TestRegion(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "conf_ver regresses",
			check: checkEpoch,
			do: func(v *Observer) {
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 2, 1, peers)})
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, others)})
			},
		},
		{
			name:  "version regresses",
			check: checkEpoch,
			do: func(v *Observer) {
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 2, peers)})
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 1, 1, peers)})
			},
		},
		{
			name:  "snapshot lost in a crash, then an older one",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 7, Peer: 1})
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 3, 2, peers)})
				event.Publish(&v.Loaded, event.Loaded{Store: 1})
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 7, Peer: 1})
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 2, 1, peers)})
			},
		},
		{
			name:  "newer peer has an older epoch after a crash",
			check: checkEpoch,
			do: func(v *Observer) {
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 3, 2, peers)})
				event.Publish(&v.PeerDestroyed, event.PeerDestroyed{Store: 1, Region: 7, Peer: 1})
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 7, Peer: 4})
				event.Publish(&v.Loaded, event.Loaded{Store: 1})
				event.Publish(&v.PeerCreated, event.PeerCreated{Store: 1, Region: 7, Peer: 4})
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 2, 2, others)})
			},
		},
		{
			name:  "different ranges at one version",
			check: checkRange,
			do: func(v *Observer) {
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 1, 2, peers)})
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 2, Region: regionAt(7, nil, keyA, 1, 2, peers)})
			},
		},
		{
			name:  "different peers at one conf_ver",
			check: checkMembers,
			do: func(v *Observer) {
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 2, peers)})
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 2, Region: regionAt(7, nil, nil, 1, 2, others)})
			},
		},
		{
			name:  "epoch regresses across a restart",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 0, 0, nil)})
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, peers)})
				event.Publish(&v.RegionChanged, event.RegionChanged{
					Store:  1,
					Region: regionAt(7, nil, keyB, 1, 2, newVoters(3, 2, 1)),
				})
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 2, 2, others)})
				event.Publish(&v.Started, event.Started{Store: 1, Region: regionAt(7, nil, nil, 1, 1, nil)})
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 1, 2, peers)})
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 2, Region: regionAt(7, nil, nil, 1, 1, peers)})
			},
		},
	})
}
