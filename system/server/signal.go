package server

import (
	"context"
	"time"

	"ordeal/system/tikvrpc"
)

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
