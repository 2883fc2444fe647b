package invariants

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/event"
	"ordeal/system/store"
	"ordeal/world"
)

func TestStalledLeaders(t *testing.T) {
	t.Parallel()
	require.Equal(t, LeaderlessMax+store.DiskStallTimeouts, StalledLeaderMax)
	stalled := map[world.NodeID]event.Machine{1: {Uptime: time.Hour, DiskFails: true, DiskStalls: true}}
	behind := func(last uint64) []event.Peer {
		all := threePeers(7, 1)
		for i := range all {
			all[i].Last = last
		}
		return all
	}
	runScenarios(t, []scenario{
		{"stalled leader does not step down", checkStalledLeader, func(v *Observer) {
			pollView(v, func(int) fakeView { return fakeView{peers: behind(9), machines: stalled} })
		}},
		{"nothing to write", nil, func(v *Observer) {
			pollView(v, func(int) fakeView { return fakeView{peers: behind(0), machines: stalled} })
		}},
		{"intermittent stall", nil, func(v *Observer) {
			pollView(v, func(s int) fakeView {
				if s%2 == 0 {
					return fakeView{peers: behind(9)}
				}
				return fakeView{peers: behind(9), machines: stalled}
			})
		}},
	})
}
