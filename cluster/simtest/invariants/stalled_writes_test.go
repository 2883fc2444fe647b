package invariants

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/world"
)

// TestStalledWrites covers the invariant that a region promptly accepts writes whenever a majority
// of its voters is connected.
func TestStalledWrites(t *testing.T) {
	t.Parallel()
	busy := region.ServerIsBusy("not now")
	elsewhere := region.RegionNotFound(7)
	// waiting returns a constant view with the given leader (0 for none) and pending writes per
	// peer.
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
					event.Publish(&v.WriteReplied, event.WriteReplied{Region: 7, RegionError: refused})
				}
				if executed {
					event.Publish(&v.WriteReplied, event.WriteReplied{Region: 7})
				}
				return see(s)
			})
		}
	}
	with := func(impaired ...world.Impairment) func(*Observer) {
		return pollWith(nil, false, func(s int) fakeView {
			now := waiting(1, 1)(s)
			now.impaired, now.mayElect = impaired, nil
			return now
		})
	}
	paused := world.Impairment{Kind: world.NodePaused, Node: 1}
	runScenarios(t, []scenario{
		{name: "the followers keep a paused leader", check: checkStalledWrites, do: with(paused)},
		{name: "a paused leader is the only link between its followers", check: nil, do: with(append(cut(2, 3), paused)...)},
		{
			name:  "the followers keep a leader whose disk is stalled",
			check: checkStalledWrites,
			do:    with(world.Impairment{Kind: world.DiskImpaired, Node: 1, Halts: true}),
		},
		{name: "the leader's disk fails", check: nil, do: with(world.Impairment{Kind: world.DiskImpaired, Node: 1})},
		{name: "a follower's disk fails", check: checkStalledWrites, do: with(world.Impairment{Kind: world.DiskImpaired, Node: 2})},
		{name: "a fault holds the leader's entries", check: nil, do: with(world.Impairment{Kind: world.NodeDisturbed, Node: 1})},
		{
			name:  "the followers of a paused leader have applied the demotion of one of them",
			check: nil,
			do: pollWith(nil, false, func(s int) fakeView {
				now := waiting(1, 1)(s)
				now.impaired = []world.Impairment{paused}
				demoted := proto.CloneOf(now.peers[0].Region)
				demoted.Peers[1].Role = metapb.PeerRole_Learner
				demoted.RegionEpoch = &metapb.RegionEpoch{ConfVer: demoted.GetRegionEpoch().GetConfVer() + 1}
				now.peers[1].Region, now.peers[2].Region = demoted, demoted
				return now
			}),
		},
		{name: "leader rejects writes", check: checkStalledWrites, do: pollWith(busy, false, waiting(1, 0))},
		{name: "leader leaves writes pending", check: checkStalledWrites, do: pollWith(nil, false, waiting(1, 1))},
		{
			name:  "no leader, while the candidates change",
			check: checkStalledWrites,
			do: pollWith(busy, false, func(s int) fakeView {
				now := waiting(0, 0)(s)
				now.responsive = map[world.NodeID]time.Duration{world.NodeID(1 + s%3): 0}
				return now
			}),
		},
		{
			name:  "one follower is down, and the other needs a snapshot",
			check: nil,
			do: pollWith(busy, false, func(s int) fakeView {
				now := waiting(1, 1)(s)
				now.peers = now.peers[:2]
				now.peers[0].Last = 20
				now.peers[0].Truncated = 10
				return now
			}),
		},
		{name: "some writes succeed", check: nil, do: pollWith(busy, true, waiting(1, 1))},
		{name: "no writes requested", check: nil, do: pollWith(nil, false, waiting(1, 0))},
		{name: "writes sent to the wrong region", check: nil, do: pollWith(elsewhere, false, waiting(1, 0))},
		{
			name:  "intermittent message loss",
			check: nil,
			do: pollWith(busy, false, func(s int) fakeView {
				now := waiting(1, 1)(s)
				now.impaired = impairedIf(s%2 == 1, lossyLinks)
				return now
			}),
		},
	})
}
