package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestRemoval(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"a peer is destroyed for what its region was before", checkRemoved, func(v *Observer) {
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 2, 1, peers)})
			v.PeerRemoved.Tell(event.PeerRemoved{Store: 1, Region: 7, ConfVer: 1})
		}},
		{"a peer is destroyed for what its region is now", nil, func(v *Observer) {
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, nil, nil, 2, 1, peers)})
			v.PeerRemoved.Tell(event.PeerRemoved{Store: 1, Region: 7, ConfVer: 3})
			v.PeerRemoved.Tell(event.PeerRemoved{Store: 2, Region: 7, ConfVer: 3})
		}},
	})
}
