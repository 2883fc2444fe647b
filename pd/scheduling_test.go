package pd

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// fleetStores is the number of stores in a fleet.
const fleetStores = 5

// fleet plays stores whose regions all hibernate: they report only on request, and after a leader
// transfer. They execute no other command.
type fleet struct {
	*memberHarness
	// regions holds the next heartbeat of each region. Region n has index n-1.
	regions []*pdpb.RegionHeartbeatRequest
	// due lists the regions that have yet to report.
	due []*pdpb.RegionHeartbeatRequest
	// transfers counts the leader transfers.
	transfers int
}

// newFleet returns a fleet with evenly spread peers, in which store 1 leads no region.
func newFleet(t require.TestingT, regions int) *fleet {
	f := &fleet{memberHarness: newMemberHarness(t)}
	f.bootstrapCluster(fleetStores)
	for i := range uint64(regions) {
		r := &metapb.Region{
			Id:          i + 1,
			StartKey:    fmt.Appendf(nil, "%08d", i),
			EndKey:      fmt.Appendf(nil, "%08d", i+1),
			RegionEpoch: &metapb.RegionEpoch{Version: 2, ConfVer: 3},
		}
		for _, offset := range []uint64{0, 1 + i/fleetStores%2, 3 + i/fleetStores/2%2} {
			r.Peers = append(r.Peers, &metapb.Peer{Id: 1e6 + 10*i + offset, StoreId: 1 + (i+offset)%fleetStores})
		}
		leader := r.Peers[0]
		if leader.GetStoreId() == 1 {
			leader = r.Peers[1]
		}
		f.regions = append(f.regions, &pdpb.RegionHeartbeatRequest{Region: r, Leader: leader, Term: 1, ApproximateSize: 1})
	}
	f.due = append(f.due, f.regions...)
	f.drain()
	return f
}

// deliver runs a step of the member without an audit, and reacts to its messages.
func (f *fleet) deliver(ev world.Event) {
	var out world.Effects
	f.m.Step(f.now, []world.Event{ev}, &out)
	for _, send := range out.Sends {
		cmd := wire.MustDecode[ordealpb.StorePacket](send.Payload).GetPd().GetRegionHeartbeat()
		if cmd == nil || cmd.GetChangePeer() != nil {
			continue
		}
		hb := f.regions[cmd.GetRegionId()-1]
		if to := cmd.GetTransferLeader().GetPeer(); to != nil {
			hb.Leader = to
			hb.Term++
			f.transfers++
		}
		f.due = append(f.due, hb)
	}
	for _, b := range out.Barriers {
		f.deliver(world.Event{Kind: world.EventSynced, Token: b.Token})
	}
}

// drain sends heartbeats, one per step, until none is due.
func (f *fleet) drain() {
	for len(f.due) > 0 {
		hb := f.due[0]
		f.due = f.due[1:]
		payload := marshal(wire.Wrap(&ordealpb.PDRequest{}, hb))
		f.deliver(world.Event{Kind: world.EventMessage, From: storeAddr(hb.GetLeader().GetStoreId()), Payload: payload})
	}
}

// tick sends the heartbeats of the stores from firstAlive on, and runs a scheduling tick.
func (f *fleet) tick(firstAlive uint64) {
	f.now = f.now.Add(f.cfg.ScheduleEvery)
	for id := firstAlive; id <= fleetStores; id++ {
		f.deliver(world.Event{Kind: world.EventMessage, From: storeAddr(id), Payload: marshal(storeHeartbeat(id))})
	}
	f.deliver(world.Event{Kind: world.EventTimer, Token: scheduleTickToken})
	f.drain()
}

func TestLeadersAreBalancedWithinOneTick(t *testing.T) {
	t.Parallel()
	const regions = 500
	f := newFleet(t, regions)
	f.tick(1 /* firstAlive */)
	regained := f.m.Stores()[0].Counts.Leaders
	require.InEpsilon(t, regions/fleetStores, regained, 0.05)
	require.Equal(t, regained, f.transfers)
}

// BenchmarkScheduling measures PD's time with 10,000 regions, including the encoding of messages.
func BenchmarkScheduling(b *testing.B) {
	const regions = 10_000
	b.Run("transfer", func(b *testing.B) {
		transfers := 0
		for range b.N {
			b.StopTimer()
			f := newFleet(b, regions)
			b.StartTimer()
			f.tick(1 /* firstAlive */)
			transfers += f.transfers
		}
		b.ReportMetric(float64(b.Elapsed())/float64(transfers), "ns/transfer")
	})
	// While a store is down, thousands of regions wait for repairs that never finish.
	for i, name := range []string{"healthy", "store down"} {
		firstAlive := uint64(1 + i)
		f := newFleet(b, regions)
		for range 2 * f.cfg.StoreDownAfter / f.cfg.ScheduleEvery {
			f.tick(firstAlive)
		}
		b.Run("tick/"+name, func(b *testing.B) {
			for range b.N {
				f.tick(firstAlive)
			}
		})
		b.Run("heartbeat/"+name, func(b *testing.B) {
			for i := range b.N {
				f.due = append(f.due, f.regions[i%regions])
				f.drain()
			}
		})
	}
}
