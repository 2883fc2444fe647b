package store

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/world"
)

// TestFilterPacket checks that each message in a packet is passed, held or dropped independently.
func TestFilterPacket(t *testing.T) {
	t.Parallel()
	to := world.Addr{Node: 1}
	var box outbox
	for region := range uint64(3) {
		box.add(to, &ordealpb.RaftMessage{RegionId: 1 + region})
	}
	box.packet(to, 0).SnapshotChunks = []*ordealpb.SnapshotChunk{{RegionId: 4, Id: 7}, {RegionId: 4, Id: 8}}
	packet := box.take(nil, packetHeader{clusterID: 1})[0].Payload

	sent, kept := FilterPacket(packet, func(event.Message) FilterAction { return FilterPass })
	require.Equal(t, packet, sent)
	require.Nil(t, kept)
	sent, kept = FilterPacket(packet, func(event.Message) FilterAction { return FilterDrop })
	require.Nil(t, sent)
	require.Nil(t, kept)

	// Hold region 1 and snapshot stream 8, and drop region 2. Region 3 and stream 7 pass.
	sent, kept = FilterPacket(packet, func(l event.Message) FilterAction {
		require.Equal(t, l.Region == 4, l.Kind == event.MessageSnapshot)
		switch {
		case l.Region == 1 || l.Stream == 8:
			return FilterHold
		case l.Region == 2:
			return FilterDrop
		}
		return FilterPass
	})
	now := &ordealpb.StorePacket{}
	require.NoError(t, proto.Unmarshal(sent, now))
	later := &ordealpb.StorePacket{}
	require.NoError(t, proto.Unmarshal(kept, later))
	require.Equal(t, uint64(3), now.GetRaft()[0].GetRegionId())
	require.Equal(t, uint64(7), now.GetSnapshotChunks()[0].GetId())
	require.Equal(t, uint64(1), later.GetRaft()[0].GetRegionId())
	require.Equal(t, uint64(8), later.GetSnapshotChunks()[0].GetId())
	require.Len(t, now.GetRaft(), 1)
	require.Len(t, later.GetRaft(), 1)
}
