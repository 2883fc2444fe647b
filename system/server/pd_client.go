package server

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/system/tikvrpc"
	"ordeal/world"
)

// pdRequestsMax is the maximum number of concurrent requests to PD.
const pdRequestsMax = 1024

// pdClient sends requests to the PD members over the internal protocol.
type pdClient struct {
	// cfg provides the world in which requests run, and the current members.
	cfg Config
	// lastLeader is the node of the last known leader.
	lastLeader atomic.Uint64
	// slots is a semaphore with one element per request in progress; see pdRequestsMax.
	slots chan struct{}
}

// newPDClient returns a client that looks for the leader at the local member first or, on a store,
// at the member with the lowest ID.
func newPDClient(cfg Config) *pdClient {
	c := &pdClient{cfg: cfg, slots: make(chan struct{}, pdRequestsMax)}
	first := cfg.Node
	if cfg.IsStore {
		first = c.members()[0]
	}
	c.lastLeader.Store(uint64(first))
	return c
}

// members returns the node IDs of the current members, sorted.
func (c *pdClient) members() []world.NodeID { return slices.Sorted(maps.Keys(c.cfg.Members())) }

// callMember sends a request to one member. It does not retry, and does not follow a NotLeader
// response.
func (c *pdClient) callMember(
	ctx context.Context, id world.NodeID, req *ordealpb.PDRequest,
) (*ordealpb.PDResponse, error) {
	return c.run(ctx, func(p world.Proc) (*ordealpb.PDResponse, error) { return tikvrpc.CallMember(p, id, req) })
}

// callLeader sends a request to the PD leader, searching for it for up to tikvrpc.LeaderTimeout. It
// returns an *httpError for a request with an overlong key, or with a string that is not UTF-8, for
// which wire.Marshal would panic.
func (c *pdClient) callLeader(ctx context.Context, req *ordealpb.PDRequest) (*ordealpb.PDResponse, error) {
	_, encodingErr := proto.Marshal(req)
	if err := errors.Join(wire.CheckPDKeys(req), encodingErr); err != nil {
		return nil, &httpError{status: http.StatusBadRequest, text: err.Error()}
	}
	return c.run(ctx, func(p world.Proc) (*ordealpb.PDResponse, error) {
		resp, leader, err := tikvrpc.CallLeader(ctx, p, world.NodeID(c.lastLeader.Load()), c.addresses, req)
		if err != nil {
			return nil, err
		}
		c.lastLeader.Store(uint64(leader))
		return resp, nil
	})
}

var (
	errBusy         = errors.New("too many pending placement driver requests; retry later")
	errShuttingDown = errors.New("this placement driver member is shutting down")
)

// run runs f as a proc and waits until it returns or ctx ends. In the latter case, f keeps running
// and keeps its slot. run returns errBusy without running f if no slot is free.
func (c *pdClient) run(
	ctx context.Context, f func(world.Proc) (*ordealpb.PDResponse, error),
) (*ordealpb.PDResponse, error) {
	// The wait needs its own timeout, because f never runs if the world has stopped.
	ctx, cancel := context.WithTimeout(ctx, tikvrpc.LeaderTimeout+tikvrpc.MemberTimeout)
	defer cancel()
	select {
	case c.slots <- struct{}{}:
	default:
		return nil, errBusy
	}

	type result struct {
		resp *ordealpb.PDResponse
		err  error
	}
	ended := make(chan result, 1)
	c.cfg.World.Go(c.cfg.Node, "client", func(p world.Proc) {
		// This result stands if the proc is stopped before f returns.
		r := result{err: errShuttingDown}
		defer func() {
			<-c.slots
			ended <- r
		}()
		r.resp, r.err = f(p)
	})
	select {
	case r := <-ended:
		return r.resp, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// addresses returns the internal addresses of the members.
func (c *pdClient) addresses() []world.Addr {
	return xslices.Map(c.members(), func(id world.NodeID) world.Addr { return world.Addr{Node: id} })
}

// newKVClient returns a client that runs on p, and whose operations time out like callLeader.
func (c *pdClient) newKVClient(p world.Proc) *kvclient.Client {
	return kvclient.New(p, c.addresses(), kvclient.Options{OpTimeout: tikvrpc.LeaderTimeout})
}
