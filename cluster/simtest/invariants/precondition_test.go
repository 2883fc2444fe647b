package invariants

import (
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/raft"
	"ordeal/world"
)

// The regions of a fixture, in key order. The peer of region r on store s has the ID 10*r+s.
const (
	leftID   = 1
	middleID = 2
	rightID  = 3
)

// fixture is a cluster of three stores and three regions, whose leaders on store 1 have applied
// entry 6. Only the preconditions are enforced.
type fixture struct{ *preconditions }

func newFixture() fixture {
	ob := New(nil, &event.Bus{})
	ob.Bus = &event.Bus{}
	f := fixture{preconditions: newPreconditions(ob)}
	bounds := [][]byte{nil, keyA, keyB, nil}
	for s := world.NodeID(1); s <= 3; s++ {
		event.Publish(&f.Configured, event.Configured{
			Store:              s,
			ElectionTicks:      10,
			MergeBytesMax:      1 << 20,
			MessagesPerTurnMax: 2,
			LeaseReads:         true,
			Txn:                true,
		})
		for id := uint64(leftID); id <= rightID; id++ {
			members := []*metapb.Peer{peerOn(1, 10*id+1), peerOn(2, 10*id+2), peerOn(3, 10*id+3)}
			desc := regionAt(id, bounds[id-1], bounds[id], 1, 1, members)
			event.Publish(&f.RegionChanged, event.RegionChanged{Store: s, Region: desc})
			f.peer(s, id).hard.term = 6
			event.Publish(&f.Elected, event.Elected{Store: 1, Region: id, Term: 6})
			event.Publish(&f.Appended, event.Appended{Store: s, Region: id, Index: 6, Term: 6})
			event.Publish(&f.Applied, event.Applied{Store: s, Region: id, Index: 6, Term: 6})
		}
	}
	return f
}

// action publishes events in a fixture.
type action func(fixture)

// payload encodes an admin command for the current epoch of a region.
func (f fixture) payload(id uint64, body proto.Message) event.Payload {
	admin := wire.Wrap(&ordealpb.AdminCommand{}, body)
	data := wire.Marshal(&ordealpb.Command{Epoch: f.replica(1, id).region.GetRegionEpoch(), Admin: admin})
	if admin.GetChangePeerV2() == nil {
		return event.Payload{Data: data}
	}
	const contextField = 3 // of the Raft library's ConfChangeV2
	tag := protowire.AppendTag(nil, contextField, protowire.BytesType)
	return event.Payload{Data: protowire.AppendBytes(tag, data), ConfChange: true}
}

// begin appends an entry on store 1 and starts to apply it.
func (f fixture) begin(id uint64, p event.Payload) {
	index := f.replica(1, id).applied.index + 1
	e := event.Appended{Store: 1, Region: id, Index: index, Term: 6, Hash: xxhash.Sum64(p.Data), Payload: p}
	f.onAppended(e)
	event.Publish(&f.Appended, e)
	event.Publish(&f.Applied, event.Applied(e))
}

func proposes(id uint64, body proto.Message) action {
	return func(f fixture) {
		event.Publish(&f.EntryProposed, event.EntryProposed{Store: 1, Region: id, Payload: f.payload(id, body)})
	}
}

func applies(id uint64, body proto.Message) action {
	return func(f fixture) {
		f.begin(id, f.payload(id, body))
		f.adopt(1, f.replica(1, id).prediction.region)
	}
}

// prepares proposes or applies a PrepareMerge.
func prepares(how func(uint64, proto.Message) action, source, target uint64) action {
	return func(f fixture) {
		how(source, &ordealpb.PrepareMergeCommand{MinIndex: 6, Target: f.replica(1, target).region})(f)
	}
}

// commits proposes or applies a CommitMerge of the left region that carries the given entries.
func commits(how func(uint64, proto.Message) action, indexes ...uint64) action {
	return func(f fixture) {
		c := &ordealpb.CommitMergeCommand{Source: f.replica(1, leftID).region, CommitIndex: 7}
		for _, index := range indexes {
			c.Entries = append(c.Entries, wire.Marshal(&raft.Entry{Index: &index}))
		}
		how(middleID, c)(f)
	}
}

func receives(p *ordealpb.StorePacket) action {
	return func(f fixture) { event.Publish(&f.PacketReceived, event.PacketReceived{Store: 1, Packet: p}) }
}

func destroys(store world.NodeID) action {
	return func(f fixture) {
		event.Publish(&f.TombstoneWritten, event.TombstoneWritten{Store: store, Region: leftID, Peer: 10 + uint64(store)})
		event.Publish(&f.Load, event.Load{Store: store})
	}
}

func limitsMerges(size uint64) action {
	return func(f fixture) { f.stores[1].MergeBytesMax = size }
}

func waits(ticks int) action {
	return func(f fixture) {
		for range ticks {
			event.Publish(&f.Ticked, event.Ticked{Store: 1})
		}
	}
}

// changeOf returns a change of the given peers, which is joint if there are several.
func changeOf(kind pdpb.ConfChangeType, ids ...uint64) *ordealpb.ChangePeerV2Request {
	c := &ordealpb.ChangePeerV2Request{}
	for _, id := range ids {
		c.Changes = append(c.Changes, &ordealpb.ChangePeerRequest{ChangeType: kind, Peer: peerOn(id%10, id)})
	}
	return c
}

func compactTo(index uint64) proto.Message { return &ordealpb.CompactLogCommand{CompactIndex: index} }

const (
	addVoter   = pdpb.ConfChangeType_AddNode
	addLearner = pdpb.ConfChangeType_AddLearnerNode
	removePeer = pdpb.ConfChangeType_RemoveNode
)

// These actions concern the left region.
var (
	freezes            = prepares(applies, leftID, middleID)
	becomesJoint       = applies(leftID, changeOf(addLearner, 12, 13))
	advances           = applies(leftID, &ordealpb.ComputeHashCommand{})
	isReelected        = func(f fixture) { f.peer(1, leftID).hard.term++ }
	follows            = func(f fixture) { f.replica(1, leftID).leaderTerm = 0 }
	namesStaleTarget   = func(f fixture) { f.stores[1].recordMergeTarget(regionOf(middleID)) }
	learnsOfQuarantine = receives(&ordealpb.StorePacket{Raft: []*ordealpb.RaftMessage{{
		RegionId: leftID,
		FromPeer: peerOn(2, 12),
		ToPeer:   peerOn(1, 11),
		Extra:    &ordealpb.ExtraMessage{Body: &ordealpb.ExtraMessage_Quarantined{Quarantined: &ordealpb.Quarantined{}}},
	}}})
)

// expectObjection checks that only the last action violates c, with a message that contains want.
// If c is nil, no action may cause a violation.
func expectObjection(t *testing.T, c *check, want string, actions ...action) {
	t.Run(want, func(t *testing.T) {
		f := newFixture()
		for _, do := range actions {
			require.Empty(t, f.Violations())
			do(f)
		}
		if c == nil {
			require.Empty(t, f.Violations())
			return
		}
		require.Len(t, f.Violations(), 1)
		require.Equal(t, c.Title, f.Violations()[0].Check)
		require.Contains(t, f.Violations()[0].Message, want)
		requireWellFormed(t, f.Violations()[0])
	})
}

func TestPrepareMergePreconditions(t *testing.T) {
	t.Parallel()
	prepare := prepares(proposes, leftID, middleID)
	grows := applies(middleID, changeOf(addLearner, 24))
	expectObjection(t, nil, "", prepare)
	expectObjection(t, checkProposal, "no replica of the target", proposes(leftID, &ordealpb.PrepareMergeCommand{}))
	expectObjection(t, checkProposal, "region is frozen", freezes, prepare)
	expectObjection(t, checkProposal, "itself frozen", prepares(applies, middleID, rightID), prepare)
	expectObjection(t, checkProposal, "not adjacent", prepares(proposes, rightID, leftID))
	expectObjection(t, checkProposal, "joint", becomesJoint, prepare)
	expectObjection(t, checkProposal, "number of peers", grows, prepare)
	expectObjection(t, checkProposal, "no counterpart", applies(middleID, changeOf(addLearner, 23)), prepare)
	expectObjection(t, checkProposal, "uninitialized", grows, applies(leftID, changeOf(addLearner, 14)), prepare)
	expectObjection(t, checkProposal, "is compacted", advances, applies(leftID, compactTo(7)), prepare)
	expectObjection(t, checkProposal, "quarantine", learnsOfQuarantine, prepare)
	expectObjection(t, checkProposal, "no entry of its term", isReelected, prepare)
	expectObjection(t, checkProposal, "an admin command", advances, freezes)
	expectObjection(t, checkProposal, "request was for the target", namesStaleTarget, prepare)
}

func TestMergeOutcomePreconditions(t *testing.T) {
	t.Parallel()
	declines := applies(middleID, &ordealpb.RefuseMergeCommand{})
	expectObjection(t, nil, "", freezes, commits(proposes, 7))
	expectObjection(t, checkProposal, "did not freeze", commits(proposes))
	expectObjection(t, checkProposal, "prepared for", freezes, declines, commits(proposes))
	expectObjection(t, checkProposal, "lacks entry 7", freezes, commits(proposes, 6))
	expectObjection(t, checkProposal, "carries more", limitsMerges(0), freezes, commits(proposes, 6, 7))
	expectObjection(t, checkProposal, "uninitialized",
		applies(middleID, changeOf(addLearner, 24)), freezes, commits(proposes))

	rollback := proposes(leftID, &ordealpb.RollbackMergeCommand{CommitIndex: 7})
	expectObjection(t, nil, "", freezes, declines, rollback)
	expectObjection(t, checkProposal, "not frozen by", rollback)
	expectObjection(t, checkProposal, "can still commit", freezes, rollback)
	expectObjection(t, checkProposal, "has committed", freezes, commits(applies), rollback)

	learns := func(outcome ordealpb.MergeAnswer_Outcome) action {
		a := &ordealpb.MergeAnswer{SourceId: leftID, CommitIndex: 7, Outcome: outcome}
		return receives(&ordealpb.StorePacket{MergeAnswers: []*ordealpb.MergeAnswer{a}})
	}
	expectObjection(t, checkMergeMessage, "did not freeze", learns(ordealpb.MergeAnswer_NOT_MERGED))
	expectObjection(t, checkMergeMessage, "can still commit", freezes, learns(ordealpb.MergeAnswer_NOT_MERGED))
	expectObjection(t, checkMergeMessage, "no merge has committed", freezes, learns(ordealpb.MergeAnswer_MERGED))
	expectObjection(t, checkMergeMessage, "record differs",
		freezes, commits(applies), learns(ordealpb.MergeAnswer_MERGED))
	queries := []*ordealpb.MergeQuery{{SourceId: leftID, CommitIndex: 7, FromPeer: peerOn(1, 11)}}
	expectObjection(t, checkMergeMessage, "has all entries",
		freezes, receives(&ordealpb.StorePacket{MergeQueries: queries}))
	misstates := func(q *ordealpb.MergeQuery) action {
		q.SourceId, q.Commit = leftID, &ordealpb.CommitMergeCommand{CommitIndex: 7}
		return receives(&ordealpb.StorePacket{MergeQueries: []*ordealpb.MergeQuery{q}})
	}
	expectObjection(t, checkMergeMessage, "commit_index is 0, want 7", freezes, misstates(&ordealpb.MergeQuery{}))
	expectObjection(t, checkMergeMessage, "source_version is 0, want 2",
		freezes, misstates(&ordealpb.MergeQuery{CommitIndex: 7}))
	expectObjection(t, checkMergeMessage, "target is wrong",
		freezes, misstates(&ordealpb.MergeQuery{CommitIndex: 7, SourceVersion: 2}))
	expectObjection(t, checkMergeMessage, "itself a query", func(f fixture) {
		payload := wire.Marshal(&ordealpb.StorePacket{MergeQueries: queries})
		in := world.Event{Kind: world.EventMessage, From: world.Addr{Node: 1}, Payload: payload}
		event.Publish(&f.TurnEnded, event.TurnEnded{Store: 1, Input: []world.Event{in}})
	})
}

func TestConfChangePreconditions(t *testing.T) {
	t.Parallel()
	remove := proposes(leftID, changeOf(removePeer, 13))
	appendsChange := func(f fixture) {
		change := event.Payload{ConfChange: true}
		event.Publish(&f.Appended, event.Appended{Store: 1, Region: leftID, Index: 7, Term: 6, Payload: change})
	}
	expectObjection(t, nil, "", remove)
	expectObjection(t, checkProposal, "no healthy quorum", learnsOfQuarantine, remove)
	expectObjection(t, checkProposal, "no healthy quorum", advances, applies(leftID, compactTo(7)), remove)
	expectObjection(t, checkProposal, "empty change", becomesJoint, remove)
	expectObjection(t, checkProposal, "is pending", appendsChange, remove)
	expectObjection(t, checkProposal, "no entry of its term", isReelected, remove)
	expectObjection(t, checkProposal, "lose its vote", proposes(leftID, changeOf(addLearner, 11)))
	expectObjection(t, checkProposal, "no peer in a joint role", proposes(leftID, changeOf(addLearner, 14, 15)))
	expectObjection(t, checkProposal, "shares its ID", proposes(leftID, changeOf(addLearner, 93)))
	expectObjection(t, checkProposal, "not a member", proposes(leftID, changeOf(removePeer, 14)))
	expectObjection(t, checkProposal, "already has", proposes(leftID, changeOf(addVoter, 13)))
	replace := changeOf(addVoter, 13, 14)
	replace.Changes[0].ChangeType = removePeer
	expectObjection(t, checkProposal, "must be demoted", proposes(leftID, replace))

	demoted := applies(leftID, changeOf(addLearner, 13))
	promote := proposes(leftID, changeOf(addVoter, 13))
	expectObjection(t, nil, "", demoted, promote)
	expectObjection(t, checkProposal, "learner 13 is quarantined or in need of a snapshot",
		demoted, advances, applies(leftID, compactTo(8)), promote)

	transfer := func(f fixture) {
		event.Publish(&f.LeaderTransferStarted, event.LeaderTransferStarted{Store: 1, Region: leftID, Term: 6, Peer: 13})
	}
	expectObjection(t, nil, "", transfer)
	expectObjection(t, checkTransfer, "not a voter", demoted, transfer)
	expectObjection(t, checkTransfer, "no entry of its term", isReelected, transfer)
	expectObjection(t, checkTransfer, "not the leader", follows, transfer)
}

func TestSplitAndCompactionPreconditions(t *testing.T) {
	t.Parallel()
	split := func(key string, ids ...uint64) action {
		children := []*ordealpb.NewRegion{{SplitKey: []byte(key), PeerIds: ids}}
		return proposes(leftID, &ordealpb.SplitCommand{Regions: children})
	}
	expectObjection(t, nil, "", split("0", 41, 42, 43))
	expectObjection(t, checkProposal, "joint", becomesJoint, split("0", 41, 42, 43))
	expectObjection(t, checkProposal, "not strictly inside", split("a", 41, 42, 43))
	expectObjection(t, checkProposal, "creates no region", proposes(leftID, &ordealpb.SplitCommand{}))
	expectObjection(t, checkProposal, "2 peer IDs", split("0", 41, 42))
	expectObjection(t, checkProposal, "no entry of its term",
		isReelected, proposes(leftID, &ordealpb.CollectGarbageCommand{}))

	compact := proposes(leftID, compactTo(7))
	expectObjection(t, checkProposal, "not applied", compact)
	expectObjection(t, nil, "", advances, compact)
}

func TestEntryEffects(t *testing.T) {
	t.Parallel()
	bump := &ordealpb.RefuseMergeCommand{}
	begins := func(f fixture) { f.begin(leftID, f.payload(leftID, bump)) }
	beginsStale := func(f fixture) {
		stale := f.payload(leftID, &ordealpb.CollectGarbageCommand{})
		applies(leftID, bump)(f)
		f.begin(leftID, stale)
	}
	finishesUnchanged := func(f fixture) {
		unchanged := f.replica(2, leftID).region
		event.Publish(&f.EntryFinished, event.EntryFinished{Store: 1, Region: unchanged, Truncated: raft.InitialIndex})
	}
	writes := func(f fixture) { event.Publish(&f.Wrote, event.Wrote{Store: 1, Region: leftID}) }
	expectObjection(t, nil, "", advances, writes, finishesUnchanged)
	expectObjection(t, checkEntryEffect, "region_epoch.version is 1, want 2", begins, finishesUnchanged)
	expectObjection(t, checkEntryEffect, "must have no effect", beginsStale, finishesUnchanged)
	expectObjection(t, checkEntryEffect, "truncated index is 5, want 6", applies(leftID, compactTo(6)), finishesUnchanged)
	expectObjection(t, checkEntryEffect, "is for version 1", beginsStale, writes)
	expectObjection(t, checkEntryEffect, "frozen", freezes, begins, writes)
	expectObjection(t, checkEntryEffect, "was removed", applies(leftID, changeOf(removePeer, 11)), begins, writes)
}

func TestPeerPreconditions(t *testing.T) {
	t.Parallel()
	removed := applies(leftID, changeOf(removePeer, 11))
	expectObjection(t, nil, "", removed, destroys(1))
	expectObjection(t, checkDestruction, "which is a member", freezes, destroys(1))
	expectObjection(t, checkDestruction, "yet to absorb", freezes, commits(applies), destroys(1), destroys(2))

	hibernates := func(f fixture) {
		event.Publish(&f.Hibernated, event.Hibernation{Store: 1, Region: leftID, Leader: true})
	}
	appends := func(f fixture) { event.Publish(&f.Appended, event.Appended{Store: 1, Region: leftID, Index: 7}) }
	expectObjection(t, checkHibernation, "frozen", hibernates, freezes, hibernates)
	expectObjection(t, checkHibernation, "not applied", appends, hibernates)
	expectObjection(t, checkHibernation, "joint", becomesJoint, hibernates)
	expectObjection(t, checkHibernation, "no entry of its term", isReelected, hibernates)

	reads := func(f fixture) {
		get := &kvrpcpb.RawGetRequest{Context: &kvrpcpb.Context{RegionEpoch: &metapb.RegionEpoch{Version: 1}}}
		event.Publish(&f.ReadExecuted, event.ReadExecuted{Store: 1, Region: leftID, Request: wire.Wrap(&ordealpb.Request{}, get)})
	}
	expectObjection(t, checkReadable, "is for version 1", reads, freezes, reads)
	expectObjection(t, checkReadable, "was removed", removed, reads)
	expectObjection(t, checkReadable, "no replica", removed, destroys(1), reads)
}

func TestMergeGapSize(t *testing.T) {
	t.Parallel()
	merges := prepares(proposes, leftID, middleID)
	expectObjection(t, checkProposal, "more than 1 B", advances, limitsMerges(100), merges, limitsMerges(1), merges)
}
