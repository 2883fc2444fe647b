// Package client is how applications use a cluster. A Client finds the store that has a key, goes on when another one
// takes over, and is safe for concurrent use.
//
//	c, err := client.New([]string{"127.0.0.1:7401"}, client.Options{})
//	if err != nil { … }
//	defer c.Close()
//	if err := c.Put(ctx, []byte("a"), []byte("1")); errors.Is(err, client.ErrUnknown) { … }
//
// # What an error says
//
// Every call ends in one of three ways:
//
//   - without an error: it was done, once;
//   - with ErrUnknown: it was sent, and nobody can say whether it took effect, or still will. Read the key to find out.
//     It was not sent again;
//   - with any other error: it had no effect and never will.
//
// A compare-and-swap that was applied is therefore never reported as "not swapped". TiKV's own client, which works with
// the same cluster, can do that: it sends a call again if the answer is lost, and then sees its own value.
//
// The context bounds a call. If it ends while a write is under way, the outcome is unknown.
package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"ordeal/system/client/internal/transport"
	"ordeal/system/kvclient"
)

var (
	// ErrUnknown: the write may have taken effect, once, or may yet do so.
	ErrUnknown = kvclient.ErrOutcomeUnknown
	// ErrNotDone: the call had no effect and never will, or a read got no answer. The error says why.
	ErrNotDone = kvclient.ErrNotExecuted
	// ErrInvalid: no store would accept such a key, value or range.
	ErrInvalid = kvclient.ErrInvalid
	// ErrConflict: the transaction had no effect, because of another one.
	ErrConflict = kvclient.ErrConflict
)

const (
	// TimeoutDefault bounds a call whose context has no deadline.
	TimeoutDefault = 10 * time.Second
	// CallsMaxDefault is how many calls are under way at a time; more wait.
	CallsMaxDefault = 1024
)

// Options may be left empty.
type Options struct {
	// ClusterID is the id of the cluster, as `ordeal ctl doctor` prints it. With 0 it is that of the first member of PD that
	// answers. Nodes of other clusters refuse the client.
	ClusterID uint64
	// TLS is for a cluster that wants it. Without it, everybody on the way can read and change what is sent.
	TLS *tls.Config
	// Timeout bounds a call whose context has no deadline. 0 stands for TimeoutDefault.
	Timeout time.Duration
	// CallsMax is how many calls are under way at a time. 0 stands for CallsMaxDefault.
	CallsMax int
}

// Client is a client of one cluster.
type Client struct {
	net     *transport.Network
	timeout time.Duration
	// idle are sessions that nobody uses; open has an element for each that somebody does.
	idle chan *session
	open chan struct{}
}

// session is one call at a time, with what it has learnt about regions.
type session struct {
	kv     *kvclient.Client
	caller *transport.Caller
	// pdMembers is the version of the list of PD's members that kv has.
	pdMembers int
}

// New returns a client of the cluster whose PD has members at these addresses, as host:port. One is enough
// if it is up: the others are learned. It connects with the first call.
func New(pdMembers []string, o Options) (*Client, error) {
	if len(pdMembers) == 0 {
		return nil, errors.New("client: want the address of a member of the placement driver, as host:port")
	}
	if o.Timeout <= 0 {
		o.Timeout = TimeoutDefault
	}
	if o.CallsMax <= 0 {
		o.CallsMax = CallsMaxDefault
	}
	return &Client{
		net: transport.New(pdMembers, o.ClusterID, o.TLS), timeout: o.Timeout,
		idle: make(chan *session, o.CallsMax), open: make(chan struct{}, o.CallsMax),
	}, nil
}

// Close ends all calls and connections.
func (c *Client) Close() error { return c.net.Close() }

// do runs f with a session of its own.
func (c *Client) do(ctx context.Context, f func(*kvclient.Client) error) error {
	if _, own := ctx.Deadline(); !own {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	select {
	case c.open <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrNotDone, context.Cause(ctx))
	}
	defer func() { <-c.open }()
	c.net.RefreshMembers()
	pdMembers, version := c.net.PDMembers()
	var s *session
	select {
	case s = <-c.idle:
	default:
		s = &session{caller: c.net.NewCaller(), pdMembers: version}
		s.kv = kvclient.NewCaller(s.caller, pdMembers, kvclient.Options{WriteTimeout: transport.Forever})
	}
	if version != s.pdMembers {
		s.kv.UsePD(pdMembers)
		s.pdMembers = version
	}
	err := s.run(ctx, f)
	c.idle <- s // there is room for all that are open
	return err
}

func (s *session) run(ctx context.Context, f func(*kvclient.Client) error) error {
	end, _ := ctx.Deadline()
	left := time.Until(end)
	if ctx.Err() != nil || left <= 0 {
		return fmt.Errorf("%w: %w", ErrNotDone, context.DeadlineExceeded)
	}
	s.caller.Begin(ctx)
	s.kv.Within(left)
	err := f(s.kv)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: %w", err, ctx.Err())
	}
	return err
}

// Get reads a key. found is false if it is absent; an empty value is a value.
func (c *Client) Get(ctx context.Context, key []byte) (value []byte, found bool, err error) {
	err = c.do(ctx, func(kv *kvclient.Client) (err error) {
		value, found, _, err = kv.Get(key)
		return err
	})
	return value, found, err
}

// Put writes a key.
func (c *Client) Put(ctx context.Context, key, value []byte) error {
	return c.do(ctx, func(kv *kvclient.Client) error {
		_, err := kv.Put(key, value)
		return err
	})
}

// Delete removes a key. That it is absent is no error.
func (c *Client) Delete(ctx context.Context, key []byte) error {
	return c.do(ctx, func(kv *kvclient.Client) error {
		_, err := kv.Delete(key)
		return err
	})
}

// Value is what a key holds, or that it holds nothing.
type Value struct {
	Value []byte
	Found bool
}

// CompareAndSwap writes value if the key holds what old says. seen is what it held before.
func (c *Client) CompareAndSwap(ctx context.Context, key []byte, old Value, value []byte) (swapped bool, seen Value, err error) {
	err = c.do(ctx, func(kv *kvclient.Client) (err error) {
		swapped, seen.Value, seen.Found, _, err = kv.CompareAndSwap(key, old.Value, !old.Found, value)
		return err
	})
	return swapped, seen, err
}

// Pair is a key and what it holds.
type Pair struct{ Key, Value []byte }

// Scan reads up to limit pairs of [start, end) in ascending order; an empty end is the end of the key space. The pairs
// of one region are read at one moment, up to 4 MiB of them.
func (c *Client) Scan(ctx context.Context, start, end []byte, limit int) ([]Pair, error) {
	var pairs []Pair
	err := c.do(ctx, func(kv *kvclient.Client) error {
		found, _, err := kv.Scan(start, end, limit)
		for _, p := range found {
			pairs = append(pairs, Pair{Key: p.GetKey(), Value: p.GetValue()})
		}
		return err
	})
	return pairs, err
}

// DeleteRange removes the keys of [start, end), region by region; an empty end is the end of the key space. After
// ErrUnknown some of them may be gone.
func (c *Client) DeleteRange(ctx context.Context, start, end []byte) error {
	return c.do(ctx, func(kv *kvclient.Client) error {
		_, _, err := kv.DeleteRange(start, end)
		return err
	})
}
