package harness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker/health"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// listedNodes is a target that only lists its nodes.
type listedNodes struct {
	target.Target
	nodes []target.Node
}

func (l *listedNodes) Nodes() []target.Node { return l.nodes }

// listedRegions implements target.RegionMap.
type listedRegions []target.Region

func (l listedRegions) Regions() []target.Region { return l }

// votersFor returns the voters of each group that a key needs at a time.
func votersFor(l *quorumLog, key string, at world.Time) (all [][]world.NodeID) {
	for _, g := range l.all {
		if g.From <= at && (g.To == 0 || at < g.To) && (g.Holds == nil || g.Holds(key)) {
			all = append(all, g.Voters)
		}
	}
	return all
}

func TestQuorumsOfMembers(t *testing.T) {
	t.Parallel()
	system := &listedNodes{nodes: []target.Node{
		{ID: 1}, {ID: 2}, {ID: 3},
		{ID: 4, Role: target.RolePD}, {ID: 5, Role: target.RolePD}, {ID: 6, Role: target.RolePD, Service: "s3"},
		{ID: 7, Role: target.RoleClient},
	}}
	var l quorumLog
	l.poll(system, second)
	system.nodes = system.nodes[1:]
	l.poll(system, 2*second)
	require.Len(t, l.nodes, 6)
	require.Equal(t, [][]world.NodeID{{1, 2, 3}, {4, 5}, {6}}, votersFor(&l, "a", 0))
	require.Equal(t, [][]world.NodeID{{1, 2, 3}, {4, 5}, {6}, {2, 3}}, votersFor(&l, "a", second), "between samples")
	require.Equal(t, [][]world.NodeID{{4, 5}, {6}, {2, 3}}, votersFor(&l, "a", 2*second))
}

func TestQuorumsOmitNonVoters(t *testing.T) {
	t.Parallel()
	var l quorumLog
	l.poll(&listedNodes{nodes: []target.Node{{ID: 1}, {ID: 2, NonVoter: true}, {ID: 3}}}, second)
	require.Equal(t, [][]world.NodeID{{1, 3}}, votersFor(&l, "a", 0))
	require.True(t, l.nodes[1].NonVoter)
}

func TestLeaderIsKnownBetweenSamplesThatAgree(t *testing.T) {
	t.Parallel()
	regions := listedRegions{{ID: 1, Peers: []target.Peer{{Store: 1}, {Store: 2}, {Store: 3}}}}
	var l quorumLog
	for i, leader := range []world.NodeID{1, 1, 0, 2, 3, 3} {
		regions[0].Leader = leader
		l.poll(target.With(new(listedNodes), regions), world.Time(i+1)*second)
	}
	want := []health.Leadership{{Node: 1, From: second, To: 2 * second}, {Node: 3, From: 5 * second}}
	require.Equal(t, want, l.all[0].Leaders)
}

func TestQuorumsOfRegions(t *testing.T) {
	t.Parallel()
	joint := []target.Peer{{Store: 3}, {Store: 4, Demoting: true}, {Store: 5, Promoting: true}}
	regions := listedRegions{
		{ID: 1, End: []byte("m"), Peers: []target.Peer{{Store: 1}, {Store: 2, Learner: true}}},
		{ID: 2, Start: []byte("m"), Joint: true, Peers: joint},
	}
	system := target.With(new(listedNodes), regions)
	var l quorumLog
	l.poll(system, second)
	regions[0].Merging = true
	l.poll(system, 2*second)
	require.Equal(t, [][]world.NodeID{{1}}, votersFor(&l, "a", 0))
	require.Equal(t, [][]world.NodeID{{3, 4}, {3, 5}}, votersFor(&l, "z", 2*second))
	require.Equal(t, [][]world.NodeID{{1}, {3, 4}, {3, 5}}, votersFor(&l, "a", 2*second), "a merge needs the neighbor")

	regions[1].Awaits, regions[1].Waiting = []uint64{1}, []world.NodeID{3}
	l.poll(system, 3*second)
	regions[1].Awaits = nil
	l.poll(system, 4*second)
	require.Equal(t, [][]world.NodeID{{3, 4}, {3, 5}, {1}, {1}}, votersFor(&l, "z", 3*second), "a split needs the parent")
	require.Equal(t, &health.Child{Voters: []world.NodeID{3, 5}, Waiting: []world.NodeID{3}}, l.all[len(l.all)-1].Child)
	require.Equal(t, [][]world.NodeID{{3, 4}, {3, 5}}, votersFor(&l, "z", 4*second), "until it is applied")
}
