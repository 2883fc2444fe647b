package invariants

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/prototext"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/raft"
)

// envelope returns an empty message between two peers of the left region.
func envelope(from, to uint64) *ordealpb.RaftMessage {
	return &ordealpb.RaftMessage{RegionId: leftID, FromPeer: peerOn(from%10, from), ToPeer: peerOn(to%10, to)}
}

func TestMessagePreconditions(t *testing.T) {
	t.Parallel()
	message := func(from, to uint64, text string) event.PeerMessage {
		msg := &raft.Message{}
		require.NoError(t, prototext.Unmarshal([]byte(text), msg))
		return event.PeerMessage{Store: 1, Peer: 11, Envelope: envelope(from, to), Raft: msg}
	}
	accepts := func(from, to uint64, text string) action {
		return func(f fixture) { event.Publish(&f.MessageAccepted, message(from, to, text)) }
	}
	sends := func(text string) action {
		return func(f fixture) { event.Publish(&f.MessageSent, message(11, 12, text)) }
	}
	creates := func(f fixture) { event.Publish(&f.MessageCreatedPeer, message(12, 11, "type: MsgApp")) }
	expectObjection(t, checkMessage, "lacks the region's range", creates)
	expectObjection(t, checkMessage, "not addressed", accepts(12, 1, "type: MsgApp"))
	expectObjection(t, checkMessage, "was removed", accepts(14, 11, "type: MsgApp"), accepts(14, 11, "type: MsgVote"))
	expectObjection(t, checkMessage, "no snapshot", sends("type: MsgSnap"))

	endsTurn := func(f fixture) { event.Publish(&f.Load, event.Load{Store: 1}) }
	isSolicited := accepts(12, 11, "type: MsgVote")
	grants := sends("type: MsgVoteResp")
	promises := sends("type: MsgHeartbeatResp context: 'round'")
	restarts := func(f fixture) { f.stores[1].hasRestarted = true }
	expectObjection(t, nil, "", isSolicited, grants)
	expectObjection(t, checkMessage, "promise", restarts, waits(8), isSolicited, grants)
	expectObjection(t, nil, "", restarts, waits(8), isSolicited, waits(1), isSolicited, grants)
	expectObjection(t, checkMessage, "promise", waits(9), endsTurn, promises, waits(9), isSolicited, grants)
	expectObjection(t, nil, "", waits(9), endsTurn, promises, waits(10), isSolicited, grants)
	expectObjection(t, nil, "", accepts(12, 11, "type: MsgVote context: 'CampaignTransfer'"), grants)
	expectObjection(t, checkMessage, "per turn", grants, endsTurn, grants, grants, grants)
	splits := func(f fixture) {
		event.Publish(&f.Split, event.Split{Store: 1, Parts: []*metapb.Region{regionOf(leftID)}})
	}
	expectObjection(t, nil, "", grants, grants, splits, grants)

	hibernates := func(f fixture) { event.Publish(&f.Hibernated, event.Hibernation{Store: 1, Region: leftID}) }
	requestsHibernation := func(f fixture) {
		m := envelope(11, 12)
		m.Extra = wire.Wrap(&ordealpb.ExtraMessage{}, &ordealpb.Hibernate{})
		event.Publish(&f.MessageSent, event.PeerMessage{Store: 1, Peer: 11, Envelope: m})
	}
	expectObjection(t, checkMessage, "sender hibernates", hibernates, grants)
	compacts := proposes(leftID, compactTo(5))
	expectObjection(t, checkHibernation, "just proposed",
		compacts, endsTurn, requestsHibernation, compacts, requestsHibernation)
	abandonsClient := func(f fixture) {
		event.Publish(&f.Hibernated, event.Hibernation{Store: 1, Region: leftID, Pending: 1})
	}
	expectObjection(t, checkHibernation, "client awaits", abandonsClient)

	suspects := func(f fixture) {
		event.Publish(&f.PeerSuspected, event.PeerSuspected{Store: 1, Region: leftID, Peer: 11})
	}
	expectObjection(t, checkMessage, "corrupt", grants, suspects, grants)
	unaddressed := message(11, 12, "type: MsgApp")
	unaddressed.Envelope.ToPeer = nil
	expectObjection(t, checkMessage, "recipient is unknown", func(f fixture) {
		event.Publish(&f.MessageSent, unaddressed)
	})
}

func TestCommitHints(t *testing.T) {
	t.Parallel()
	campaigns := func(text string) action {
		e := event.PeerMessage{Store: 1, Peer: 11, Envelope: envelope(11, 12), Raft: &raft.Message{}}
		require.NoError(t, prototext.Unmarshal([]byte(text), e.Raft))
		return func(f fixture) { event.Publish(&f.MessageSent, e) }
	}
	expectObjection(t, checkMessage, "commit hint is index 0, want 6",
		waits(1), campaigns("type: MsgPreVote commit: 6"), campaigns("type: MsgPreVote"))
}
