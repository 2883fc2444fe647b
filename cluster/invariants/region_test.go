package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestRegion(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"conf_ver regresses", checkEpoch, func(v *Observer) {
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 2, 1, peers)})
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, others)})
		}},
		{"version regresses", checkEpoch, func(v *Observer) {
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 2, peers)})
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 1, 1, peers)})
		}},
		{"snapshot lost in a crash, then an older one", nil, func(v *Observer) {
			v.PeerCreated.Publish(event.PeerCreated{Store: 1, Region: 7, Peer: 1})
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 3, 2, peers)})
			v.Loaded.Publish(event.Loaded{Store: 1})
			v.PeerCreated.Publish(event.PeerCreated{Store: 1, Region: 7, Peer: 1})
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 2, 1, peers)})
		}},
		{"newer peer has an older epoch after a crash", checkEpoch, func(v *Observer) {
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 3, 2, peers)})
			v.PeerDestroyed.Publish(event.PeerDestroyed{Store: 1, Region: 7, Peer: 1})
			v.PeerCreated.Publish(event.PeerCreated{Store: 1, Region: 7, Peer: 4})
			v.Loaded.Publish(event.Loaded{Store: 1})
			v.PeerCreated.Publish(event.PeerCreated{Store: 1, Region: 7, Peer: 4})
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 2, 2, others)})
		}},
		{"different ranges at one version", checkRange, func(v *Observer) {
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 1, 2, peers)})
			v.RegionChanged.Publish(event.RegionChanged{Store: 2, Region: regionAt(7, nil, keyA, 1, 2, peers)})
		}},
		{"different peers at one conf_ver", checkMembers, func(v *Observer) {
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 2, peers)})
			v.RegionChanged.Publish(event.RegionChanged{Store: 2, Region: regionAt(7, nil, nil, 1, 2, others)})
		}},
		{"epoch regresses across a restart", nil, func(v *Observer) {
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 0, 0, nil)})
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 1, 1, peers)})
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 1, 2, newVoters(3, 2, 1))})
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 2, 2, others)})
			v.Started.Publish(event.Started{Store: 1, Region: regionAt(7, nil, nil, 1, 1, nil)})
			v.RegionChanged.Publish(event.RegionChanged{Store: 1, Region: regionAt(7, nil, keyB, 1, 2, peers)})
			v.RegionChanged.Publish(event.RegionChanged{Store: 2, Region: regionAt(7, nil, nil, 1, 1, peers)})
		}},
	})
}
