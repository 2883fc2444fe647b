// Package kvclient is the client of a cluster: it finds the region of a key, sends requests to the region's leader, and
// handles refusals and timeouts.
//
// A Client is blocking code over a world.Proc or a Caller, so the same client runs in the simulated world and in the real one. It
// keeps a cache of regions, filled by PD and corrected by the stores' own refusals, and decides about
// every failure by one table (retry.go).
//
// # What an error says
//
// The table's first rule is that a write is sent again only if it certainly had no effect. Callers can therefore rely
// on the three ways in which an operation ends:
//
//   - no error: it was done, exactly once;
//   - ErrOutcomeUnknown: a request was sent and nobody knows what became of it. It may have taken effect, or may still
//     do so later. It was not sent a second time;
//   - any other error (ErrNotExecuted, ErrInvalid): it had no effect and never will.
//
// A Client belongs to the one function that its world was given to; it is not safe for concurrent use.
package kvclient

import (
	"errors"
	"fmt"
	"time"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/system/internal/pdleader"
	"ordeal/world"
)

var (
	// ErrOutcomeUnknown: the operation may have taken effect, once, or may yet do so.
	ErrOutcomeUnknown = errors.New("outcome unknown")
	// ErrNotExecuted: the operation had no effect; it was refused for good, or until its time was up.
	ErrNotExecuted = errors.New("not executed")
	// ErrInvalid: the operation was not even sent, since no store would accept it.
	ErrInvalid = errors.New("invalid argument")
)

// Options are a client's timeouts and retry limits. A zero field has the default.
type Options struct {
	// CallTimeout is how long one request waits for its answer. Default 1 s.
	CallTimeout time.Duration
	// WriteTimeout is how long a write or another change waits for its answer once it is sent, if that is more than
	// CallTimeout. Whoever gives up earlier learns no more, since neither is sent again.
	WriteTimeout time.Duration
	// OpTimeout is how long an operation takes at most, with everything it has to ask on the way. Default 5 s.
	OpTimeout time.Duration
	// AttemptMin is the least time worth beginning an attempt with: with less left the operation ends as not
	// executed, rather than with an answer that could only come too late. Default a 20th of CallTimeout or
	// OpTimeout, whichever is less, and never more than either.
	AttemptMin time.Duration
	// BackoffMin and BackoffMax are the first and the longest wait before another attempt. Waits double from the
	// one to the other, and a random half of each is taken off. Defaults 2 ms and 200 ms.
	BackoffMin, BackoffMax time.Duration
	// AtOnceMax is how many times an operation goes on without a wait because it has just learned something. It
	// keeps two stores that point at each other from making the client run in circles. Default 3.
	AtOnceMax int
	// ReadFrom says who answers reads. Default Leader.
	ReadFrom ReadFrom
	// PDChanged, if not nil, hears of new PD members before the client asks any of them. Where nodes
	// are reached by addresses, it makes theirs known.
	PDChanged func(*ordealpb.PDMembers)
}

// ReadFrom says which peers of a region may answer a read. Reads are linearizable in either case.
type ReadFrom int

const (
	// Leader: the leader alone.
	Leader ReadFrom = iota
	// AnyReplica: each attempt goes to a peer drawn at random, until replicaTriesMax of them were asked in vain; then
	// it is the leader's turn. A follower asks its leader for no more than how far the log is committed.
	AnyReplica
)

// replicaTriesMax is how many peers are asked for a read that any replica may answer before the leader is.
const replicaTriesMax = 3

func (o Options) withDefaults() Options {
	or := func(d *time.Duration, def time.Duration) {
		if *d <= 0 {
			*d = def
		}
	}
	or(&o.CallTimeout, time.Second)
	or(&o.OpTimeout, 5*time.Second)
	most := min(o.CallTimeout, o.OpTimeout)
	or(&o.AttemptMin, most/20)
	o.AttemptMin = min(o.AttemptMin, most)
	or(&o.BackoffMin, 2*time.Millisecond)
	or(&o.BackoffMax, 200*time.Millisecond)
	if o.AtOnceMax <= 0 {
		o.AtOnceMax = 3
	}
	return o
}

// Client is a client of one cluster.
type Client struct {
	p    Caller
	opts Options

	pd        pdleader.Finder
	clusterID uint64

	cache  cache
	stores map[uint64]storeAddr
	// answeredBy is the store that has answered a request last.
	answeredBy uint64
	// last is the operation that was begun last.
	last *op
}

// New returns a client that asks PD's members pd, of which there must be one at least.
func New(p world.Proc, pd []world.Addr, opts Options) *Client {
	return NewCaller(ProcCaller(p), pd, opts)
}

// NewCaller is New for a world that takes messages.
func NewCaller(p Caller, pd []world.Addr, opts Options) *Client {
	if len(pd) == 0 {
		panic("client: no address of the placement driver")
	}
	return &Client{p: p, opts: opts.withDefaults(), pd: pdleader.New(pd), stores: map[uint64]storeAddr{}}
}

// AnsweredBy is the store that gave the last answer which was no refusal, 0 if none has.
func (c *Client) AnsweredBy() uint64 { return c.answeredBy }

// Within sets how long each operation from now on may take, in place of Options.OpTimeout; d must be above 0.
func (c *Client) Within(d time.Duration) {
	c.opts.OpTimeout = d
	c.opts.AttemptMin = min(c.opts.CallTimeout, d) / 20
}

// Get reads a key. found is false for an absent key. w is the log position at which the read was served.
func (c *Client) Get(key []byte) (value []byte, found bool, w *ordealpb.ServedAt, err error) {
	if err := invalid(region.CheckKey(key)); err != nil {
		return nil, false, nil, fmt.Errorf("get: %w", err)
	}
	o := c.begin(read, "get", key)
	resp, err := o.atKey(key, func(e *entry) wire.Call {
		return &kvrpcpb.RawGetRequest{Context: o.context(e), Key: key}
	})
	if err != nil {
		return nil, false, nil, err
	}
	got := resp.GetGet()
	return got.GetValue(), !got.GetNotFound(), resp.GetServedAt(), nil
}

// Put writes a key.
func (c *Client) Put(key, value []byte) (*ordealpb.ServedAt, error) {
	if err := invalid(region.CheckKey(key), region.CheckValue(value)); err != nil {
		return nil, fmt.Errorf("put: %w", err)
	}
	o := c.begin(write, "put", key)
	resp, err := o.atKey(key, func(e *entry) wire.Call {
		return &kvrpcpb.RawPutRequest{Context: e.context(), Key: key, Value: value}
	})
	return resp.GetServedAt(), err
}

// Delete removes a key, whatever it holds. Deleting an absent key is no error.
func (c *Client) Delete(key []byte) (*ordealpb.ServedAt, error) {
	if err := invalid(region.CheckKey(key)); err != nil {
		return nil, fmt.Errorf("delete: %w", err)
	}
	o := c.begin(write, "delete", key)
	resp, err := o.atKey(key, func(e *entry) wire.Call {
		return &kvrpcpb.RawDeleteRequest{Context: e.context(), Key: key}
	})
	return resp.GetServedAt(), err
}

// CompareAndSwap writes value if the key holds expect, or is absent if expectAbsent is set; then swapped is true.
// seen is what the key held before, seenFound is false if it was absent.
func (c *Client) CompareAndSwap(key, expect []byte, expectAbsent bool, value []byte) (
	swapped bool, seen []byte, seenFound bool, w *ordealpb.ServedAt, err error,
) {
	if err := invalid(region.CheckValue(value)); err != nil {
		return false, nil, false, nil, fmt.Errorf("compare-and-swap: %w", err)
	}
	return c.compare("compare-and-swap", &kvrpcpb.RawCASRequest{
		Key: key, Value: value, PreviousNotExist: expectAbsent, PreviousValue: expect,
	})
}

// CompareAndDelete removes the key if it holds expect; then swapped is true. seen and seenFound are as for
// CompareAndSwap.
func (c *Client) CompareAndDelete(key, expect []byte) (
	swapped bool, seen []byte, seenFound bool, w *ordealpb.ServedAt, err error,
) {
	return c.compare("compare-and-delete", &kvrpcpb.RawCASRequest{Key: key, PreviousValue: expect, Delete: true})
}

func (c *Client) compare(what string, req *kvrpcpb.RawCASRequest) (
	swapped bool, seen []byte, seenFound bool, w *ordealpb.ServedAt, err error,
) {
	if err := invalid(region.CheckKey(req.GetKey()), region.CheckValue(req.GetPreviousValue())); err != nil {
		return false, nil, false, nil, fmt.Errorf("%s: %w", what, err)
	}
	o := c.begin(write, what, req.GetKey())
	resp, err := o.atKey(req.GetKey(), func(e *entry) wire.Call {
		req.Context = e.context()
		return req
	})
	if err != nil {
		return false, nil, false, nil, err
	}
	cas := resp.GetCas()
	return cas.GetSucceed(), cas.GetPreviousValue(), !cas.GetPreviousNotExist(), resp.GetServedAt(), nil
}

// invalid makes one error of what is wrong with arguments, or nil.
func invalid(errs ...error) error {
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return nil
}
