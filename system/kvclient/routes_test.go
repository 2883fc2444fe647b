package kvclient

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/world"
)

func TestPatienceReplacesTheTimeouts(t *testing.T) {
	t.Parallel()
	opts := Options{CallTimeout: time.Second, WriteTimeout: 2 * time.Second, OpTimeout: 5 * time.Second}
	// waitOf returns the time after which an operation gives up on stores that do not respond.
	waitOf := func(class opClass, patiences ...time.Duration) time.Duration {
		s := newScript(slices.Repeat([]handler{transportErrorHandler(world.ErrTimeout)}, 100)...)
		c := New(s, []world.Addr{pdAddr}, opts)
		for _, d := range patiences {
			c.SetPatience(d)
		}
		require.Error(t, ops[class](c))
		return s.now.Sub(0)
	}
	require.Equal(t, time.Millisecond, waitOf(readOp, time.Millisecond), "even less than AttemptMin")
	require.Equal(t, time.Millisecond, waitOf(writeOp, time.Millisecond))
	require.Equal(t, time.Minute, waitOf(writeOp, time.Minute))
	require.Equal(t, opts.WriteTimeout, waitOf(writeOp, time.Minute, 0))
}

// noteContexts returns a handler that appends the context of a get or a swap to seen, and calls next.
func noteContexts(seen *[]*kvrpcpb.Context, next handler) handler {
	return func(req *ordealpb.Request) (*ordealpb.Response, error) {
		*seen = append(*seen, cmp.Or(req.GetGet().GetContext(), req.GetCas().GetContext()))
		return next(req)
	}
}

func TestAssumeReplacesANewerRegion(t *testing.T) {
	t.Parallel()
	var seen []*kvrpcpb.Context
	newer, older := testRegion(2, "a", "m", 5, 1), testRegion(1, "", "", 1, 1)
	notFound := errorHandler(&errorpb.Error{RegionNotFound: &errorpb.RegionNotFound{}}, "")
	s := newScript(succeed, noteContexts(&seen, notFound), noteContexts(&seen, succeed))
	s.region = newer
	c := New(s, []world.Addr{pdAddr}, Options{})
	require.NoError(t, ops[readOp](c))

	c.Assume(older, 3)
	require.NoError(t, ops[readOp](c))
	require.Equal(t, []uint64{1, 3, 1}, s.called)
	require.Equal(t, older.GetId(), seen[0].GetRegionId())
	require.Equal(t, newer.GetId(), seen[1].GetRegionId(), "the client corrects the assumption")
}

func TestOnlyTheChosenFollowerServesReads(t *testing.T) {
	t.Parallel()
	var seen []*kvrpcpb.Context
	s := newScript(slices.Repeat([]handler{noteContexts(&seen, succeed)}, 4)...)
	c := New(s, []world.Addr{pdAddr}, Options{})
	allowsFollower := func(class opClass, store uint64) bool {
		c.Assume(s.region, store)
		require.NoError(t, ops[class](c))
		return seen[len(seen)-1].GetReplicaRead()
	}
	c.ReadFromFollower(2)
	require.True(t, allowsFollower(readOp, 2))
	require.False(t, allowsFollower(writeOp, 2))
	require.False(t, allowsFollower(readOp, 3))
	c.ReadFromFollower(0)
	require.False(t, allowsFollower(readOp, 2))
}
