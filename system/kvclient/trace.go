package kvclient

import "ordeal/world"

// Tracer observes the attempts of a client. An operation makes one request to each region that it needs,
// and repeats each request until an attempt succeeds or the operation fails.
type Tracer interface {
	// BeginAttempt is called before each attempt. isFirst is set if that begins a request.
	BeginAttempt(isFirst bool)
	// EndAttempt is called after each attempt, and before any backoff.
	EndAttempt(Attempt)
}

// Attempt describes an attempt that has ended.
type Attempt struct {
	// Label names the operation.
	Label string
	// Key is the key whose region was needed, encoded like a boundary. It is nil for a request to PD.
	Key []byte
	// To is the node that was called last.
	To world.Addr
	// Err is nil if the attempt has succeeded.
	Err error
	// IsBusy is set if the store has responded that it is busy, or out of space.
	IsBusy bool
	// MayQueue is set if the request has allowed the store to hold it until a lock is released.
	MayQueue bool
}

// try makes one attempt.
func (o *op) try(attempt func() *failure, isFirst bool) *failure {
	o.attempts++
	tracer := o.c.opts.Tracer
	if tracer == nil {
		return attempt()
	}
	o.traced = Attempt{Label: o.label}
	tracer.BeginAttempt(isFirst)
	f := attempt()
	if f != nil {
		o.traced.Err, o.traced.IsBusy = f.err, f.cause == serverIsBusy || f.cause == diskFull
	}
	tracer.EndAttempt(o.traced)
	return f
}

// traceKey records the key whose region the current attempt needs.
func (o *op) traceKey(key []byte) {
	if key == nil {
		key = []byte{}
	}
	o.traced.Key = key
}
