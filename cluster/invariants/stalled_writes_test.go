package invariants

import (
	"testing"
	"time"

	"ordeal/internal/event"
	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

func TestStalledWrites(t *testing.T) {
	t.Parallel()
	busy, elsewhere := region.ServerIsBusy("not now"), region.RegionNotFound(7)
	waiting := func(leader world.NodeID, writes int) func(int) fakeView {
		all := threePeers(7, leader)
		for i := range all {
			all[i].PendingWrites = writes
		}
		return func(int) fakeView { return fakeView{peers: all, mayElect: []uint64{1, 2, 3}} }
	}
	// If set, a rejected write and an executed write each occur once per second.
	pollWith := func(refused *errorpb.Error, executed bool, see func(int) fakeView) func(*Observer) {
		return func(v *Observer) {
			pollView(v, func(s int) fakeView {
				if refused != nil {
					v.WriteReplied.Publish(event.WriteReplied{Region: 7, RegionError: refused})
				}
				if executed {
					v.WriteReplied.Publish(event.WriteReplied{Region: 7})
				}
				return see(s)
			})
		}
	}
	runScenarios(t, []scenario{
		{"leader rejects writes", checkStalledWrites, pollWith(busy, false, waiting(1, 0))},
		{"leader leaves writes pending", checkStalledWrites, pollWith(nil, false, waiting(1, 1))},
		{"no leader after a recent start", checkStalledWrites, pollWith(busy, false, func(s int) fakeView {
			now, up := waiting(0, 0)(s), event.Machine{Uptime: time.Second, Healthy: true}
			now.machines = map[world.NodeID]event.Machine{1: up, 2: up, 3: up}
			return now
		})},
		{"one follower is down, and the other needs a snapshot", nil, pollWith(busy, false, func(s int) fakeView {
			now := waiting(1, 1)(s)
			now.peers = now.peers[:2]
			now.peers[0].Last, now.peers[0].Truncated = 20, 10
			return now
		})},
		{"some writes succeed", nil, pollWith(busy, true, waiting(1, 1))},
		{"no writes requested", nil, pollWith(nil, false, waiting(1, 0))},
		{"writes sent to the wrong region", nil, pollWith(elsewhere, false, waiting(1, 0))},
		{"intermittent message loss", nil, pollWith(busy, false, func(s int) fakeView {
			now := waiting(1, 1)(s)
			now.faulty = s%2 == 1
			return now
		})},
	})
}
