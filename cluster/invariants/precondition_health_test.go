package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/raft"
)

// hearsHealth makes the leader of the left region accept a message of a peer with the given report.
func hearsHealth(from uint64, m *ordealpb.RaftMessage) action {
	return func(f fixture) {
		m.RegionId, m.FromPeer, m.ToPeer = leftID, peerOn(from%10, from), peerOn(1, 11)
		event.Publish(&f.MessageAccepted, event.PeerMessage{Store: 1, Peer: 11, Envelope: m, Raft: &raft.Message{}})
	}
}

func TestDecisionsAboutSpace(t *testing.T) {
	t.Parallel()
	watches := func(f fixture) { f.watchHealth() }
	isLow := func(peer uint64) action {
		return hearsHealth(peer, &ordealpb.RaftMessage{Disk: ordealpb.DiskState_LOW})
	}
	rejects := func(f fixture) { event.Publish(&f.SpaceLacked, event.PeerAction{Store: 1, Region: leftID}) }
	accepts := func(f fixture) {
		ctx := &kvrpcpb.Context{RegionId: leftID, Peer: peerOn(1, 11), RegionEpoch: f.replica(1, leftID).region.RegionEpoch}
		put := wire.Wrap(&ordealpb.Request{}, &kvrpcpb.RawPutRequest{Context: ctx})
		event.Publish(&f.RequestStarted, event.RequestStarted{Store: 1, Request: put, Context: ctx})
	}
	expectObjection(t, checkHealthDecision, "no voter lacks space",
		watches, measuresSpace(99), rejects, measuresSpace(150), rejects)
	expectObjection(t, checkHealthDecision, "a majority has space",
		watches, waits(1), isLow(12), rejects, hearsHealth(13, &ordealpb.RaftMessage{}), rejects)
	expectObjection(t, checkHealthDecision, "no majority has reported", watches, isLow(12), accepts, isLow(13), accepts)
}

func TestHandovers(t *testing.T) {
	t.Parallel()
	watches := func(f fixture) {
		f.stores[1].StoreHeartbeatTicks = 2
		f.watchHealth()
	}
	handsOver := func(f fixture) {
		f.replica(1, leftID).transfer.to = 12
		event.Publish(&f.HandedOver, event.PeerAction{Store: 1, Region: leftID})
	}
	losesPD := func(f fixture) { f.stores[1].health.unacknowledged = 5 }
	syncsIn := func(millis uint32) action {
		return hearsHealth(12, &ordealpb.RaftMessage{SyncMillis: millis, ReachesPd: true})
	}
	expectObjection(t, checkHealthDecision, "store 2 is no healthier",
		watches, syncsSlowly, findsDiskSlow, syncsIn(50), handsOver, syncsIn(51), handsOver)
	expectObjection(t, checkHealthDecision, "no healthier", watches, losesPD, syncsIn(1), waits(7), handsOver)
	expectObjection(t, nil, "", watches, losesPD, syncsIn(1), waits(8), handsOver)
}
