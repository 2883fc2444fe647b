package kvclient

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/world"
)

// fakePD is a fake Proc with three PD members, on nodes 100 to 102.
type fakePD struct {
	now    world.Time
	rand   *rand.Rand
	leader world.NodeID
	down   map[world.NodeID]bool
	// hints overrides the leader hint that a follower returns.
	hints map[world.NodeID]string
	// deposed is a member that loses its leadership while it handles the request.
	deposed world.NodeID
	called  []world.NodeID
}

func newFakePD(leader world.NodeID) *fakePD {
	return &fakePD{
		rand:   rand.New(rand.NewPCG(1, 2)),
		leader: leader,
		down:   map[world.NodeID]bool{},
		hints:  map[world.NodeID]string{},
	}
}

func (m *fakePD) client(o Options) *Client {
	return New(m, []world.Addr{{Node: 100}, {Node: 101}, {Node: 102}}, o)
}

func (m *fakePD) Now() world.Time       { return m.now }
func (m *fakePD) Rand() *rand.Rand      { return m.rand }
func (m *fakePD) Sleep(d time.Duration) { m.now = m.now.Add(d) }

func (m *fakePD) Call(to world.Addr, _ []byte, timeout time.Duration) ([]byte, error) {
	m.called = append(m.called, to.Node)
	switch {
	case m.down[to.Node]:
		m.now = m.now.Add(timeout)
		return nil, world.ErrTimeout
	case to.Node != m.leader:
		hint, ok := m.hints[to.Node]
		if !ok {
			hint = world.Addr{Node: m.leader}.String()
		}
		return proto.Marshal(&ordealpb.PDResponse{
			NotLeader: &ordealpb.NotPDLeader{Leader: hint, Deposed: m.deposed == to.Node},
		})
	}
	return proto.Marshal(&ordealpb.PDResponse{
		Body: &ordealpb.PDResponse_AllocId{AllocId: &pdpb.AllocIDResponse{Id: 7, Count: 1}},
	})
}

func TestPDLeaderDiscovery(t *testing.T) {
	t.Parallel()
	m := newFakePD(102)
	c := m.client(Options{})
	for range 2 {
		id, err := c.AllocID()
		require.NoError(t, err)
		require.Equal(t, uint64(7), id)
	}
	require.Equal(t, []world.NodeID{100, 102, 102}, m.called, "the leader must be cached")
	require.Zero(t, m.now, "a redirect must not cause a backoff")

	// The leader fails, and the next member does not know its successor.
	m.down[102] = true
	m.leader = 101
	m.called = nil
	m.hints[100] = ""
	_, err := c.AllocID()
	require.NoError(t, err)
	require.Equal(t, []world.NodeID{102, 100, 101}, m.called)
	m.called = nil
	_, err = c.AllocID()
	require.NoError(t, err)
	require.Equal(t, []world.NodeID{101}, m.called)
}

// TestPDRedirectLoop checks that redirect loops and redirects to unknown members cause a
// bounded number of requests.
func TestPDRedirectLoop(t *testing.T) {
	t.Parallel()
	m := newFakePD(0)
	m.hints[100] = "101/0"
	m.hints[101] = "100/0"
	m.hints[102] = "77/0"
	_, err := m.client(Options{OpTimeout: time.Second}).AllocID()
	require.ErrorIs(t, err, ErrNotExecuted)
	require.ErrorContains(t, err, "not the leader (leader hint:")
	require.Less(t, len(m.called), 40)
	require.LessOrEqual(t, m.now, world.Time(time.Second))
}

// TestDeposedPDLeaderOutcomeUnknown checks that a change sent to a leader that is then deposed has
// an unknown outcome, since it may be in the log.
func TestDeposedPDLeaderOutcomeUnknown(t *testing.T) {
	t.Parallel()
	m := newFakePD(0)
	m.hints[100] = ""
	m.hints[101] = ""
	m.hints[102] = ""
	require.ErrorIs(t, m.client(Options{}).RemoveStore(1, false), ErrNotExecuted, "no member was ever the leader")
	// The outcome must not depend on which member receives the last attempt.
	for _, deposed := range []world.NodeID{100, 101, 102} {
		m.deposed = deposed
		m.rand = rand.New(rand.NewPCG(1, 2))
		require.ErrorIs(t, m.client(Options{}).RemoveStore(1, false), ErrOutcomeUnknown, "member %d", deposed)
	}
	_, err := m.client(Options{}).AllocID()
	require.ErrorIs(t, err, ErrNotExecuted, "a lost ID allocation has no visible effect")
}

// TestPDTimeoutOutcomeUnknown checks that a change to which PD does not respond has an unknown
// outcome.
func TestPDTimeoutOutcomeUnknown(t *testing.T) {
	t.Parallel()
	m := newFakePD(100)
	m.down[100] = true
	m.down[101] = true
	m.down[102] = true
	c := m.client(Options{})
	require.ErrorIs(t, c.RemoveStore(1, false), ErrOutcomeUnknown)
	require.ErrorIs(t, c.TransferPDLeader(101), ErrOutcomeUnknown)
	_, err := c.Policy(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Remove{Remove: "balance-region"}})
	require.ErrorIs(t, err, ErrOutcomeUnknown)
	_, err = c.AddOperator(&ordealpb.OperatorRequest{RegionId: 1})
	require.ErrorIs(t, err, ErrOutcomeUnknown)
	_, err = c.Policy(&ordealpb.PolicyRequest{})
	require.ErrorIs(t, err, ErrNotExecuted, "a read has no effect")
	_, err = c.AllocID()
	require.ErrorIs(t, err, ErrNotExecuted)
}

// reconfiguredPD is a fake Proc whose PD membership differs from the client's initial list.
type reconfiguredPD struct{ *fakePD }

func (m reconfiguredPD) Call(to world.Addr, request []byte, timeout time.Duration) ([]byte, error) {
	reply, err := m.fakePD.Call(to, request, timeout)
	resp := &ordealpb.PDResponse{}
	req := &ordealpb.PDRequest{}
	if err := errors.Join(err, proto.Unmarshal(reply, resp), proto.Unmarshal(request, req)); err != nil {
		return nil, err
	}
	if req.GetMembersVersion() < 4 {
		resp.PdMembers = &ordealpb.PDMembers{
			Version: 4,
			LastId:  105,
			Members: []*ordealpb.PDMember{
				{Id: 102}, {Id: 104}, {Id: 105, Learner: true},
			},
		}
	}
	return proto.Marshal(resp)
}

func TestPDMemberListIsUpdated(t *testing.T) {
	t.Parallel()
	m := reconfiguredPD{newFakePD(104)}
	c := New(m, []world.Addr{{Node: 100}, {Node: 101}, {Node: 102}}, Options{})
	_, err := c.AllocID()
	require.NoError(t, err)
	require.Equal(t, []world.NodeID{100, 104}, m.called, "a removed member must redirect to the leader")
	require.Equal(t, uint64(4), c.LatestPDMembers().GetVersion())

	// The learner is promoted, and the other members fail before the client hears of that.
	m.called = nil
	m.down = map[world.NodeID]bool{102: true, 104: true}
	m.leader = 105
	_, err = c.AllocID()
	require.NoError(t, err)
	require.Equal(t, []world.NodeID{104, 105}, m.called)
}
