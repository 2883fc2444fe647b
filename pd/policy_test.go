package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/pd/schedule"
)

func policyRequest(req *ordealpb.PolicyRequest) *ordealpb.PDRequest {
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_Policy{Policy: req}}
}

func addSchedulerRequest(name string) *ordealpb.PDRequest {
	return policyRequest(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Add{Add: name}})
}

func removeSchedulerRequest(name string) *ordealpb.PDRequest {
	return policyRequest(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Remove{Remove: name}})
}

func pauseSchedulerRequest(name string, d time.Duration) *ordealpb.PDRequest {
	return policyRequest(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Pause{
		Pause: &ordealpb.SchedulerPause{Name: name, Milliseconds: uint64(d / time.Millisecond)},
	}})
}

func adminOperator(req *ordealpb.OperatorRequest) *ordealpb.PDRequest {
	req.RegionId = 1
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_Operator{Operator: req}}
}

// TestPolicyChangesArePersisted checks that schedulers, pauses and placement rules survive a
// restart, and that adding or removing a scheduler is idempotent.
func TestPolicyChangesArePersisted(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(3)
	rules := &ordealpb.PlacementRules{
		LocationLabels:   []string{"zone"},
		TolerancePercent: 5,
		SplitBytes:       1 << 20,
		HotBytes:         100,
	}
	h.call(addSchedulerRequest("hot-region"))
	h.call(addSchedulerRequest("scatter"))
	h.call(addSchedulerRequest("scatter"))
	h.call(addSchedulerRequest("evict-leader-3"))
	h.call(removeSchedulerRequest("balance-leader"))
	h.call(removeSchedulerRequest("balance-leader"))
	h.call(pauseSchedulerRequest("balance-region", time.Minute))
	setRules := policyRequest(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Rules{Rules: rules}})
	got := h.call(setRules).GetPolicy().GetPolicy()
	want := &ordealpb.PlacementPolicy{
		Schedulers: []string{"replica", "isolation", "evict-leader-3", "balance-region", "hot-region", "scatter"},
		Rules:      rules,
		Pauses:     []*ordealpb.SchedulerPause{{Name: "balance-region", Milliseconds: 60_000}},
	}
	require.True(t, proto.Equal(want, got), "%v", got)
	require.Equal(t, []uint64{3}, h.m.schedulers.Stores(schedule.KindEvictLeader))

	// Restart partway through the pause, which then lasts another full minute.
	h.now = h.now.Add(40 * time.Second)
	h.crash(0)
	got = h.call(policyRequest(&ordealpb.PolicyRequest{})).GetPolicy().GetPolicy()
	require.True(t, proto.Equal(want, got), "%v", got)
	running := func() (names []string) {
		for _, s := range h.m.schedulers.Running(h.now) {
			names = append(names, s.Name)
		}
		return names
	}
	h.now = h.now.Add(59 * time.Second)
	require.Equal(t, []string{"evict-leader-3", "hot-region", "scatter"}, running(),
		"the pause must restart with the new leader")
	h.now = h.now.Add(time.Second)
	require.Contains(t, running(), "balance-region")
	h.call(pauseSchedulerRequest("balance-region", 0))
	require.Empty(t, h.call(policyRequest(&ordealpb.PolicyRequest{})).GetPolicy().GetPolicy().GetPauses())
}

// TestPolicyOfVersion1 checks that a policy that an old build has stored does not disable the
// schedulers and rules that are now on by default, and that they can still be removed.
func TestPolicyOfVersion1(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(3)
	old := &ordealpb.PlacementPolicy{
		Schedulers: []string{"replica", "isolation", "balance-region"},
		Rules:      &ordealpb.PlacementRules{},
	}
	h.m.outbox.put(engine.PDKey(keyPolicy), marshal(old))
	h.call(allocID(allocCountMax)) // a write, which commits the policy too
	h.crash(0)
	require.Equal(t, []string{"replica", "isolation", "balance-region", "hot-region"}, h.m.schedulers.Names())
	require.Equal(t, DefaultConfig().Rules, h.m.Settings().Rules)

	h.call(removeSchedulerRequest("hot-region"))
	h.cfg.Rules.HotBytes = 7
	h.crash(0)
	require.Equal(t, []string{"replica", "isolation", "balance-region"}, h.m.schedulers.Names())
	require.EqualValues(t, 7, h.m.Settings().Rules.HotBytes, "a change of the schedulers must not freeze the rules")
}

// TestPolicyIsDurableBeforeResponse checks that a policy change is not acknowledged while a crash
// can still undo it.
func TestPolicyIsDurableBeforeResponse(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(3)
	call := h.startCall(addSchedulerRequest("scatter"))
	require.NotContains(t, h.replies, call)
	h.crash(0)
	require.False(t, h.m.schedulers.Has("scatter"))
}

func TestInvalidPolicyChanges(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.bootstrapCluster(3)
	for _, req := range []*ordealpb.PDRequest{
		removeSchedulerRequest("hot-regoin"), removeSchedulerRequest("evict-leader"),
		addSchedulerRequest("shuffle"), removeSchedulerRequest("replica"), pauseSchedulerRequest("scatter",
			time.Second), pauseSchedulerRequest("replica", 2*time.Hour),
		policyRequest(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Rules{Rules: &ordealpb.PlacementRules{TolerancePercent: 101}}}),
		policyRequest(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Rules{
			Rules: &ordealpb.PlacementRules{LocationLabels: make([]string, 9)},
		}}),
	} {
		requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, req)
	}
	h.crash(0)
	require.Equal(t, []string{"replica", "isolation", "balance-region", "balance-leader", "hot-region"},
		h.m.schedulers.Names())
}

// TestAdminOperators checks that an administrator can start and cancel one operator per region at a
// time, and that invalid operators are rejected.
func TestAdminOperators(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, func(c *Config) { c.Schedulers = nil })
	h.bootstrapCluster(4)
	const healthy = "r1 [,) v1 c4 {s1:2,s2:3,s3:4} leader=1 term=5"
	h.sendRegionHeartbeat(healthy)
	for _, c := range []struct {
		req  *ordealpb.OperatorRequest
		want string // the resulting operator
	}{
		{
			req:  &ordealpb.OperatorRequest{What: &ordealpb.OperatorRequest_LeadFrom{LeadFrom: 2}},
			want: "r1 ordered (admin request): transfer s1 to s2",
		},
		{
			req: &ordealpb.OperatorRequest{
				What: &ordealpb.OperatorRequest_Move{Move: &ordealpb.PeerMove{FromStore: 3, ToStore: 4}},
			},
			want: "r1 ordered (admin request): add s4:1001, then remove s3:4",
		},
		{
			req:  &ordealpb.OperatorRequest{What: &ordealpb.OperatorRequest_Split{Split: true}},
			want: "r1 ordered (admin request): split in the middle",
		},
	} {
		require.Equal(t, c.want, h.call(adminOperator(c.req)).GetOperator().GetOperator())
		require.NotNil(t, h.sendRegionHeartbeat(healthy), "the operator must be dispatched")
		requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE,
			adminOperator(&ordealpb.OperatorRequest{What: &ordealpb.OperatorRequest_Split{Split: true}}))
		cancel := adminOperator(&ordealpb.OperatorRequest{What: &ordealpb.OperatorRequest_Cancel{Cancel: true}})
		require.Equal(t, c.want, h.call(cancel).GetOperator().GetOperator())
		require.Empty(t, h.call(cancel).GetOperator().GetOperator())
	}
	for _, req := range []*ordealpb.OperatorRequest{
		{},
		// Store 1 is already the leader.
		{What: &ordealpb.OperatorRequest_LeadFrom{LeadFrom: 1}},
		// Store 4 has no peer to lead or to move.
		{What: &ordealpb.OperatorRequest_LeadFrom{LeadFrom: 4}},
		{What: &ordealpb.OperatorRequest_Move{Move: &ordealpb.PeerMove{FromStore: 4, ToStore: 3}}},
		// Store 2 already has a peer.
		{What: &ordealpb.OperatorRequest_Move{Move: &ordealpb.PeerMove{FromStore: 1, ToStore: 2}}},
		// Store 9 does not exist.
		{What: &ordealpb.OperatorRequest_Move{Move: &ordealpb.PeerMove{FromStore: 1, ToStore: 9}}},
		// Region 7 does not exist.
		{What: &ordealpb.OperatorRequest_MergeInto{MergeInto: 7}},
		// A region cannot merge into itself.
		{What: &ordealpb.OperatorRequest_MergeInto{MergeInto: 1}},
	} {
		requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, adminOperator(req))
	}

	// The move that was accepted above is rejected while a peer is pending.
	h.sendRegionHeartbeat("r1 [,) v1 c4 {s1:2,s2:3,s3:4} leader=1 term=5 pending=2")
	requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, adminOperator(&ordealpb.OperatorRequest{
		What: &ordealpb.OperatorRequest_Move{Move: &ordealpb.PeerMove{FromStore: 3, ToStore: 4}},
	}))
	unknown := adminOperator(&ordealpb.OperatorRequest{What: &ordealpb.OperatorRequest_Scatter{Scatter: true}})
	unknown.GetOperator().RegionId = 9
	requireErrorType(t, h, pdpb.ErrorType_REGION_NOT_FOUND, unknown)
}
