package store

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/region"
	"ordeal/world"
)

// TestBatchGetResponseIsLimited checks that a batch get is refused, and not truncated, if its
// response would be too large.
func TestBatchGetResponseIsLimited(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1")
	for _, key := range []string{"a", "b", "c", "d"} {
		s.do("put s1 " + key + " " + strings.Repeat("v", region.BatchBytesMax/4))
	}
	out := s.do("mget s1 a b c d")
	require.Less(t, len(out), 1000, "the response has values")
	require.Contains(t, out, "refused: batch get: response exceeds")
}

// TestPostponedReadsShareOneTimer checks that a turn sets no timer for postponed reads while one is
// pending. Each timer causes a turn that sets the next one, so timers would otherwise accumulate.
func TestPostponedReadsShareOneTimer(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 scan-bytes=1", "put s1 a 1", "turn s1"+strings.Repeat("\nget a", 10))
	m := s.machine(1)
	setsTimer := func(in ...world.Event) bool {
		var out world.Effects
		m.node.Step(m.now, in, &out)
		require.NotEmpty(t, m.node.ops.postponed)
		return slices.ContainsFunc(out.Timers, func(timer world.Timer) bool { return timer.Token == tokenTurn })
	}
	require.False(t, setsTimer())
	require.True(t, setsTimer(world.Event{Kind: world.EventTimer, Token: tokenTurn}))
}
