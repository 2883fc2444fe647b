package workloads_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/workloads"
)

// recordingWrapper is a Wrapper that records its requests. Its own KV is nil, so calling it panics.
type recordingWrapper struct {
	workloads.KV
	inner    workloads.KV
	wrote    []bool
	timeouts []time.Duration
}

func (s *recordingWrapper) Unwrap() workloads.KV { return s.inner }

func (s *recordingWrapper) Request(timeout time.Duration, f func(context.Context) (bool, error)) error {
	wrote, err := f(context.Background())
	s.wrote, s.timeouts = append(s.wrote, wrote), append(s.timeouts, timeout)
	return err
}

func TestWrapperSeesAcknowledgedWrites(t *testing.T) {
	t.Parallel()
	inner := &minimalKV{data: map[string]string{}}
	s := &recordingWrapper{inner: inner}
	c := newCtx(s)
	ops := play(c, workloads.Call{Kind: "put", Key: "a", Value: "1"}, workloads.Call{Kind: "get", Key: "a"},
		swapCall("other", "2"), swapCall("1", "2"))
	require.Equal(t, "1", ops[1].Read)
	inner.err = errors.New("timeout")
	play(c, workloads.Call{Kind: "delete", Key: "a"})
	require.Equal(t, []bool{true, false, false, true, false}, s.wrote)
}

func TestHoldSetsTimeouts(t *testing.T) {
	t.Parallel()
	w, err := workloads.ByName("register")
	require.NoError(t, err)
	s := &recordingWrapper{inner: &minimalKV{data: map[string]string{}}}
	hold := new(workloads.Hold)
	// timeoutsOf runs a client for some requests, and returns their distinct timeouts.
	timeoutsOf := func(id int) []time.Duration {
		const requests = 20
		s.timeouts = nil
		c := newCtx(s)
		c.ID = id
		c.Hold = hold
		c.Rand = rand.New(rand.NewPCG(1, 1))
		c.Stop = func() bool { return len(s.timeouts) >= requests }
		w.Client(c)
		return slices.Compact(s.timeouts)
	}
	const held, unheld = 0, 1
	hold.Begin(func(client int) bool { return client == held })
	hold.Follow(1)
	require.Equal(t, []time.Duration{200 * time.Millisecond}, timeoutsOf(unheld))
	require.Equal(t, []time.Duration{4 * time.Second}, timeoutsOf(held))
	hold.End()
	require.Equal(t, []time.Duration{0}, timeoutsOf(held))
}

func TestWrapperForwardsCapabilities(t *testing.T) {
	t.Parallel()
	type locker struct {
		workloads.KV
		workloads.Locks
	}
	require.Contains(t, workloads.Supported(&recordingWrapper{inner: locker{}}), "lock")
	require.NotContains(t, workloads.Supported(&recordingWrapper{inner: &minimalKV{}}), "lock")
	require.NotContains(t, workloads.Supported(&recordingWrapper{}), "lock")
}
