package state

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/proto/metapb"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// placementFixture is a placement with a manual clock and one region on stores 1, 2 and 3.
type placementFixture struct {
	*Placement
	at     world.Time
	region *metapb.Region
}

func newPlacementFixture() *placementFixture {
	p := &placementFixture{
		at:     world.Time(time.Hour),
		region: &metapb.Region{Id: 7, RegionEpoch: &metapb.RegionEpoch{ConfVer: 3, Version: 1}},
	}
	p.Placement = newPlacement(func() world.Time { return p.at })
	for i := range uint64(3) {
		p.region.Peers = append(p.region.Peers, &metapb.Peer{Id: 11 + i, StoreId: 1 + i})
	}
	p.onRegionChanged(p.region)
	p.StartCounting()
	return p
}

// move adds one peer and removes another a second later.
func (p *placementFixture) move(kind schedule.Kind, from *metapb.Peer, to *metapb.Peer) {
	p.onOperatorStarted(&schedule.Operator{Region: 7, Kind: kind, Start: p.at, Steps: []schedule.Step{
		schedule.AddPeer{Store: to.GetStoreId(), PeerID: to.GetId()},
		schedule.RemovePeer{Store: from.GetStoreId(), PeerID: from.GetId()},
	}})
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

func peerOn(id, store uint64) *metapb.Peer { return &metapb.Peer{Id: id, StoreId: store} }

func TestPlacementFindsMovesBackAndForth(t *testing.T) {
	t.Parallel()
	p := newPlacementFixture()
	p.move(schedule.KindBalanceRegion, p.region.GetPeers()[2], peerOn(21, 4))
	require.Equal(t, 1, p.Moves)
	require.Empty(t, p.violations)
	p.move(schedule.KindBalanceRegion, peerOn(21, 4), peerOn(22, 3))
	require.Equal(t, 2, p.Moves)
	require.Len(t, p.violations, 1)
	require.Contains(t, p.violations[0].Message, "region 7 was moved off s3")
	require.Equal(t, checkMovesBack.Title, p.violations[0].Check)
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
	require.Equal(t, 2, p.Moves)
	require.Equal(t, 4, p.Others)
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
	require.Equal(t, checkNewPDLeader.Title, p.violations[0].Check)
	require.EqualValues(t, "a new leader considers s1 down before it could receive a heartbeat",
		p.violations[0].Message)
}
