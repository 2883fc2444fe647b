package kvclient

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// silentStore is a Caller whose calls time out. It records their timeouts.
type silentStore struct {
	Caller
	timeouts []time.Duration
}

func (s *silentStore) CallStore(_ world.Addr, _ wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	s.timeouts = append(s.timeouts, timeout)
	return nil, world.ErrTimeout
}

func TestProbesShareADeadlineUntilTheStoreResponds(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	var l Liveness
	store := &silentStore{}
	await := func(now time.Duration) error {
		return l.Await(store, world.Addr{Node: 1}, world.Time(now), time.Second)
	}
	for _, now := range []time.Duration{0, 100 * ms, 600 * ms} {
		err := await(now)
		require.ErrorIs(t, err, world.ErrRefused)
		require.NotErrorIs(t, err, world.ErrTimeout, "the write was not sent")
	}
	l.OnResponse(world.Time(700 * ms))
	require.NoError(t, await(899*ms))
	require.Error(t, await(900*ms))
	require.Equal(t, []time.Duration{500 * ms, 400 * ms, 0, 500 * ms}, store.timeouts)
}
