// Package client is the Go client for applications. A [Client] routes each request to the store
// that serves the key, follows leader changes, and is safe for concurrent use.
//
//	c, err := client.New([]string{"127.0.0.1:7401"}, client.Options{})
//	if err != nil { … }
//	defer c.Close()
//	if err := c.Put(ctx, []byte("a"), []byte("1")); errors.Is(err, client.ErrUnknown) { … }
//
// # Errors
//
// Every call has one of three outcomes:
//
//   - No error: the call took effect exactly once.
//   - [ErrUnknown]: the request was sent, and may have taken effect or may still do so. It was not
//     retried. Read the key to find out.
//   - Any other error: the call had no effect and never will.
//
// A compare-and-swap that was applied is therefore never reported as "not swapped". TiKV's client,
// which works with the same cluster, can report that: it retries a call whose response was lost,
// and then sees its own value.
//
// The context limits the duration of a call. If it ends while a write is in flight, the outcome is
// unknown.
package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/xslices"
	"ordeal/system/client/internal/transport"
	"ordeal/system/kvclient"
)

var (
	// ErrUnknown indicates that a write may have taken effect, at most once, or may still do so.
	ErrUnknown = kvclient.ErrOutcomeUnknown
	// ErrNotDone indicates that a call had no effect and never will, or that a read got no
	// response. The message includes the cause.
	ErrNotDone = kvclient.ErrNotExecuted
	// ErrInvalid indicates that a call can never succeed, because a key, a value or a range is invalid, or
	// because the cluster serves the other API.
	ErrInvalid = kvclient.ErrInvalid
	// ErrConflict indicates that a transaction had no effect because it conflicted with another.
	ErrConflict = kvclient.ErrConflict

	errNilFunction = fmt.Errorf("%w: the function is nil", ErrInvalid)
)

const (
	// TimeoutDefault is the default for Options.Timeout.
	TimeoutDefault = 10 * time.Second
	// CallsMaxDefault is the default for Options.CallsMax.
	CallsMaxDefault = 1024
	// idleSessionsMax bounds the sessions that are kept for later calls.
	idleSessionsMax = 1 << 16
)

// Options configures a Client. The zero value selects the defaults.
type Options struct {
	// ClusterID is the cluster ID, as printed by `ordeal ctl doctor`. If it is 0, the client adopts
	// the ID of the first PD member that responds. Nodes of other clusters reject the client.
	ClusterID uint64
	// TLS is the configuration for a cluster that requires TLS. If it is nil, traffic is neither
	// encrypted nor authenticated.
	TLS *tls.Config
	// Timeout limits a call whose context has no deadline. Zero means TimeoutDefault.
	Timeout time.Duration
	// CallsMax is the maximum number of concurrent calls; further calls wait. Zero means
	// CallsMaxDefault.
	CallsMax int
}

// Client is a client of one cluster. It is safe for concurrent use.
type Client struct {
	net     *transport.Network
	timeout time.Duration
	// routes is the region cache of all sessions.
	routes *kvclient.Routes
	// idle holds unused sessions, which later calls reuse.
	idle chan *session
	// slots is a semaphore with one element per call in progress.
	slots chan struct{}

	// mu guards queuedLocks.
	mu sync.Mutex
	// queuedLocks holds the locks of committed transactions by region. A region is present while a
	// goroutine releases its locks.
	queuedLocks map[uint64][]kvclient.Lock
}

// session runs one call at a time.
type session struct {
	kv     *kvclient.Client
	caller *transport.Caller
	// membersVersion is the version of the PD member list that kv uses.
	membersVersion int
}

// New returns a client for the cluster with the given PD member addresses (host:port). One
// reachable member is enough, since the client discovers the others. The client connects on its
// first call. New returns an error if pdMembers is empty, or an option is negative.
func New(pdMembers []string, o Options) (*Client, error) {
	if len(pdMembers) == 0 {
		return nil, errors.New("client: missing placement driver address (host:port)")
	}
	if o.Timeout < 0 || o.CallsMax < 0 {
		return nil, fmt.Errorf("client: invalid Timeout %v or CallsMax %d, want 0 or more", o.Timeout, o.CallsMax)
	}
	o.Timeout = cmp.Or(o.Timeout, TimeoutDefault)
	o.CallsMax = cmp.Or(o.CallsMax, CallsMaxDefault)
	return &Client{
		net:         transport.New(pdMembers, o.ClusterID, o.TLS),
		timeout:     o.Timeout,
		routes:      kvclient.NewRoutes(),
		idle:        make(chan *session, min(o.CallsMax, idleSessionsMax)),
		slots:       make(chan struct{}, o.CallsMax),
		queuedLocks: map[uint64][]kvclient.Lock{},
	}, nil
}

// Close closes all connections, which aborts the calls in progress. It first waits up to a second
// for committed transactions to release their locks. Later calls fail with ErrNotDone.
func (c *Client) Close() error {
	begin := time.Now()
	for c.isReleasing() && time.Since(begin) < releaseTimeout {
		time.Sleep(time.Millisecond)
	}
	return c.net.Close()
}

// Do runs f as one call, once fewer than Options.CallsMax are in progress. It gives access to reads
// and writes that have no method here, such as batches. f must not retain its client, whose
// administrative requests fail with ErrInvalid. Unlike this package, kvclient may change in any
// release.
func (c *Client) Do(ctx context.Context, f func(*kvclient.Client) error) error {
	if f == nil {
		return errNilFunction
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	select {
	case c.slots <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrNotDone, context.Cause(ctx))
	}
	defer func() { <-c.slots }()
	return c.withSession(ctx, f)
}

// withSession runs f with exclusive use of a session. ctx must have a deadline.
func (c *Client) withSession(ctx context.Context, f func(*kvclient.Client) error) error {
	c.net.RefreshMembers()
	pdMembers, version := c.net.PDMembers()

	var s *session
	select {
	case s = <-c.idle:
	default:
		s = &session{caller: c.net.NewCaller(), membersVersion: version}
		s.kv = kvclient.NewCaller(s.caller, pdMembers, kvclient.Options{}.ForApplication(c.routes))
	}
	if version != s.membersVersion {
		s.kv.UsePD(pdMembers)
		s.kv.PreferPD(pdMembers[0])
		s.membersVersion = version
	}

	err := s.run(ctx, f)
	// Keep the session for reuse, unless the pool is full.
	select {
	case c.idle <- s:
	default:
	}
	return err
}

// run runs f with the deadline of ctx as its timeout. If ctx has ended by then, the error wraps the
// context's error in addition to the outcome.
func (s *session) run(ctx context.Context, f func(*kvclient.Client) error) error {
	if err := checkContext(ctx); err != nil {
		return err
	}
	s.kv.SetDeadline(s.caller.Begin(ctx))
	err := f(s.kv)
	if err != nil && ctx.Err() != nil && !errors.Is(err, ctx.Err()) {
		return fmt.Errorf("%w: %w", err, ctx.Err())
	}
	return err
}

// checkContext returns ErrNotDone if ctx has ended, or is about to because its deadline has passed.
func checkContext(ctx context.Context) error {
	end, hasDeadline := ctx.Deadline()
	if ctx.Err() != nil || (hasDeadline && time.Until(end) <= 0) {
		return fmt.Errorf("%w: %w", ErrNotDone, cmp.Or(ctx.Err(), context.DeadlineExceeded))
	}
	return nil
}

// Get returns the value of key. found is false if the key does not exist; an empty value counts as
// found.
func (c *Client) Get(ctx context.Context, key []byte) (value []byte, found bool, err error) {
	err = c.Do(ctx, func(kv *kvclient.Client) (err error) {
		value, found, _, err = kv.Get(key)
		return err
	})
	return value, found, err
}

// Put sets the value of key.
func (c *Client) Put(ctx context.Context, key, value []byte) error {
	return c.Do(ctx, func(kv *kvclient.Client) error {
		_, err := kv.Put(key, value)
		return err
	})
}

// Delete removes key. Deleting a missing key is not an error.
func (c *Client) Delete(ctx context.Context, key []byte) error {
	return c.Do(ctx, func(kv *kvclient.Client) error {
		_, err := kv.Delete(key)
		return err
	})
}

// Value is the state of a key. Found is false if the key does not exist.
type Value = kvclient.Value

// CompareAndSwap sets key to value if its current state equals old. seen is the state before the
// call.
func (c *Client) CompareAndSwap(
	ctx context.Context, key []byte, old Value, value []byte,
) (swapped bool, seen Value, err error) {
	err = c.Do(ctx, func(kv *kvclient.Client) (err error) {
		swapped, seen.Value, seen.Found, _, err = kv.CompareAndSwap(key, old.Value, !old.Found, value)
		return err
	})
	return swapped, seen, err
}

// Pair is a key-value pair.
type Pair struct{ Key, Value []byte }

// Scan returns up to limit pairs in [start, end) in ascending key order. An empty end means no
// upper bound. The pairs of one region are read atomically, up to 4 MiB at a time.
func (c *Client) Scan(ctx context.Context, start, end []byte, limit int) ([]Pair, error) {
	var pairs []Pair
	err := c.Do(ctx, func(kv *kvclient.Client) error {
		found, _, err := kv.Scan(start, end, limit)
		pairs = xslices.Map(found, func(p *kvrpcpb.KvPair) Pair { return Pair{Key: p.GetKey(), Value: p.GetValue()} })
		return err
	})
	return pairs, err
}

// DeleteRange removes the keys in [start, end), one region at a time. An empty end means no upper
// bound. After ErrUnknown, some of the keys may have been deleted.
func (c *Client) DeleteRange(ctx context.Context, start, end []byte) error {
	return c.Do(ctx, func(kv *kvclient.Client) error {
		_, _, err := kv.DeleteRange(start, end)
		return err
	})
}
