package store

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/engine"
	"ordeal/internal/event"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/world"
)

// manualStore is a store of two shards that is stepped by hand. Its PD has three members.
type manualStore struct {
	t *testing.T
	n *Node
	// to are the members that got messages since the last check, by shard; ids are the open questions.
	to  [2][]world.NodeID
	ids []uint64
	now world.Time
}

func newLonely(t *testing.T) *manualStore {
	disk := engine.NewSimDisk()
	t.Cleanup(func() { require.NoError(t, disk.Close()) })
	cfg := DefaultConfig()
	cfg.StoreID, cfg.PD = 1, []world.Addr{{Node: 100}, {Node: 101}, {Node: 102}}
	eng, err := disk.Open()
	require.NoError(t, err)
	var envs []world.Env
	for i := range uint16(2) {
		envs = append(envs, world.Env{Addr: world.Addr{Node: 1, Actor: i}, Rand: rand.New(rand.NewPCG(1, 2)), Nonce: 1 << 32})
	}
	n, err := Open(cfg, envs, eng)
	require.NoError(t, err)
	l := &manualStore{t: t, n: n}
	l.step(0)
	l.step(1)
	return l
}

func (l *manualStore) step(shard int, in ...world.Event) {
	var out world.Effects
	l.n.shards[shard].Step(l.now, in, &out)
	for _, b := range out.Barriers {
		out.Sends = append(out.Sends, b.Then...)
	}
	for _, s := range out.Sends {
		req := &ordealpb.PDRequest{}
		require.NoError(l.t, proto.Unmarshal(s.Payload, req))
		l.to[shard] = append(l.to[shard], s.To.Node)
		if req.GetId() != 0 {
			l.ids = append(l.ids, req.GetId())
		}
	}
	for _, b := range out.Barriers {
		l.step(shard, world.Event{Kind: world.EventSynced, Token: b.Token})
	}
}

// ticks lets time pass and returns the members that the registrar has contacted.
func (l *manualStore) ticks(n int) []world.NodeID {
	l.to = [2][]world.NodeID{}
	for range n {
		for shard := range l.n.shards {
			l.step(shard, world.Event{Kind: world.EventTimer, Token: tokenTick})
		}
	}
	return l.to[l.registrar()]
}

func (l *manualStore) registrar() int { return l.n.shards[0].cfg.shardOf(FirstRegion) }

// say delivers a message of a member to the registrar.
func (l *manualStore) say(resp *ordealpb.PDResponse) {
	payload, err := proto.Marshal(&ordealpb.StorePacket{Pd: resp})
	require.NoError(l.t, err)
	l.step(l.registrar(), world.Event{Kind: world.EventMessage, Payload: payload})
}

func notLeader(id uint64, leader string) *ordealpb.PDResponse {
	return &ordealpb.PDResponse{Id: id, NotLeader: &ordealpb.NotPDLeader{Leader: leader}}
}

func heard() *ordealpb.PDResponse {
	return &ordealpb.PDResponse{Body: &ordealpb.PDResponse_StoreHeartbeat{StoreHeartbeat: &pdpb.StoreHeartbeatResponse{}}}
}

func TestStoresFindTheLeaderOfPD(t *testing.T) {
	t.Parallel()
	l := newLonely(t)
	r, other := l.registrar(), 1-l.registrar()
	every := l.n.shards[r].cfg.StoreHeartbeatTicks
	require.Equal(t, []world.NodeID{100}, l.to[r], "the store is to be registered")

	// The member names another one. The store contacts that one with the next tick, and asks it again.
	l.say(notLeader(l.ids[0], "102/0"))
	require.Equal(t, []world.NodeID{102}, l.ticks(1), "registration; a store that is not registered has nothing else to say")
	require.Len(t, l.ids, 2)
	l.say(&ordealpb.PDResponse{Id: l.ids[1], Body: &ordealpb.PDResponse_PutStore{PutStore: &pdpb.PutStoreResponse{}}})
	require.True(t, l.n.shards[r].pd.registered)
	l.ticks(1)
	require.Equal(t, world.NodeID(102), l.n.shards[other].pd.finder.Leader().Node, "the other shard was told")

	// An answer has no effect if it names no leader, a stranger, or the member that the store talks to.
	for _, leader := range []string{"", "77/0", "102/0"} {
		l.say(notLeader(0, leader))
		require.Equal(t, world.NodeID(102), l.n.shards[r].pd.finder.Leader().Node)
	}
	// The store stays with a member that answers its heartbeats. If it does not, the next member gets the next
	// heartbeat.
	for range 3 {
		l.say(heard())
		for _, to := range l.ticks(every) {
			require.Equal(t, world.NodeID(102), to)
		}
	}
	// A command of another member is no answer to a heartbeat.
	for range every + 1 {
		l.say(&ordealpb.PDResponse{Body: &ordealpb.PDResponse_RegionHeartbeat{RegionHeartbeat: &pdpb.RegionHeartbeatResponse{RegionId: 1}}})
		l.ticks(1)
	}
	require.Equal(t, world.NodeID(100), l.n.shards[r].pd.finder.Leader().Node)
	l.ticks(2 * every)
	require.Equal(t, world.NodeID(101), l.n.shards[r].pd.finder.Leader().Node, "and so on")
	l.ticks(1)
	require.Equal(t, world.NodeID(101), l.n.shards[other].pd.finder.Leader().Node)
}

func TestStoresLearnNewMembersOfPD(t *testing.T) {
	t.Parallel()
	l := newLonely(t)
	r, other := l.registrar(), 1-l.registrar()
	every := l.n.shards[r].cfg.StoreHeartbeatTicks
	list := &ordealpb.PDMembers{Version: 2, LastId: 104, Members: []*ordealpb.PDMember{
		{Id: 101}, {Id: 103}, {Id: 104, Learner: true},
	}}
	no := notLeader(l.ids[0], "103/0")
	no.PdMembers = list
	l.say(no)
	require.Equal(t, []world.NodeID{103}, l.ticks(1))
	l.ticks(1)
	require.Equal(t, world.NodeID(103), l.n.shards[other].pd.finder.Leader().Node, "the other shard was told")

	// An older list changes nothing, and a newer one leaves the store with the member that it talks to.
	older := &ordealpb.PDMembers{Version: 1, Members: []*ordealpb.PDMember{{Id: 100}}}
	l.say(&ordealpb.PDResponse{PdMembers: older})
	require.Equal(t, world.NodeID(103), l.n.shards[r].pd.finder.Leader().Node)
	l.say(&ordealpb.PDResponse{PdMembers: &ordealpb.PDMembers{Version: 3, Members: []*ordealpb.PDMember{
		{Id: 103}, {Id: 104},
	}}})
	require.Equal(t, world.NodeID(103), l.n.shards[r].pd.finder.Leader().Node)
	tried := false
	for range 3 * every {
		l.ticks(1)
		tried = tried || l.n.shards[r].pd.finder.Leader().Node == 104
	}
	require.True(t, tried, "nobody answers, so the next one is tried")
}

func TestSilentStoresHearOfNewMembersOfPD(t *testing.T) {
	t.Parallel()
	l := newLonely(t)
	r := l.registrar()
	require.NotZero(t, r, "PD knows the address of the first shard only")
	var learned uint64
	l.n.shards[r].cfg.Events.PDMembersLearned.On(func(e event.PDMembersLearned) {
		learned = e.Members.GetVersion()
	})
	payload, err := proto.Marshal(&ordealpb.StorePacket{Pd: &ordealpb.PDResponse{
		PdMembers: &ordealpb.PDMembers{Version: 5, Members: []*ordealpb.PDMember{{Id: 110}}},
		Body: &ordealpb.PDResponse_RegionHeartbeat{
			RegionHeartbeat: &pdpb.RegionHeartbeatResponse{RegionId: FirstRegion},
		},
	}})
	require.NoError(t, err)
	l.step(0, world.Event{Kind: world.EventMessage, Payload: payload})
	l.ticks(1)
	require.Equal(t, world.NodeID(110), l.n.shards[r].pd.finder.Leader().Node)
	require.Equal(t, uint64(5), learned)
}
