package server

import (
	"context"
	"sync"
	"time"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/system/tikvrpc"
	"ordeal/world/real"
)

// host is the tikvrpc.Host of a real store.
type host struct {
	*real.World
	// pd serves CallPD.
	pd *pdClient
}

func (*host) Now() time.Time { return time.Now() }
func (*host) Go(f func())    { go f() }

// Wait implements tikvrpc.Host. It calls start, and blocks until done has been called n times.
func (*host) Wait(n int, start func(done func())) {
	var all sync.WaitGroup
	all.Add(n)
	start(all.Done)
	all.Wait()
}

// CallPD implements tikvrpc.Host. The search for the leader ends after tikvrpc.LeaderTimeout, even
// if timeout is longer.
func (h *host) CallPD(
	ctx context.Context, req *ordealpb.PDRequest, timeout time.Duration,
) (*ordealpb.PDResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return h.pd.callLeader(ctx, req)
}

// signal implements tikvrpc.Signal. Its capacity is 1.
type signal chan struct{}

// NewSignal implements tikvrpc.Host.
func (*host) NewSignal() tikvrpc.Signal { return make(signal, 1) }

// Notify implements tikvrpc.Signal.
func (s signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Wait implements tikvrpc.Signal.
func (s signal) Wait(ctx context.Context, timeout time.Duration) {
	select {
	case <-s:
	case <-time.After(timeout):
	case <-ctx.Done():
	}
}
