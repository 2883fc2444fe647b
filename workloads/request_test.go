package workloads

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// recordingWrapper is a Wrapper that records its requests. Its own KV is nil, so calling it panics.
type recordingWrapper struct {
	KV
	inner    KV
	wrote    []bool
	timeouts []time.Duration
}

func (s *recordingWrapper) Unwrap() KV { return s.inner }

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
	require.Equal(t, present("1"), c.put("a", "1"))
	require.Equal(t, present("1"), c.get("a"))
	c.cas("a", present("other"), "2")
	c.cas("a", present("1"), "2")
	inner.err = errors.New("timeout")
	require.Equal(t, keyState{}, c.delete("a"))
	require.Equal(t, []bool{true, false, false, true, false}, s.wrote)
}

func TestHoldSetsTimeouts(t *testing.T) {
	t.Parallel()
	s := &recordingWrapper{inner: &minimalKV{}}
	c := newCtx(s)
	c.Proc, c.Hold = &tickingProc{}, &Hold{}
	for _, held := range []func(int) bool{func(int) bool { return true }, func(int) bool { return false }, nil} {
		c.Hold.Begin(held)
		c.stepIfHeld()
		c.get("a")
	}
	require.Equal(t, []time.Duration{heldTimeout, unheldTimeout, 0}, s.timeouts)
}

func TestWrapperForwardsCapabilities(t *testing.T) {
	t.Parallel()
	type locker struct {
		KV
		Locks
	}
	require.Contains(t, Supported(&recordingWrapper{inner: locker{}}), "lock")
	require.NotContains(t, Supported(&recordingWrapper{inner: &minimalKV{}}), "lock")
	require.NotContains(t, Supported(&recordingWrapper{}), "lock")
}
