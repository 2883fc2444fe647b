package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

func TestRemoval(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "peer destroyed based on an older epoch",
			check: checkRemoved,
			do: func(v *Observer) {
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 2, 1, peers)})
				event.Publish(&v.PeerRemoved, event.PeerRemoved{Store: 1, Region: 7, ConfVer: 1})
			},
		},
		{
			name:  "peer destroyed based on a current epoch",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.RegionChanged, event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 2, 1, peers)})
				event.Publish(&v.PeerRemoved, event.PeerRemoved{Store: 1, Region: 7, ConfVer: 3})
				event.Publish(&v.PeerRemoved, event.PeerRemoved{Store: 2, Region: 7, ConfVer: 3})
			},
		},
	})
}
