package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestRegion(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"conf_ver regresses", checkEpoch, func(v *Observer) {
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 2, 1, peers)})
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, others)})
		}},
		{"version regresses", checkEpoch, func(v *Observer) {
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 2, peers)})
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 1, 1, peers)})
		}},
		{"snapshot lost in a crash, then an older one", nil, func(v *Observer) {
			v.PeerCreated.Tell(event.PeerCreated{Store: 1, Region: 7, Peer: 1})
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 3, 2, peers)})
			v.Loaded.Tell(event.Loaded{Store: 1})
			v.PeerCreated.Tell(event.PeerCreated{Store: 1, Region: 7, Peer: 1})
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 2, 1, peers)})
		}},
		{"newer peer has an older epoch after a crash", checkEpoch, func(v *Observer) {
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 3, 2, peers)})
			v.PeerDestroyed.Tell(event.PeerDestroyed{Store: 1, Region: 7, Peer: 1})
			v.PeerCreated.Tell(event.PeerCreated{Store: 1, Region: 7, Peer: 4})
			v.Loaded.Tell(event.Loaded{Store: 1})
			v.PeerCreated.Tell(event.PeerCreated{Store: 1, Region: 7, Peer: 4})
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 2, 2, others)})
		}},
		{"different ranges at one version", checkRange, func(v *Observer) {
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 1, 2, peers)})
			v.RegionChanged.Tell(event.RegionChanged{Store: 2, Region: regionAt(7, nil, keyA, 1, 2, peers)})
		}},
		{"different peers at one conf_ver", checkMembers, func(v *Observer) {
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 2, peers)})
			v.RegionChanged.Tell(event.RegionChanged{Store: 2, Region: regionAt(7, nil, nil, 1, 2, others)})
		}},
		{"epoch regresses across a restart", nil, func(v *Observer) {
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 0, 0, nil)})
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, peers)})
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 1, 2, voting(3, 2, 1))})
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 2, 2, others)})
			v.Started.Tell(event.Started{Store: 1, Region: regionAt(7, nil, nil, 1, 1, nil)})
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 1, 2, peers)})
			v.RegionChanged.Tell(event.RegionChanged{Store: 2, Region: regionAt(7, nil, nil, 1, 1, peers)})
		}},
	})
}
