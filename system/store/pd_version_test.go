package store

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/engine"
	"ordeal/internal/engine/simdisk"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/tikvpb"
	"ordeal/internal/proto/wire"
	"ordeal/internal/version"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// newLoneLeader returns a transactional store that leads the first region as its only peer.
func newLoneLeader(t *testing.T) *emptyStore {
	es := &emptyStore{t: t, disk: simdisk.New(), configure: func(c *Config) { c.Txn = true }}
	t.Cleanup(func() { require.NoError(t, es.disk.Close()) })
	es.boot()
	es.settle()
	for _, body := range []proto.Message{&pdpb.PutStoreResponse{}, &pdpb.BootstrapResponse{}} {
		resp := wire.Wrap(&ordealpb.PDResponse{Id: es.s.pd.calls[0].id}, body)
		packet := &ordealpb.StorePacket{Pd: resp, ClusterVersion: uint32(version.Current)}
		es.settle(world.Event{Kind: world.EventMessage, Payload: wire.Marshal(packet)})
	}
	require.True(t, es.s.peers[FirstRegion].group.IsLeader())
	return es
}

// settle runs turns until no barrier is pending, and returns the replies.
func (es *emptyStore) settle(in ...world.Event) (replies []*ordealpb.Response) {
	for more := true; more; more = len(in) > 0 {
		var out world.Effects
		es.s.Step(0, in, &out)
		in = nil
		for _, b := range out.Barriers {
			in = append(in, world.Event{Kind: world.EventSynced, Token: b.Token})
		}
		for _, r := range out.Replies {
			replies = append(replies, wire.MustDecode[ordealpb.Response](r.Payload))
		}
	}
	return replies
}

// withUnknownField adds a field to m that its schema lacks.
func withUnknownField[M proto.Message](m M) M {
	m.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 999, protowire.VarintType), 1))
	return m
}

// TestUnknownEntryStopsTheStore checks that a store stops with ErrIncompatible at a log entry that
// it does not fully understand, and applies no part of that entry.
func TestUnknownEntryStopsTheStore(t *testing.T) {
	t.Parallel()
	rollback := &kvrpcpb.BatchRollbackRequest{StartVersion: 1, Keys: [][]byte{[]byte("b")}}
	call := wire.Wrap(&tikvpb.BatchCommandsRequest_Request{}, withUnknownField(rollback))
	for _, tc := range []struct {
		name string
		op   *ordealpb.Op
		want string
	}{
		{
			name: "field",
			op:   withUnknownField(&ordealpb.Op{Key: []byte("b")}),
			want: "unknown field 999 in ordeal.ordealpb.Op",
		},
		{
			name: "enum value",
			op:   &ordealpb.Op{Kind: 99, Key: []byte("b")},
			want: "unknown value 99 of ordeal.ordealpb.Op.kind",
		},
		{
			name: "field of an embedded call",
			op:   &ordealpb.Op{Kind: ordealpb.Op_TXN, Key: mvcc.Encode([]byte("b")), Value: wire.Marshal(call)},
			want: "unknown field 999 in ordeal.kvrpcpb.BatchRollbackRequest",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			es := newLoneLeader(t)
			p := es.s.peers[FirstRegion]
			cmd := &ordealpb.Command{Epoch: p.region.GetRegionEpoch(), Ops: []*ordealpb.Op{{Key: []byte("a")}, tc.op}}
			require.NoError(t, p.group.Propose(0, wire.Marshal(cmd))) // as a leader with a newer build would
			es.s.markReady(p)
			err := func() (err error) {
				defer wire.Recover(&err)
				es.settle()
				return nil
			}()
			require.ErrorIs(t, err, version.ErrIncompatible)
			require.ErrorContains(t, err, tc.want)
			_, found := es.s.eng.Get(engine.DataKey([]byte("a")))
			require.False(t, found, "the first operation of the entry was applied")
		})
	}
}

func TestUnknownPartsOfRequestsStayOutOfTheLog(t *testing.T) {
	t.Parallel()
	es := newLoneLeader(t)
	p := es.s.peers[FirstRegion]
	send := func(req *ordealpb.Request) *ordealpb.Response {
		replies := es.settle(world.Event{Kind: world.EventRequest, Call: 1, Payload: wire.Marshal(req)})
		require.Len(t, replies, 1)
		return replies[0]
	}
	context := &kvrpcpb.Context{RegionId: FirstRegion, RegionEpoch: p.region.GetRegionEpoch(), Peer: p.meta}
	withUnknownField(context)

	es.s.pd.rounds.ts = 10 // as if from PD, so that the prewrite is not held
	prewrite := withUnknownField(&kvrpcpb.PrewriteRequest{
		Context:        context,
		StartVersion:   5,
		PrimaryLock:    []byte("a"),
		Mutations:      []*kvrpcpb.Mutation{withUnknownField(&kvrpcpb.Mutation{Key: []byte("a")})},
		AssertionLevel: 1, // TiKV's Fast
	})
	resp := send(wire.Wrap(&ordealpb.Request{}, prewrite))
	require.True(t, proto.Equal(&kvrpcpb.PrewriteResponse{}, resp.GetTxn().GetPrewrite()), "%v", resp)

	addLearner := func(peer *metapb.Peer) *ordealpb.AdminResponse {
		change := &ordealpb.ChangePeerRequest{ChangeType: pdpb.ConfChangeType_AddLearnerNode, Peer: peer}
		admin := wire.Wrap(&ordealpb.AdminRequest{Context: context}, change)
		return send(wire.Wrap(&ordealpb.Request{}, admin)).GetAdmin()
	}
	require.Contains(t, addLearner(&metapb.Peer{Id: 9, StoreId: 4, Role: 99}).GetError(), "unknown value 99")
	require.Len(t, addLearner(withUnknownField(&metapb.Peer{Id: 9, StoreId: 4})).GetRegions()[0].GetPeers(), 2)
}
