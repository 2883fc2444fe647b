package store

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// manualStore is a store that is stepped by hand. Its PD has three members.
type manualStore struct {
	t *testing.T
	s *Store
	// contacted lists the members contacted since the last check. ids lists the request IDs.
	contacted []world.NodeID
	ids       []uint64
	now       world.Time
}

func newManualStore(t *testing.T) *manualStore {
	disk := simdisk.New()
	t.Cleanup(func() { require.NoError(t, disk.Close()) })
	cfg := DefaultConfig()
	cfg.StoreID = 1
	cfg.PD = []world.Addr{{Node: 100}, {Node: 101}, {Node: 102}}
	eng, err := disk.Open()
	require.NoError(t, err)
	s, err := New(cfg, world.Env{Addr: world.Addr{Node: 1}, Rand: rand.New(rand.NewPCG(1, 2)), Nonce: 1 << 32}, eng)
	require.NoError(t, err)
	l := &manualStore{t: t, s: s}
	l.step()
	return l
}

func (m *manualStore) step(in ...world.Event) {
	var out world.Effects
	m.s.Step(m.now, in, &out)
	for _, b := range out.Barriers {
		out.Sends = append(out.Sends, b.Then...)
	}
	for _, s := range out.Sends {
		req := &ordealpb.PDRequest{}
		require.NoError(m.t, proto.Unmarshal(s.Payload, req))
		m.contacted = append(m.contacted, s.To.Node)
		if req.GetId() != 0 {
			m.ids = append(m.ids, req.GetId())
		}
	}
	for _, b := range out.Barriers {
		m.step(world.Event{Kind: world.EventSynced, Token: b.Token})
	}
}

// advanceTicks advances n ticks and returns the members that the store contacted.
func (m *manualStore) advanceTicks(n int) []world.NodeID {
	m.contacted = nil
	for range n {
		m.step(world.Event{Kind: world.EventTimer, Token: tokenTick})
	}
	return m.contacted
}

// deliver delivers a PD message to the store.
func (m *manualStore) deliver(resp *ordealpb.PDResponse) {
	payload, err := proto.Marshal(&ordealpb.StorePacket{Pd: resp})
	require.NoError(m.t, err)
	m.step(world.Event{Kind: world.EventMessage, Payload: payload})
}

func notLeader(id uint64, leader string) *ordealpb.PDResponse {
	return &ordealpb.PDResponse{Id: id, NotLeader: &ordealpb.NotPDLeader{Leader: leader}}
}

func heartbeatResponse() *ordealpb.PDResponse {
	return &ordealpb.PDResponse{
		Body: &ordealpb.PDResponse_StoreHeartbeat{StoreHeartbeat: &pdpb.StoreHeartbeatResponse{}},
	}
}

func TestPDLeaderDiscovery(t *testing.T) {
	t.Parallel()
	l := newManualStore(t)
	every := l.s.cfg.StoreHeartbeatTicks
	require.Equal(t, []world.NodeID{100}, l.contacted, "the store must register")

	// The member names another leader. The store retries there on the next tick.
	l.deliver(notLeader(l.ids[0], "102/0"))
	require.Equal(t, []world.NodeID{102}, l.advanceTicks(1), "an unregistered store sends only its registration")
	require.Len(t, l.ids, 2)
	l.deliver(&ordealpb.PDResponse{
		Id:   l.ids[1],
		Body: &ordealpb.PDResponse_PutStore{PutStore: &pdpb.PutStoreResponse{}},
	})
	require.True(t, l.s.pd.registered)
	l.advanceTicks(1)

	// A response has no effect if it names no leader, an unknown member or the current member.
	for _, leader := range []string{"", "77/0", "102/0"} {
		l.deliver(notLeader(0, leader))
		require.Equal(t, world.NodeID(102), l.s.pd.finder.Leader().Node)
	}
	// The store stays with a member that responds to its heartbeats, and otherwise moves to the
	// next.
	for range 3 {
		l.deliver(heartbeatResponse())
		for _, to := range l.advanceTicks(every) {
			require.Equal(t, world.NodeID(102), to)
		}
	}
	// A command from another member does not count as a heartbeat response.
	for range every + 1 {
		l.deliver(&ordealpb.PDResponse{
			Body: &ordealpb.PDResponse_RegionHeartbeat{RegionHeartbeat: &pdpb.RegionHeartbeatResponse{RegionId: 1}},
		})
		l.advanceTicks(1)
	}
	require.Equal(t, world.NodeID(100), l.s.pd.finder.Leader().Node)
	l.advanceTicks(2 * every)
	require.Equal(t, world.NodeID(101), l.s.pd.finder.Leader().Node, "the store must keep trying members")
}

func TestPDMemberUpdate(t *testing.T) {
	t.Parallel()
	l := newManualStore(t)
	every := l.s.cfg.StoreHeartbeatTicks
	list := &ordealpb.PDMembers{
		Version: 2,
		LastId:  104,
		Members: []*ordealpb.PDMember{
			{Id: 101}, {Id: 103}, {Id: 104, Learner: true},
		},
	}
	no := notLeader(l.ids[0], "103/0")
	no.PdMembers = list
	l.deliver(no)
	require.Equal(t, []world.NodeID{103}, l.advanceTicks(1))
	l.advanceTicks(1)

	// An older member list is ignored, and a newer one does not change the current member.
	older := &ordealpb.PDMembers{Version: 1, Members: []*ordealpb.PDMember{{Id: 100}}}
	l.deliver(&ordealpb.PDResponse{PdMembers: older})
	require.Equal(t, world.NodeID(103), l.s.pd.finder.Leader().Node)
	l.deliver(&ordealpb.PDResponse{PdMembers: &ordealpb.PDMembers{
		Version: 3,
		Members: []*ordealpb.PDMember{
			{Id: 103}, {Id: 104},
		},
	}})
	require.Equal(t, world.NodeID(103), l.s.pd.finder.Leader().Node)
	tried := false
	for range 3 * every {
		l.advanceTicks(1)
		tried = tried || l.s.pd.finder.Leader().Node == 104
	}
	require.True(t, tried, "the next member must be tried after a timeout")
}

func TestPDMemberUpdateInCommand(t *testing.T) {
	t.Parallel()
	l := newManualStore(t)
	var learned uint64
	event.On(&l.s.cfg.Events.PDMembersLearned, func(e event.PDMembersLearned) {
		learned = e.Members.GetVersion()
	})
	payload, err := proto.Marshal(&ordealpb.StorePacket{Pd: &ordealpb.PDResponse{
		PdMembers: &ordealpb.PDMembers{Version: 5, Members: []*ordealpb.PDMember{{Id: 110}}},
		Body: &ordealpb.PDResponse_RegionHeartbeat{
			RegionHeartbeat: &pdpb.RegionHeartbeatResponse{RegionId: FirstRegion},
		},
	}})
	require.NoError(t, err)
	l.step(world.Event{Kind: world.EventMessage, Payload: payload})
	l.advanceTicks(1)
	require.Equal(t, world.NodeID(110), l.s.pd.finder.Leader().Node)
	require.Equal(t, uint64(5), learned)
}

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
