package kvclient

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/world"
)

// sharing returns a client that runs on s and uses the given routes.
func sharing(s *script, routes *Routes) *Client {
	return New(s, []world.Addr{pdAddr}, Options{Routes: routes})
}

// redirect returns a handler that names the peer of region 1 on the given store as the leader.
func redirect(store uint64) handler {
	leader := &metapb.Peer{Id: 10 + store, StoreId: store}
	return errorHandler(&errorpb.Error{NotLeader: &errorpb.NotLeader{Leader: leader}}, "")
}

func TestClientsShareRoutes(t *testing.T) {
	t.Parallel()
	routes := NewRoutes()
	require.NoError(t, ops[readOp](sharing(newScript(redirect(3), succeed), routes)))
	second := newScript(succeed)
	require.NoError(t, ops[readOp](sharing(second, routes)))
	require.Equal(t, []uint64{3}, second.called)
	require.Zero(t, second.pdCalls)
}

// TestLateFailureKeepsTheNewLeader checks that a call does not undo what another has learned while
// it was waiting for the former leader.
func TestLateFailureKeepsTheNewLeader(t *testing.T) {
	t.Parallel()
	routes := NewRoutes()
	overtaken := func(*ordealpb.Request) (*ordealpb.Response, error) {
		require.NoError(t, ops[readOp](sharing(newScript(redirect(3), succeed), routes)))
		return nil, world.ErrTimeout
	}
	slow := newScript(overtaken, succeed)
	require.NoError(t, ops[readOp](sharing(slow, routes)))
	require.Equal(t, []uint64{1, 3}, slow.called)
}

// TestSplitLearnedByAnotherClient checks that a call stays with the leader if the regions in its
// error are cached already.
func TestSplitLearnedByAnotherClient(t *testing.T) {
	t.Parallel()
	routes := NewRoutes()
	current := []*metapb.Region{testRegion(1, "", "zzz", 2, 1)}
	split := errorHandler(&errorpb.Error{EpochNotMatch: &errorpb.EpochNotMatch{CurrentRegions: current}}, "")
	overtaken := func(req *ordealpb.Request) (*ordealpb.Response, error) {
		require.NoError(t, ops[readOp](sharing(newScript(split, succeed), routes)))
		return split(req)
	}
	slow := newScript(overtaken, succeed)
	require.NoError(t, ops[readOp](sharing(slow, routes)))
	require.Equal(t, []uint64{1, 1}, slow.called)
	require.Zero(t, slow.waited)
}

func TestSilentStoreIsAvoided(t *testing.T) {
	t.Parallel()
	// silenced returns routes that have met a silent store 1 in another region.
	silenced := func() *Routes {
		routes := NewRoutes()
		routes.recordResponse(1, false /* responded */)
		return routes
	}
	moved := newScript(succeed, succeed)
	c := sharing(moved, silenced())
	require.NoError(t, ops[writeOp](c))
	require.NoError(t, ops[writeOp](c))
	require.Equal(t, []uint64{2, 2}, moved.called)

	returned := newScript(redirect(1), succeed, succeed)
	c = sharing(returned, silenced())
	require.NoError(t, ops[writeOp](c))
	require.NoError(t, ops[writeOp](c))
	require.Equal(t, []uint64{2, 1, 1}, returned.called, "a peer's word counts more than the silence")
}
