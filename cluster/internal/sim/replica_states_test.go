package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/nemesis/target"
	"ordeal/world"
)

func TestStatesOfReplica(t *testing.T) {
	t.Parallel()
	descriptor := func(version, confVer uint64) *metapb.Region {
		return &metapb.Region{
			RegionEpoch: &metapb.RegionEpoch{Version: version, ConfVer: confVer},
			Peers:       []*metapb.Peer{{Id: 11, StoreId: 1}, {Id: 12, StoreId: 2}},
		}
	}
	known := &regionChanges{
		newest: descriptor(5, 3), splitAt: 4, mergeAt: 5, confChangeAt: 3,
		leader: 2, lastTermLed: map[world.NodeID]uint64{1: 6, 2: 7},
	}
	leader := event.PeerStatus{Region: known.newest, Peer: 12, Truncated: 10, Commit: 20, Last: 20, LastTerm: 7}
	for _, tc := range []struct {
		name   string
		change func(*event.PeerStatus)
		want   []target.ReplicaState
	}{
		{"current", func(*event.PeerStatus) {}, nil},
		{"one entry behind", func(r *event.PeerStatus) { r.Commit, r.Last = 19, 19 }, nil},
		{
			"behind the leader's log", func(r *event.PeerStatus) { r.Commit, r.Last = 9, 9 },
			[]target.ReplicaState{target.ReplicaLagging, target.ReplicaOutrun},
		},
		{
			"between a split and a merge", func(r *event.PeerStatus) { r.Region = descriptor(4, 2) },
			[]target.ReplicaState{target.ReplicaMissedConf, target.ReplicaMissedMerge},
		},
		{
			"with a tail of its own term", func(r *event.PeerStatus) { r.Last, r.LastTerm = 21, 6 },
			[]target.ReplicaState{target.ReplicaDeposed},
		},
		{
			"before its first snapshot", func(r *event.PeerStatus) { *r = event.PeerStatus{Peer: 11} },
			[]target.ReplicaState{target.ReplicaUninitialized},
		},
	} {
		follower := leader
		follower.Peer = 11
		tc.change(&follower)
		require.Equal(t, tc.want, statesOfReplica(1, follower, leader, known), tc.name)
	}
}
