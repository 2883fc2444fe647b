package invariants

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/codec"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// writeKey publishes a write of a message to a store's disk.
func writeKey(v *Observer, store world.NodeID, commit uint64, key []byte, value proto.Message) {
	event.Publish(&v.KeyWritten, event.KeyWritten{Store: store, Commit: commit, Key: key, Value: wire.Marshal(value)})
}

// writeRegion publishes a write of the state of a store's peer in r.
func writeRegion(v *Observer, store world.NodeID, commit uint64, r *metapb.Region) {
	state := &ordealpb.RegionLocalState{Region: r, Peer: region.FindPeer(r, uint64(store))}
	writeKey(v, store, commit, engine.RegionStateKey(r.GetId()), state)
}

// writeVote publishes a write of a hard state.
func writeVote(v *Observer, store world.NodeID, commit, region, term, vote uint64) {
	var value []byte
	for i, n := range []uint64{term, vote} {
		value = codec.AppendNumber(value, protowire.EncodeTag(protowire.Number(i+1), protowire.VarintType), n)
	}
	event.Publish(&v.KeyWritten, event.KeyWritten{Store: store, Commit: commit, Key: engine.HardStateKey(region), Value: value})
}

// TestDiskModel follows a replica's term through a sync, a power loss and a wipe.
func TestDiskModel(t *testing.T) {
	t.Parallel()
	v := New(nil, &event.Bus{})
	durable := uint64(0)
	v.WatchDisks(func(world.NodeID) (uint64, uint64) { return 3, durable })
	durableTerm := func() uint64 { return v.replicaOnDisk(1, 7).durable.term }
	for commit := uint64(1); commit <= 3; commit++ {
		writeVote(v, 1, commit, 7, 10+commit, 0)
	}
	require.Zero(t, durableTerm())
	durable = 1
	require.Equal(t, uint64(11), durableTerm())

	event.Publish(&v.DiskRecovered, event.DiskRecovered{Store: 1, Commit: 2})
	require.Equal(t, uint64(12), durableTerm())
	durable = 3
	require.Equal(t, uint64(12), durableTerm(), "another commit has reused the number of the lost one")

	require.False(t, v.hasLostDisk(1))
	event.Publish(&v.DiskWiped, event.DiskWiped{Store: 1})
	require.Zero(t, durableTerm())
	require.True(t, v.hasLostDisk(1))
}

// TestDiskModelTermOfTruncatedLog checks that the start of the log implies a term, as in raft.Open.
func TestDiskModelTermOfTruncatedLog(t *testing.T) {
	t.Parallel()
	v := New(nil, &event.Bus{})
	writeVote(v, 1, 1, 7, 5, 2)
	writeKey(v, 1, 1, engine.ApplyStateKey(7), &ordealpb.ApplyState{TruncatedTerm: 5})
	require.Equal(t, &diskReplica{term: 5, vote: 2}, v.replicaOnDisk(1, 7).latest())
	writeKey(v, 1, 2, engine.ApplyStateKey(7), &ordealpb.ApplyState{TruncatedTerm: 9})
	require.Equal(t, &diskReplica{term: 9}, v.replicaOnDisk(1, 7).latest())
}
