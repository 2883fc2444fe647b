package store

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/raft"
)

// pausedStream is a snapshot of three pairs from s1 to a new learner on s2, with one pair per chunk.
// The receiver has stored the first pair, and the second is held.
type pausedStream struct {
	*script
	sender, receiver *snapshots
	offer, chunk     *ordealpb.SnapshotChunk
}

// newPausedStream starts a pausedStream in a cluster with the given additional arguments.
func newPausedStream(t *testing.T, args string) pausedStream {
	s := &script{t: t}
	s.do("cluster stores=2 replicas=1 chunk=1 window=1 "+args, "fill s1 k n=3 each",
		"copy Chunk seq=0", "hold Chunk seq=2", "change region=1 add-learner=s2", "tick n=3")
	require.Len(t, s.held, 2)
	return pausedStream{
		script:   s,
		sender:   &s.machine(1).node.snapshots,
		receiver: &s.machine(2).node.snapshots,
		offer:    s.held[0].pkt.GetSnapshotChunks()[0],
		chunk:    s.held[1].pkt.GetSnapshotChunks()[0],
	}
}

// inject delivers chunks to the receiver in one packet, with valid checksums.
func (s pausedStream) inject(chunks ...*ordealpb.SnapshotChunk) {
	for _, c := range chunks {
		c.Checksum = chunkChecksum(c)
	}
	s.deliver(1, 2, &ordealpb.StorePacket{SnapshotChunks: chunks})
	s.settle()
}

// TestMalformedPairs checks that a chunk is rejected if it ends within a pair.
func TestMalformedPairs(t *testing.T) {
	t.Parallel()
	pair := appendPair(nil, []byte("key"), []byte("value"))
	for size := 1; size < len(pair); size++ {
		require.False(t, eachPair(slices.Clip(pair[:size]), func(key, value []byte) {
			require.Failf(t, "incomplete pair was accepted", "%q=%q", key, value)
		}), "%d bytes", size)
	}
}

// TestMalformedChunkIsNotStaged checks that a malformed chunk with a valid checksum ends its stream.
func TestMalformedChunkIsNotStaged(t *testing.T) {
	t.Parallel()
	s := newPausedStream(t, "ingest=0 table=1")
	s.do("hold Chunk seq=3")
	s.chunk.Data = s.chunk.GetData()[:2]
	s.inject(s.chunk)
	require.Empty(t, s.receiver.receiving)
	require.Equal(t, "s2: 0 staged tables\n", s.do("staged s2"))
}

// TestMalformedOffer checks that an offer is refused if only the start of its payload is valid.
func TestMalformedOffer(t *testing.T) {
	t.Parallel()
	s := newPausedStream(t, "")
	s.receiver.dropIncoming(FirstRegion)
	header := wire.MustDecode[ordealpb.RaftMessage](s.offer.GetHeader())
	msg := wire.MustDecode[raft.Message](header.GetMessage())
	msg.Snapshot.Data = append(msg.Snapshot.Data, 0xff)
	header.Message = wire.Marshal(msg)
	s.offer.Header = wire.Marshal(header)
	s.inject(s.offer)
	require.Empty(t, s.receiver.receiving)
	require.Zero(t, s.messageCounts["FinalAck"], "the snapshot was reported as applied")
}

// TestOfferExceedsFreeSpace checks that a store with ample space refuses a snapshot that would fill
// its disk.
func TestOfferExceedsFreeSpace(t *testing.T) {
	t.Parallel()
	s := newPausedStream(t, "")
	s.receiver.dropIncoming(FirstRegion)
	s.do("free s2 mib=200")
	s.offer.ApproximateBytes = 190 << 20
	s.inject(s.offer)
	require.Empty(t, s.receiver.receiving)

	s.offer.ApproximateBytes = 100 << 20
	s.inject(s.offer)
	require.Len(t, s.receiver.receiving, 1)
}

// TestChunkAfterLast checks that a chunk after the last does not become part of the snapshot.
func TestChunkAfterLast(t *testing.T) {
	t.Parallel()
	s := newPausedStream(t, "")
	extra := proto.CloneOf(s.chunk)
	extra.Seq = 4
	extra.Data = appendPair(nil, []byte("z"), []byte("1"))
	s.inject(extra)
	require.Equal(t, "s2: k001=1 k002=2 k003=3\n", s.do("deliver-late", "data s2"))
}

// TestChunksBeyondWindow checks that a receiver buffers no more than the largest window after a gap.
func TestChunksBeyondWindow(t *testing.T) {
	t.Parallel()
	s := newPausedStream(t, "")
	for i := range uint32(2 * SnapshotWindowMax) {
		c := proto.CloneOf(s.chunk)
		c.Seq += 1 + i
		s.inject(c)
	}
	require.Len(t, s.receiver.findIncoming(FirstRegion).early, SnapshotWindowMax-1)
}

// TestAckOfUnsentChunk checks that a sender ignores an acknowledgment of chunks that it has not sent.
func TestAckOfUnsentChunk(t *testing.T) {
	t.Parallel()
	s := newPausedStream(t, "")
	ack := s.receiver.findIncoming(FirstRegion).newAck()
	ack.Next += SnapshotWindowMax
	s.deliver(2, 1, &ordealpb.StorePacket{SnapshotAcks: []*ordealpb.SnapshotAck{ack}})
	s.settle()
	require.Contains(t, s.do("deliver-late"), "s2 applied a snapshot")
}

// TestSnapshotMessageWithoutChunks checks that a snapshot message that arrives as an ordinary Raft
// message is ignored, both during its stream and without one.
func TestSnapshotMessageWithoutChunks(t *testing.T) {
	t.Parallel()
	s := newPausedStream(t, "")
	header := wire.MustDecode[ordealpb.RaftMessage](s.offer.GetHeader())
	for range 2 {
		s.deliver(1, 2, &ordealpb.StorePacket{Raft: []*ordealpb.RaftMessage{header}})
		require.Equal(t, "s2 r1 empty, peer 10\n", s.do("regions s2"))
		require.False(t, s.receiver.peers[FirstRegion].initialized())
		s.receiver.dropIncoming(FirstRegion)
	}
}

// TestSnapshotTooLargeForBatch checks that a store at cluster version 1 refuses a snapshot that it
// cannot keep in memory.
func TestSnapshotTooLargeForBatch(t *testing.T) {
	t.Parallel()
	s := newPausedStream(t, "version=1")
	s.receiver.findIncoming(FirstRegion).bytes = batchedSnapshotBytesMax
	s.inject(s.chunk)
	require.Empty(t, s.receiver.receiving)
	require.Equal(t, "s2: \n", s.do("data s2"))
}

// TestOldStreamEnds checks that a stream releases its view at the maximum age, although it has made
// progress recently.
func TestOldStreamEnds(t *testing.T) {
	t.Parallel()
	s := newPausedStream(t, "")
	o := s.sender.sending[0]
	o.started -= snapshotAgeTicks
	s.do("tick")
	require.Zero(t, o.src.users)
}

// TestSnapshotRequestedAfterLastReady checks that a leader starts over if its group requests a
// snapshot so late in a turn that the source is released first. The proposal of a split by size
// comes that late.
func TestSnapshotRequestedAfterLastReady(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=2 replicas=1", "hold MsgAppResp", "change region=1 add-learner=s2", "tick n=3")
	leader := s.machine(1).node
	leader.transport.onRaft(s.held[0].pkt.GetRaft()[0])
	require.NotNil(t, leader.peers[FirstRegion].snapshots.source)
	leader.snapshots.endTurn()
	require.Contains(t, s.do("discard", "tick n=5"), "s2 applied a snapshot")
}

// TestSnapshotsAtTwoIndexes makes a group request snapshots at two applied indexes before its next
// Ready. The second source replaces the first, so only the second snapshot can be offered.
func TestSnapshotsAtTwoIndexes(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=4 replicas=2 in-flight=2", "hold MsgAppResp from=s3", "hold MsgAppResp from=s4",
		"change region=1 add-learner=s3", "change region=1 add-learner=s4", "tick n=3")
	rejections := s.held
	p := s.machine(1).node.peers[FirstRegion]
	s.do("discard", "drop MsgAppResp from=s3", "drop MsgAppResp from=s4", "hold MsgAppResp from=s2",
		"put s1 a 1", "put s1 b 2")

	// After each of the two puts, the group learns that one of the learners needs a snapshot.
	var sources []*snapshotSource
	event.On(&s.cfg.Events.EntryFinished, func(e event.EntryFinished) {
		if e.Store != 1 {
			return
		}
		learner := s.machines[2+len(sources)].id
		i := slices.IndexFunc(rejections, func(m inflightMessage) bool { return m.from == learner })
		p.group.Step(wire.MustDecode[raft.Message](rejections[i].pkt.GetRaft()[0].GetMessage()))
		sources = append(sources, p.snapshots.source)
	})
	s.do("mail", "deliver-late")
	require.Equal(t, "s3: \ns4: a=1 b=2\n", s.do("data s3 s4"))
	require.Equal(t, 2, s.messageCounts["Chunk"], "one offer and its data")
	for _, src := range sources {
		require.Zero(t, src.users, "the view at index %d is still open", src.at.Index)
	}
	require.Equal(t, "s3: a=1 b=2\n", s.do("tick n=3", "data s3"))
}

// TestUnreadableRangeIsNotEmpty checks that keys in a corrupt block count as data, which a snapshot
// of their range must delete.
func TestUnreadableRangeIsNotEmpty(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1", "fill s1 k n=400 each", "crash s1", "rot s1 from=k200 to=k201")
	m := s.machine(1)
	s.boot(m)
	lo, hi := engine.DataRange([]byte("k200"), []byte("k201"))
	require.Error(t, m.eng.ReadRange(lo, hi, func(_, _ []byte) bool { return false }))
	require.False(t, m.node.snapshots.isEmpty(lo, hi))
}

// TestLeakedTable checks that a staged table without an owner is reported, unless the disk has
// refused to delete it.
func TestLeakedTable(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1")
	m := s.machine(1)
	tables := m.eng.NewStaging(1)
	require.NoError(t, tables.Add([]byte("k"), []byte("v")))
	require.ErrorContains(t, m.node.snapshots.checkStaged(), "never deleted")
	m.node.snapshots.undeleted = []*engine.Staging{tables}
	require.NoError(t, m.node.snapshots.checkStaged())
}

// TestSpoolsOfVersion1 checks that a starting store deletes the chunks that an older build has left.
func TestSpoolsOfVersion1(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1")
	m := s.machine(1)
	key := engine.SpoolKey(FirstRegion, 1)
	b := m.eng.NewBatch()
	b.Put(key, []byte("chunk"))
	m.eng.Commit(b)
	s.do("crash s1 keep=all", "restart s1")
	_, found := m.eng.Get(key)
	require.False(t, found)
}
