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
	waiting := func(leader world.NodeID, writes int) func(int) view {
		all := threeOf(7, leader)
		for i := range all {
			all[i].Waiting = writes
		}
		return func(int) view { return view{peers: all, free: []uint64{1, 2, 3}} }
	}
	// If set, a rejected write and an executed write each occur once per second.
	look := func(refused *errorpb.Error, carriedOut bool, see func(int) view) func(*Observer) {
		return func(v *Observer) {
			pollView(v, func(s int) view {
				if refused != nil {
					v.WriteAnswered.Publish(event.WriteAnswered{Region: 7, Refused: refused})
				}
				if carriedOut {
					v.WriteAnswered.Publish(event.WriteAnswered{Region: 7})
				}
				return see(s)
			})
		}
	}
	runScenarios(t, []scenario{
		{"leader rejects writes", checkStalledWrites, look(busy, false, waiting(1, 0))},
		{"leader leaves writes pending", checkStalledWrites, look(nil, false, waiting(1, 1))},
		{"no leader after a recent start", checkStalledWrites, look(busy, false, func(s int) view {
			now, up := waiting(0, 0)(s), event.Machine{Up: time.Second, Healthy: true}
			now.machines = map[world.NodeID]event.Machine{1: up, 2: up, 3: up}
			return now
		})},
		{"one follower is down, and the other needs a snapshot", nil, look(busy, false, func(s int) view {
			now := waiting(1, 1)(s)
			now.peers = now.peers[:2]
			now.peers[0].Last, now.peers[0].Truncated = 20, 10
			return now
		})},
		{"some writes succeed", nil, look(busy, true, waiting(1, 1))},
		{"no writes requested", nil, look(nil, false, waiting(1, 0))},
		{"writes sent to the wrong region", nil, look(elsewhere, false, waiting(1, 0))},
		{"intermittent message loss", nil, look(busy, false, func(s int) view {
			now := waiting(1, 1)(s)
			now.faulty = s%2 == 1
			return now
		})},
	})
}
