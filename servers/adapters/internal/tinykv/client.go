package tinykv

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/servers"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
)

const (
	// columnFamily holds all keys. The stores measure the size of a region only in this one.
	columnFamily = "default"
	// attemptsMax bounds the requests of one operation.
	attemptsMax = 8
	// retryPause precedes another attempt, unless a replica has named the leader.
	retryPause = 50 * time.Millisecond
	// lookupTimeout bounds a lookup of a region, so that time remains to try the old route.
	lookupTimeout = 500 * time.Millisecond
)

// errNoRegion is wrapped by the error for a key whose region the scheduler does not know.
var errNoRegion = errors.New("scheduler: no region holds the key")

// client sends each request to the leader of its key's region. It is not safe for concurrent use.
type client struct {
	// address is that of the store to which the client is assigned.
	address string
	// regionSize is the size in bytes above which the stores split a region.
	regionSize int
	// splitSize bounds the size of a key together with its value.
	splitSize int
	conns     connections
	scheduler *schedulerClient
	// routes holds the regions that the client has looked up. Their ranges do not overlap.
	routes []*route
	// lastAddress is the address to which the last request was sent.
	lastAddress string
	// requests counts the requests of the last operation.
	requests int
}

// route is a region, and the replica that gets its next request.
type route struct {
	region
	// target is an index in Peers.
	target int
	// failures counts the requests that have failed since the last success or lookup.
	failures int
	// outdated is set if the region must be looked up again.
	outdated bool
}

// aimAt makes the replica on a store the target, and reports whether there is one.
func (r *route) aimAt(store uint64) bool {
	i := slices.IndexFunc(r.Peers, func(p peer) bool { return p.Store == store })
	if i >= 0 {
		r.target = i
	}
	return i >= 0
}

// correct chooses the next target after a failure. It reports whether that is a replica that the
// previous target has named as the leader.
func (r *route) correct(f failure) (redirected bool) {
	r.failures++
	redirected = f.leader != r.Peers[r.target].Store && r.aimAt(f.leader)
	if !redirected {
		r.target = (r.target + 1) % len(r.Peers)
	}
	namesUnknownLeader := f.leader != 0 && !redirected
	r.outdated = f.misrouted || namesUnknownLeader || r.failures >= len(r.Peers)
	return redirected
}

// Get implements workloads.KV. TinyKV does not distinguish an empty value from an absent one.
func (c *client) Get(ctx context.Context, key string) (workloads.Value, error) {
	response, err := c.send(ctx, rawGet, key, "")
	if err != nil || response.NotFound || response.Value == "" {
		return workloads.Value{}, err
	}
	return workloads.Some(response.Value), nil
}

// Put implements workloads.KV.
func (c *client) Put(ctx context.Context, key, value string) error {
	if size := len(key) + len(value); size > c.splitSize {
		return workloads.NoEffect(fmt.Errorf("tinykv: a pair of %d bytes exceeds region_split_size, which is %d",
			size, c.splitSize))
	}
	_, err := c.send(ctx, rawPut, key, value)
	return err
}

// Delete implements workloads.KV.
func (c *client) Delete(ctx context.Context, key string) error {
	_, err := c.send(ctx, rawDelete, key, "")
	return err
}

// CompareAndSwap implements workloads.KV. TinyKV has no such call.
func (*client) CompareAndSwap(context.Context, string, workloads.Value, string) (workloads.Swap, error) {
	return workloads.Swap{}, workloads.NoEffect(errors.ErrUnsupported)
}

// Supports implements workloads.Partial.
func (*client) Supports(method string) bool { return method != "CompareAndSwap" }

// Redirected implements servers.Redirected.
func (c *client) Redirected() bool { return c.lastAddress != c.address }

// Receiver implements servers.Receiver.
func (c *client) Receiver() string { return c.lastAddress }

// Asked implements servers.Router. No single store is responsible for an operation that has tried
// several, or for which the scheduler has named none.
func (c *client) Asked() (address string, ok bool) {
	if c.requests != 1 {
		return "", true
	}
	return c.lastAddress, true
}

// Close implements servers.Client.
func (c *client) Close() { c.conns.close() }

// Ready implements servers.Ready. A read alone could be served by other stores, so the client's own
// store must respond first. The call that it gets does not exist, and so runs none of its code.
func (c *client) Ready(ctx context.Context, _ *servers.Node) error {
	err := c.conns.call(ctx, c.address, "/ordeal/Ready", encoded{}, new(encoded))
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	if err = servers.ProbeRead(ctx, c); errors.Is(err, errNoRegion) {
		return fmt.Errorf("%w; the scheduler learns of regions in processRegionHeartbeat, which is project 3C", err)
	}
	return err
}

// send calls the leader of the key's region. It repeats a write only while all attempts
// have had no effect, and its error wraps workloads.ErrNoEffect in that case. The error quotes the
// earlier responses, since each of them may be the one that wrongly denied an effect.
func (c *client) send(ctx context.Context, method, key, value string) (_ rawResponse, err error) {
	c.requests = 0
	var earlier []string
	defer func() {
		if err != nil && len(earlier) > 0 {
			err = fmt.Errorf("%w (earlier attempts: %s)", err, strings.Join(earlier, "; "))
		}
	}()
	for attempt := 1; ; attempt++ {
		r, err := c.routeOf(ctx, key)
		if err != nil {
			return rawResponse{}, workloads.NoEffect(fmt.Errorf("tinykv: %w", err))
		}
		response, err := c.sendOnce(ctx, r, method, key, value)
		if err == nil {
			r.failures = 0
			return response, nil
		}

		f := classify(err)
		redirected := r.correct(f)
		text, _, _ := strings.Cut(err.Error(), ":<") // without the fields of a region error
		err = fmt.Errorf("tinykv: region %d: %w", r.ID, err)
		if f.noEffect {
			err = workloads.NoEffect(err)
		}
		mayRetry := (f.noEffect || method == rawGet) && attempt < attemptsMax && ctx.Err() == nil
		if !mayRetry {
			return rawResponse{}, err
		}
		if !redirected && !wait.Sleep(ctx, retryPause) {
			return rawResponse{}, err
		}
		if !slices.Contains(earlier, text) {
			earlier = append(earlier, text)
		}
	}
}

// sendOnce sends a request to the target of a route.
func (c *client) sendOnce(ctx context.Context, r *route, method, key, value string) (rawResponse, error) {
	to := destination{Region: r.ID, Epoch: r.Epoch, Peer: r.Peers[r.target]}
	address, err := c.scheduler.addressOf(ctx, to.Peer.Store)
	if err != nil {
		return rawResponse{}, workloads.NoEffect(err)
	}
	c.lastAddress = address
	c.requests++

	var request any = keyRequest{To: to, Key: key, Family: columnFamily}
	if method == rawPut {
		request = putRequest{To: to, Key: key, Value: value, Family: columnFamily}
	}
	var response rawResponse
	if err := c.conns.call(ctx, address, method, request, &response); err != nil {
		return rawResponse{}, err
	}
	return response, response.err()
}

// routeOf returns the route for a key. It keeps an outdated route if the scheduler has no other, so
// that requests continue while the scheduler is down.
func (c *client) routeOf(ctx context.Context, key string) (*route, error) {
	var old *route
	if i := slices.IndexFunc(c.routes, func(r *route) bool { return r.contains(key) }); i >= 0 {
		old = c.routes[i]
		if !old.outdated {
			return old, nil
		}
		old.outdated = false
		old.failures = 0
	}

	status, err := c.lookUp(ctx, key)
	if err != nil {
		if old != nil {
			return old, nil
		}
		return nil, err
	}
	// With the same epoch, the scheduler may still name a leader that has just failed the client.
	if old != nil && status.Region.ID == old.ID && status.Region.Epoch == old.Epoch {
		return old, nil
	}
	found := &route{region: status.Region}
	found.aimAt(status.Leader.Store)
	overlaps := func(r *route) bool { return r.contains(found.Start) || found.contains(r.Start) }
	c.routes = append(slices.DeleteFunc(c.routes, overlaps), found)
	return found, nil
}

// lookUp asks the scheduler for the region of a key. The result has at least one peer.
func (c *client) lookUp(ctx context.Context, key string) (status regionStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if err := c.scheduler.call(ctx, getRegion, key, &status); err != nil {
		return status, err
	}
	if len(status.Region.Peers) == 0 || !status.Region.contains(key) {
		return status, fmt.Errorf("%w %q", errNoRegion, key)
	}
	return status, nil
}
