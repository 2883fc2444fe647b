package store

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// TestLargeGetsTakeSeveralTurns checks that a burst of gets of a large value occupies no turn for
// long, and that a later get does not wait for it.
func TestLargeGetsTakeSeveralTurns(t *testing.T) {
	t.Parallel()
	const gets = 16
	s := &script{t: t}
	s.do("cluster stores=1 replicas=1")
	s.do("put s1 large " + strings.Repeat("v", region.MaxValueSize))
	m := s.machines[0]
	r := m.region(1)
	ctx := &kvrpcpb.Context{RegionId: 1, RegionEpoch: r.GetRegionEpoch(), Peer: r.GetPeers()[0]}
	for range gets {
		s.send(m, "get", wire.Wrap(&ordealpb.Request{}, &kvrpcpb.RawGetRequest{Context: ctx, Key: []byte("large")}))
	}
	s.settle()
	require.Greater(t, len(s.calls), gets/2)
	require.False(t, strings.Contains(s.do("get s1 small"), "no response yet"))
	require.NotEmpty(t, s.calls)

	for range gets {
		m.inbox = append(m.inbox, world.Event{Kind: world.EventTimer, Token: tokenTurn})
		s.settle()
	}
	require.Empty(t, s.calls)
}
