package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
)

func TestSplitJoint(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{"region starts in a joint configuration", checkSplitJoint, func(v *Observer) {
			v.Split.Publish(event.Split{Store: 1, Parts: []*metapb.Region{regionOf(7, &metapb.Peer{Id: 1, Role: metapb.PeerRole_IncomingVoter})}})
		}},
		{"a region with one set of voters", nil, func(v *Observer) {
			v.Split.Publish(event.Split{Store: 1, Parts: []*metapb.Region{regionOf(7, peers...)}})
		}},
	})
}
