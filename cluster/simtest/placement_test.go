package simtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/pdpb"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// placementFixture is a placement with a manual clock and one region on stores 1, 2 and 3.
type placementFixture struct {
	*placement
	at     world.Time
	region *metapb.Region
}

func newPlacementFixture() *placementFixture {
	p := &placementFixture{
		at:     world.Time(time.Hour),
		region: &metapb.Region{Id: 7, RegionEpoch: &metapb.RegionEpoch{ConfVer: 3, Version: 1}},
	}
	p.placement = newPlacement(func() world.Time { return p.at })
	for i := range uint64(3) {
		p.region.Peers = append(p.region.Peers, &metapb.Peer{Id: 11 + i, StoreId: 1 + i})
	}
	p.onRegionChanged(p.region)
	p.startCounting()
	return p
}

// move adds one peer and removes another a second later.
func (p *placementFixture) move(kind schedule.Kind, from *metapb.Peer, to *metapb.Peer) {
	p.onOperatorStarted(&schedule.Operator{Region: 7, Kind: kind, Start: p.at, Steps: []schedule.Step{
		schedule.AddPeer{Store: to.GetStoreId(), PeerID: to.GetId()},
		schedule.RemovePeer{Store: from.GetStoreId(), PeerID: from.GetId()},
	}}, schedule.Input{Snapshot: p.snapshot(nil, nil)}, nil)
	next := func(peers []*metapb.Peer) {
		p.at = p.at.Add(time.Second)
		e := p.region.GetRegionEpoch()
		p.region = &metapb.Region{
			Id:          7,
			RegionEpoch: &metapb.RegionEpoch{ConfVer: e.GetConfVer() + 1, Version: e.GetVersion()},
			Peers:       peers,
		}
		p.onRegionChanged(p.region)
	}
	next(append(p.region.GetPeers(), to))
	var rest []*metapb.Peer
	for _, m := range p.region.GetPeers() {
		if m.GetId() != from.GetId() {
			rest = append(rest, m)
		}
	}
	next(rest)
}

// snapshot returns PD's view of five stores and the region. The stores in down are unresponsive,
// and the peers in pending lag.
func (p *placementFixture) snapshot(down []uint64, pending []*metapb.Peer) *core.Snapshot {
	c := core.NewCluster(core.Liveness{DisconnectAfter: time.Second, DownAfter: time.Minute})
	now := world.Time(time.Hour)
	for id := uint64(1); id <= 5; id++ {
		if err := c.PutStore(&metapb.Store{Id: id, Address: string(rune('a' + id))}, now); err != nil {
			panic(err)
		}
		if err := c.HeartbeatStore(&pdpb.StoreStats{StoreId: id}, now); err != nil {
			panic(err)
		}
	}
	later := now.Add(2 * time.Second)
	for id := uint64(1); id <= 5; id++ {
		alive := true
		for _, d := range down {
			alive = alive && d != id
		}
		if !alive {
			continue
		}
		if err := c.HeartbeatStore(&pdpb.StoreStats{StoreId: id}, later); err != nil {
			panic(err)
		}
	}
	if _, err := c.ProcessHeartbeat(&core.RegionInfo{
		Region:  p.region,
		Leader:  p.region.GetPeers()[0],
		Term:    1,
		Pending: pending,
	}); err != nil {
		panic(err)
	}
	return c.View(later)
}

func peerOn(id, store uint64) *metapb.Peer { return &metapb.Peer{Id: id, StoreId: store} }

func TestPlacementFindsMovesBackAndForth(t *testing.T) {
	t.Parallel()
	p := newPlacementFixture()
	p.move(schedule.KindBalanceRegion, p.region.GetPeers()[2], peerOn(21, 4))
	require.Equal(t, 1, p.moves)
	require.Empty(t, p.violations)
	p.move(schedule.KindBalanceRegion, peerOn(21, 4), peerOn(22, 3))
	require.Equal(t, 2, p.moves)
	require.Len(t, p.violations, 1)
	require.Contains(t, p.violations[0].why.String(), "region 7 was moved off store 3")
}

// TestPlacementIgnoresOtherMoves checks that a region may move back after an unrelated change, and
// that only balancing moves are counted.
func TestPlacementIgnoresOtherMoves(t *testing.T) {
	t.Parallel()
	p := newPlacementFixture()
	p.move(schedule.KindBalanceRegion, p.region.GetPeers()[2], peerOn(21, 4))
	p.move(schedule.KindReplica, p.region.GetPeers()[1], peerOn(22, 5))
	p.move(schedule.KindBalanceRegion, peerOn(21, 4), peerOn(23, 3))
	p.move(schedule.KindReplica, peerOn(23, 3), peerOn(24, 4))
	require.Empty(t, p.violations)
	require.Equal(t, 2, p.moves)
	require.Equal(t, 4, p.others)
}

func TestPlacementFindsUnsafeOperators(t *testing.T) {
	t.Parallel()
	p := newPlacementFixture()
	peers := p.region.GetPeers()
	plan := func(kind schedule.Kind, steps ...schedule.Step) *schedule.Operator {
		return &schedule.Operator{Region: 7, Kind: kind, Steps: steps}
	}
	add := schedule.AddPeer{Store: 4, PeerID: 21}
	remove := schedule.RemovePeer{Store: 3, PeerID: 13}
	for _, c := range []struct {
		plan    *schedule.Operator
		down    []uint64
		pending []*metapb.Peer
		want    string
	}{
		{plan: plan(schedule.KindBalanceRegion, add, remove)},
		{plan: plan(schedule.KindBalanceRegion, add, remove), pending: peers[2:]},
		{plan: plan(schedule.KindBalanceRegion, add, remove), pending: peers[1:2], want: "peer s2:12 is not healthy"},
		{plan: plan(schedule.KindReplica, add, remove), pending: peers[1:2]},
		{plan: plan(schedule.KindReplica, add, remove), down: []uint64{4}, want: "store 4 is not up"},
		{plan: plan(schedule.KindReplica, remove), down: []uint64{2}, want: "only 1 of 2 voters would be healthy"},
		{
			plan: plan(schedule.KindBalanceLeader, schedule.TransferLeader{From: 1, To: 2}),
			down: []uint64{2},
			want: "it transfers leadership to peer s2:12, which is not healthy",
		},
		{plan: &schedule.Operator{Region: 8, Steps: []schedule.Step{add}}, want: "unknown region"},
	} {
		require.Equal(t, c.want, unsafeReason(c.plan, p.snapshot(c.down, c.pending)))
	}
}

// TestPlacementCountsRunningOperators checks that running operators count as finished, so that a
// second region does not follow the first to the emptier store.
func TestPlacementCountsRunningOperators(t *testing.T) {
	t.Parallel()
	p := newPlacementFixture()
	s := p.snapshot(nil, nil)
	move := &schedule.Operator{Region: 7, Kind: schedule.KindBalanceRegion, Steps: []schedule.Step{
		schedule.AddPeer{Store: 4, PeerID: 21}, schedule.RemovePeer{Store: 3, PeerID: 13},
	}}
	require.Empty(t, overshootReason(move, s, nil))
	require.Equal(t, "after all running operators finish, store 3 would have 0 MiB and store 4 would have 1",
		overshootReason(move, s, []*schedule.Operator{move}))
	back := &schedule.Operator{
		Region: 7,
		Kind:   schedule.KindReplica,
		Steps:  []schedule.Step{schedule.AddPeer{Store: 3, PeerID: 22}},
	}
	require.Empty(t, overshootReason(move, s, []*schedule.Operator{move, back}))
	lead := &schedule.Operator{
		Region: 7,
		Kind:   schedule.KindBalanceLeader,
		Steps:  []schedule.Step{schedule.TransferLeader{From: 1, To: 2}},
	}
	require.Equal(t, "after all running operators finish, store 1 would have 0 leaders and store 2 would have 1",
		overshootReason(lead, s, []*schedule.Operator{lead}))
	require.Empty(t, overshootReason(lead, s, nil))
}

func TestUnevenStores(t *testing.T) {
	t.Parallel()
	require.Empty(t, describeImbalance([]int{45, 45, 49, 41, 45, 45}, nil))
	require.Equal(t, "store 3 has 50 of 270; counts of all 6 stores: [45 45 50 40 45 45]",
		describeImbalance([]int{45, 45, 50, 40, 45, 45}, nil))
	require.Empty(t, describeImbalance([]int{2, 1, 1, 0, 1, 1}, nil), "a difference of one is allowed")
	require.Empty(t, describeImbalance([]int{45, 0, 45, 45}, []world.NodeID{2}))
	require.NotEmpty(t, describeImbalance([]int{3, 1, 1, 0, 0, 1}, nil))
}

// TestPlacementChecksNewLeaders checks that a new PD leader must not consider stores down for
// heartbeats missed before its election.
func TestPlacementChecksNewLeaders(t *testing.T) {
	t.Parallel()
	snapshotWith := func(lastHeartbeat world.Time) *core.Snapshot {
		c := core.NewCluster(core.Liveness{DisconnectAfter: time.Second, DownAfter: time.Minute})
		require.NoError(t, c.PutStore(&metapb.Store{Id: 1, Address: "a"}, lastHeartbeat))
		return c.View(world.Time(time.Hour))
	}
	p := newPlacementFixture()
	p.onNewLeader(snapshotWith(world.Time(time.Hour)))
	require.Empty(t, p.violations)
	p.onNewLeader(snapshotWith(0))
	require.Len(t, p.violations, 1)
	require.Same(t, checkNewPDLeader, p.violations[0].check)
	require.EqualValues(t, "a new leader considers store 1 down before it could receive a heartbeat",
		p.violations[0].why.String())
}

func TestOperatorsForEvictedStores(t *testing.T) {
	t.Parallel()
	hand := schedule.TransferLeader{From: 1, To: 2}
	plan := func(kind schedule.Kind, steps ...schedule.Step) string {
		return leadsEvictedStore(&schedule.Operator{Region: 7, Kind: kind, Steps: steps}, []uint64{2})
	}
	require.Equal(t, "leaders are being evicted from store 2", plan(schedule.KindBalanceLeader, hand))
	require.Empty(t, plan(schedule.KindBalanceLeader, schedule.TransferLeader{From: 2, To: 1}))
	require.Empty(t, plan(schedule.KindReplica, hand), "a replica operator may have no other candidate")
	require.Empty(t,
		plan(schedule.KindHotRegion, schedule.AddPeer{Store: 4, PeerID: 21}, hand,
			schedule.RemovePeer{Store: 1, PeerID: 11}))
}

func TestOperatorsThatRemoveFirst(t *testing.T) {
	t.Parallel()
	add := schedule.AddPeer{Store: 4, PeerID: 21}
	remove := schedule.RemovePeer{Store: 1, PeerID: 11}
	plan := func(peers int, steps ...schedule.Step) string {
		return underReplicates(&schedule.Operator{Region: 7, Steps: steps}, peers, 3)
	}
	require.Empty(t, plan(3, add, remove))
	require.Contains(t, plan(3, remove, add), "leaves 2 of 3 peers")
	require.Empty(t, plan(4, remove), "the region has a surplus peer")
	require.Contains(t, plan(2, remove, add), "leaves 1 of 2 peers")
}
