package store

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/engine/simdisk"
	"ordeal/internal/event"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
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
	l.s.cfg.Events.PDMembersLearned.On(func(e event.PDMembersLearned) {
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
