// Package kvclient implements the cluster client: it locates the region of a key, sends requests to
// the region's leader, and handles errors and timeouts.
//
// A [Client] is blocking code on top of a world.Proc or a [Caller], so the same client runs in
// simulation and in production. It caches regions from PD, corrects the cache from the stores'
// region errors, and handles every failure according to one table (retry.go).
//
// # Errors
//
// A write is retried only if it certainly had no effect. Every operation therefore has one of three
// outcomes:
//
//   - No error: the operation took effect exactly once.
//   - [ErrOutcomeUnknown]: a request was sent, and may have taken effect or may still do so. It was
//     not retried.
//   - Any other error ([ErrNotExecuted], [ErrInvalid]): the operation had no effect and never will.
//
// A Client must be used only from the function that runs its Proc; it is not safe for concurrent
// use. Concurrent clients may share their [Routes].
package kvclient

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/internal/pdleader"
	"ordeal/world"
)

var (
	// ErrOutcomeUnknown indicates that an operation may have taken effect, at most once, or may
	// still do so.
	ErrOutcomeUnknown = errors.New("outcome unknown")
	// ErrNotExecuted indicates that an operation had no effect. It was rejected permanently, or
	// retried until it timed out.
	ErrNotExecuted = errors.New("not executed")
	// ErrInvalid indicates that an operation was not sent because its arguments are invalid.
	ErrInvalid = errors.New("invalid argument")
)

// Options configures a client's timeouts and retries. Zero fields take their default values.
type Options struct {
	// CallTimeout is the timeout for a single request. The default is 1s.
	CallTimeout time.Duration
	// WriteTimeout is the timeout for the response to a write or admin request, if it exceeds
	// CallTimeout. Such requests are not retried, so giving up earlier only makes the outcome
	// unknown.
	WriteTimeout time.Duration
	// OpTimeout is the timeout for a whole operation, including lookups and retries. The default is
	// 5s.
	OpTimeout time.Duration
	// TimeoutPerRegion restarts the timeout of DeleteRange after each region. A short timeout could
	// otherwise never suffice for a range with many regions.
	TimeoutPerRegion bool
	// AttemptMin is the minimum remaining time needed to start an attempt. With less time left, the
	// operation fails with ErrNotExecuted instead of risking an unknown outcome. The default is
	// 1/20 of the smaller of CallTimeout and OpTimeout, and it never exceeds either.
	AttemptMin time.Duration
	// BackoffMin is the initial delay between attempts. It grows by half each time, and is
	// randomly reduced by up to half. The default is 2ms.
	BackoffMin time.Duration
	// BackoffMax is the maximum delay between attempts. The default is 200ms.
	BackoffMax time.Duration
	// ImmediateRetriesMax is the number of times that an operation retries without backoff after
	// receiving new routing information. It keeps two stores that redirect to each other from
	// causing a busy loop. The default is 3.
	ImmediateRetriesMax int
	// ReadFrom selects the peers that serve reads. The default is Leader.
	ReadFrom ReadFrom
	// Routes, if not nil, replaces the client's own cache of regions and addresses. The clients
	// that share it must have the same cluster, and Callers that accept the same addresses. Once a
	// store has failed to respond, their operations first ask another peer for the leader, so that the
	// failure costs one timeout instead of one for each region. A client's own cache leads to a store
	// until it has failed for that region, because tests want their clients to reach deposed leaders.
	Routes *Routes
	// PDChanged, if not nil, is called with a new PD member list before the client contacts any
	// member on it. Transports use it to register the members' addresses.
	PDChanged func(*ordealpb.PDMembers)
	// Tracer, if not nil, observes the attempts.
	Tracer Tracer
	// isApplication is set by ForApplication.
	isApplication bool
}

// ForApplication returns o for one of the clients of an application, real or simulated. They share the
// routes. A write waits for its response as long as the operation lasts, and a scan half as long, so the
// Caller must notice a dead connection by itself.
func (o Options) ForApplication(routes *Routes) Options {
	o.Routes, o.WriteTimeout, o.isApplication = routes, Forever, true
	return o
}

// ReadFrom selects the peers of a region that may serve a read. Reads are linearizable in either
// case.
type ReadFrom int

const (
	// Leader sends reads only to the leader.
	Leader ReadFrom = iota
	// AnyReplica sends each attempt to a random peer, and falls back to the leader after three
	// failures. A follower only obtains the read index from its leader.
	AnyReplica
)

// replicaTriesMax is the number of random peers that an AnyReplica read tries before the leader.
const replicaTriesMax = 3

// The defaults of Options.
const (
	callTimeoutDefault      = time.Second
	opTimeoutDefault        = 5 * time.Second
	backoffMinDefault       = 2 * time.Millisecond
	backoffMaxDefault       = 200 * time.Millisecond
	immediateRetriesDefault = 3
	// attemptMinDivisor divides the smaller timeout to give the default AttemptMin.
	attemptMinDivisor = 20
)

// withDefaults returns o with defaults in place of zero and negative values.
func (o Options) withDefaults() Options {
	setDefault := func(d *time.Duration, def time.Duration) {
		if *d <= 0 {
			*d = def
		}
	}
	setDefault(&o.CallTimeout, callTimeoutDefault)
	setDefault(&o.OpTimeout, opTimeoutDefault)
	limit := min(o.CallTimeout, o.OpTimeout)
	setDefault(&o.AttemptMin, limit/attemptMinDivisor)
	o.AttemptMin = min(o.AttemptMin, limit)
	setDefault(&o.BackoffMin, backoffMinDefault)
	setDefault(&o.BackoffMax, backoffMaxDefault)
	if o.ImmediateRetriesMax <= 0 {
		o.ImmediateRetriesMax = immediateRetriesDefault
	}
	return o
}

// Client is a client of one cluster.
type Client struct {
	p    Caller
	opts Options

	// pd tracks PD's members and its presumed leader.
	pd pdleader.Finder
	// clusterID is the cluster ID in PD's last response.
	clusterID uint64

	// routes caches the regions and the addresses of stores.
	routes *Routes
	// servedBy is the store that sent the last successful response.
	servedBy uint64
	// contacts is the result of the next TakeContacts.
	contacts []Contact
	// end is the argument of SetDeadline, or 0.
	end world.Time
	// patience is the argument of SetPatience, or 0.
	patience time.Duration
	// follower is the argument of ReadFromFollower.
	follower uint64
	// last is the most recently started operation.
	last *op
	// locksResolvedBefore is the timestamp before which CollectGarbage has resolved all locks.
	locksResolvedBefore uint64
	// collectedRegion is the ID of the last region that CollectGarbage has visited.
	collectedRegion uint64
	// nextCollection is the earliest time at which CollectGarbage continues after the next region.
	nextCollection world.Time
}

// New returns a client that runs on p and uses the given PD members. It panics if pd is empty.
func New(p world.Proc, pd []world.Addr, opts Options) *Client {
	return NewCaller(ProcCaller(p), pd, opts)
}

// NewCaller is like New, but sends requests through a Caller.
func NewCaller(p Caller, pd []world.Addr, opts Options) *Client {
	if len(pd) == 0 {
		panic("client: missing placement driver address")
	}
	routes := opts.Routes
	if routes == nil {
		routes = NewRoutes()
	}
	return &Client{p: p, opts: opts.withDefaults(), pd: pdleader.New(pd), routes: routes}
}

// ServedBy returns the ID of the store that sent the last successful response, or 0 if there was
// none.
func (c *Client) ServedBy() uint64 { return c.servedBy }

// Contact records a call to a store, so that a test can determine where a client has been served.
type Contact struct {
	// Region is the region of the call, as the client knew it. It must not be modified.
	Region *metapb.Region
	Store  uint64
	// Served is set if the store has executed the call and responded.
	Served bool
}

// contactsMax bounds the contacts that a client remembers.
const contactsMax = 64

// TakeContacts returns the latest calls to stores since it was last called, in order. The result is
// valid until the client's next call.
func (c *Client) TakeContacts() []Contact {
	all := c.contacts
	c.contacts = c.contacts[:0]
	return all
}

// addContact remembers a call that was not served, and returns its record.
func (c *Client) addContact(r *metapb.Region, store uint64) *Contact {
	if len(c.contacts) == contactsMax {
		c.contacts = slices.Delete(c.contacts, 0, contactsMax/2)
	}
	c.contacts = append(c.contacts, Contact{Region: r, Store: store})
	return &c.contacts[len(c.contacts)-1]
}

// SetDeadline makes all subsequent operations time out at end, instead of after Options.OpTimeout.
// That time may have passed already.
func (c *Client) SetDeadline(end world.Time) {
	c.end = end
	left := end.Sub(c.p.Now())
	c.opts.AttemptMin = max(min(c.opts.CallTimeout, left)/attemptMinDivisor, time.Nanosecond)
}

// SetPatience replaces both the timeout of subsequent operations and Options.WriteTimeout with d. A
// d of 0 restores them.
func (c *Client) SetPatience(d time.Duration) { c.patience = d }

// attemptMin returns Options.AttemptMin, or less for a client with little patience.
func (c *Client) attemptMin() time.Duration {
	if c.patience > 0 {
		return min(c.opts.AttemptMin, c.patience/attemptMinDivisor)
	}
	return c.opts.AttemptMin
}

// Assume replaces what the client knows about the keys of r, even if that is newer. The next
// request for them goes to the peer on the given store. A wrong assumption is corrected like any
// outdated route.
func (c *Client) Assume(r *metapb.Region, store uint64) {
	c.routes.replace(r, region.FindPeer(r, store))
}

// ReadFromFollower lets the given store serve the reads that are sent to it, even if it does not
// lead. A store of 0 ends that.
func (c *Client) ReadFromFollower(store uint64) { c.follower = store }

// Abandon makes the operation in progress time out now. It may be called only by the client's
// Caller, during a call.
func (c *Client) Abandon() { c.last.deadline = c.last.start }

// Get returns the value of key. found is false if the key does not exist. position is the point in
// the log at which the read was served.
func (c *Client) Get(key []byte) (value []byte, found bool, position *ordealpb.ServedAt, err error) {
	if err := wrapInvalid(region.CheckKey(key)); err != nil {
		return nil, false, nil, fmt.Errorf("get: %w", err)
	}
	o := c.newOp(readOp, "get", key)
	resp, err := o.sendToKey(key, func(e *entry) wire.Call {
		return &kvrpcpb.RawGetRequest{Context: o.context(e), Key: key}
	})
	if err != nil {
		return nil, false, nil, err
	}
	got := resp.GetGet()
	return got.GetValue(), !got.GetNotFound(), resp.GetServedAt(), nil
}

// Put sets the value of key and returns the log position of the write.
func (c *Client) Put(key, value []byte) (*ordealpb.ServedAt, error) {
	if err := wrapInvalid(region.CheckKey(key), region.CheckValue(value)); err != nil {
		return nil, fmt.Errorf("put: %w", err)
	}
	o := c.newOp(writeOp, "put", key)
	resp, err := o.sendToKey(key, func(e *entry) wire.Call {
		return &kvrpcpb.RawPutRequest{Context: e.context(), Key: key, Value: value}
	})
	return resp.GetServedAt(), err
}

// Delete removes key and returns the log position of the write. Deleting a missing key is not an
// error.
func (c *Client) Delete(key []byte) (*ordealpb.ServedAt, error) {
	if err := wrapInvalid(region.CheckKey(key)); err != nil {
		return nil, fmt.Errorf("delete: %w", err)
	}
	o := c.newOp(writeOp, "delete", key)
	resp, err := o.sendToKey(key, func(e *entry) wire.Call {
		return &kvrpcpb.RawDeleteRequest{Context: e.context(), Key: key}
	})
	return resp.GetServedAt(), err
}

// CompareAndSwap sets key to value if the key's current value equals expect. If expectAbsent is
// set, the condition is instead that the key does not exist. swapped reports whether the value was
// written. seen is the previous value, and seenFound reports whether the key existed.
func (c *Client) CompareAndSwap(key, expect []byte, expectAbsent bool, value []byte) (
	swapped bool, seen []byte, seenFound bool, position *ordealpb.ServedAt, err error,
) {
	if err := wrapInvalid(region.CheckValue(value)); err != nil {
		return false, nil, false, nil, fmt.Errorf("compare-and-swap: %w", err)
	}
	return c.compare("compare-and-swap", &kvrpcpb.RawCASRequest{
		Key:              key,
		Value:            value,
		PreviousNotExist: expectAbsent,
		PreviousValue:    expect,
	})
}

// CompareAndDelete removes key if its value equals expect. The results are as for CompareAndSwap.
func (c *Client) CompareAndDelete(key, expect []byte) (
	swapped bool, seen []byte, seenFound bool, position *ordealpb.ServedAt, err error,
) {
	return c.compare("compare-and-delete", &kvrpcpb.RawCASRequest{Key: key, PreviousValue: expect, Delete: true})
}

// compare executes a conditional write. Like any write, it is not retried if its outcome is
// unknown, because a second attempt would compare against the result of the first.
func (c *Client) compare(label string, req *kvrpcpb.RawCASRequest) (
	swapped bool, seen []byte, seenFound bool, position *ordealpb.ServedAt, err error,
) {
	if err := wrapInvalid(region.CheckKey(req.GetKey()), region.CheckValue(req.GetPreviousValue())); err != nil {
		return false, nil, false, nil, fmt.Errorf("%s: %w", label, err)
	}
	o := c.newOp(writeOp, label, req.GetKey())
	resp, err := o.sendToKey(req.GetKey(), func(e *entry) wire.Call {
		req.Context = e.context()
		return req
	})
	if err != nil {
		return false, nil, false, nil, err
	}
	cas := resp.GetCas()
	return cas.GetSucceed(), cas.GetPreviousValue(), !cas.GetPreviousNotExist(), resp.GetServedAt(), nil
}

// wrapInvalid joins argument errors and wraps them in ErrInvalid. It returns nil if all are nil.
func wrapInvalid(errs ...error) error {
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return nil
}
