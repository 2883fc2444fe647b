package store

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/raft"
	"ordeal/world"
)

// TestOutboxMemory checks that reusing the outbox's buffers does not modify packets that were
// already taken.
func TestOutboxMemory(t *testing.T) {
	t.Parallel()
	a, b := world.Addr{Node: 1}, world.Addr{Node: 2}
	var box outbox
	gather := func(region uint64, to ...world.Addr) []world.Send {
		for _, addr := range to {
			box.add(addr, &ordealpb.RaftMessage{RegionId: region, Message: []byte("message")})
		}
		return box.take(nil, packetHeader{clusterID: 1})
	}
	regions := func(sends []world.Send) (of []uint64) {
		for _, s := range sends {
			p := &ordealpb.StorePacket{}
			require.NoError(t, proto.Unmarshal(s.Payload, p))
			for _, m := range p.GetRaft() {
				of = append(of, m.GetRegionId())
			}
		}
		return of
	}
	first := gather(1, b, a, b)
	require.Equal(t, []world.Addr{b, a}, []world.Addr{first[0].To, first[1].To}, "packets are in order of first use")
	second := gather(2, a)
	require.Len(t, second, 1, "a store with no messages gets no packet")
	require.Equal(t, []uint64{2}, regions(second))
	require.Equal(t, []uint64{1, 1, 1}, regions(first))
	require.Empty(t, box.take(nil, packetHeader{clusterID: 1}))
}

// TestOutboxMixedMessages checks that Raft messages and other messages share a packet.
func TestOutboxMixedMessages(t *testing.T) {
	t.Parallel()
	to := world.Addr{Node: 1}
	var box outbox
	box.packet(to, 0).SnapshotAcks = []*ordealpb.SnapshotAck{{Id: 3}}
	box.add(to, &ordealpb.RaftMessage{RegionId: 7})
	sends := box.take(nil, packetHeader{clusterID: 1})
	require.Len(t, sends, 1)
	p := &ordealpb.StorePacket{}
	require.NoError(t, proto.Unmarshal(sends[0].Payload, p))
	require.Equal(t, uint64(7), p.GetRaft()[0].GetRegionId())
	require.Equal(t, uint64(3), p.GetSnapshotAcks()[0].GetId())
}

// TestOutboxReusesBuffers checks that encodings remain valid when their buffer grows, and that a
// reused packet retains nothing from its previous use.
func TestOutboxReusesBuffers(t *testing.T) {
	t.Parallel()
	to := world.Addr{Node: 1}
	var box outbox
	box.packet(to, 0).SnapshotAcks = []*ordealpb.SnapshotAck{{Id: 3}}
	box.add(to, &ordealpb.RaftMessage{Message: box.encode(&raft.Message{Context: []byte("old")})})
	box.take(nil, packetHeader{clusterID: 1})

	const messages = 100
	for i := range uint64(messages) {
		box.add(to, &ordealpb.RaftMessage{Message: box.encode(&raft.Message{Term: &i})})
	}
	p := &ordealpb.StorePacket{}
	require.NoError(t, proto.Unmarshal(box.take(nil, packetHeader{clusterID: 1})[0].Payload, p))
	require.Empty(t, p.GetSnapshotAcks())
	require.Len(t, p.GetRaft(), messages)
	for i, m := range p.GetRaft() {
		msg := &raft.Message{}
		require.NoError(t, proto.Unmarshal(m.GetMessage(), msg))
		require.EqualValues(t, i, msg.GetTerm())
	}
}

// TestOutboxSplitsPackets checks that a large burst to one store is split into several packets.
func TestOutboxSplitsPackets(t *testing.T) {
	t.Parallel()
	const each, regions = packetMax/2 + 1, 7
	to := world.Addr{Node: 1}
	other := world.Addr{Node: 2}
	var box outbox
	for id := range uint64(regions) {
		box.add(to, &ordealpb.RaftMessage{RegionId: id + 1, Message: make([]byte, each)})
	}
	box.add(other, &ordealpb.RaftMessage{RegionId: 1})
	for range regions {
		p := box.packet(to, each)
		p.SnapshotChunks = append(p.SnapshotChunks, &ordealpb.SnapshotChunk{Data: make([]byte, each)})
	}
	messages := 0
	chunks := 0
	for _, s := range box.take(nil, packetHeader{clusterID: 1}) {
		require.Less(t, len(s.Payload), packetMax+each+1024)
		p := &ordealpb.StorePacket{}
		require.NoError(t, proto.Unmarshal(s.Payload, p))
		for _, m := range p.GetRaft() {
			if s.To == to {
				messages++
				require.EqualValues(t, messages, m.GetRegionId(), "messages must stay in order")
			}
		}
		chunks += len(p.GetSnapshotChunks())
	}
	require.Equal(t, regions, messages)
	require.Equal(t, regions, chunks)
}
