package sim

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/cluster/internal/admin"
	"ordeal/internal/kv/multiplex"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/workloads"
	"ordeal/world"
)

// Habits makes a client leave work unfinished. Otherwise the response, a retry or the next write
// repairs most wrong states before anything observes them. All fields may be nil.
type Habits struct {
	// Deadline returns the timeout of the next call, given the timeout that the client asked for.
	// If the call times out and abandon is true, the client also gives up its operation.
	Deadline func(asked time.Duration) (timeout time.Duration, abandon bool)
	// Cold reports whether a key, encoded like a region boundary, must receive no calls. Such calls
	// are rejected without being sent, even in the middle of a transaction.
	Cold func(key []byte) bool
	// Tracer observes the attempts of a workload's client.
	Tracer kvclient.Tracer
	// onWithheld is called for each call that Cold rejects.
	onWithheld func()
}

// ClientWith returns a client of the cluster that has the given habits. Faults may hold it at any
// of its steps. It reaches a store only at the store's current address.
func (c *Sim) ClientWith(caller kvclient.Caller, opts kvclient.Options, habits Habits) *kvclient.Client {
	steps := &holdingCaller{Caller: caller, sim: c, positions: map[protoreflect.FullName]position{}}
	h := &habitCaller{Caller: steps, Habits: habits, admin: c.Admin}
	addresses := newAddressCaller(c, h)
	if opts.Routes != nil { // what one client has looked up, the others use too
		c.sharedAddresses = cmp.Or(c.sharedAddresses, addresses)
		addresses.learned, addresses.refusals = c.sharedAddresses.learned, c.sharedAddresses.refusals
	}
	h.client = kvclient.NewCaller(parallelCaller{Caller: addresses, sim: c}, c.cfg.PDAddrs(), opts)
	addresses.client = h.client
	steps.client = h.client
	return h.client
}

// parallelCaller makes concurrent calls in procs of their own, so that each meets its own faults.
type parallelCaller struct {
	kvclient.Caller
	sim *Sim
}

// CallStores implements kvclient.ConcurrentCaller.
func (p parallelCaller) CallStores(calls []kvclient.StoreCall, timeout time.Duration) {
	p.sim.World.Parallel(len(calls), func(i int) {
		calls[i].Response, calls[i].Err = p.CallStore(calls[i].To, calls[i].Call, timeout)
	})
}

// habitCaller applies Habits to the calls of a client.
type habitCaller struct {
	kvclient.Caller
	Habits
	// admin converts user keys to region boundaries.
	admin *admin.Admin
	// client is the client that makes its calls through this caller.
	client *kvclient.Client
}

// CallStore implements kvclient.Caller.
func (h *habitCaller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	isCold := func(key []byte) bool { return h.Cold(h.admin.Boundary(key)) }
	if h.Cold != nil && slices.ContainsFunc(keysOfCall(call), isCold) {
		if h.onWithheld != nil {
			h.onWithheld()
		}
		resp := multiplex.Result(call, wire.KindOf(call).Response.New().Interface())
		resp.Error = workloads.ErrWithheld.Error()
		return resp, nil
	}
	return withDeadline(h, timeout, func(d time.Duration) (*ordealpb.Response, error) {
		return h.Caller.CallStore(to, call, d)
	})
}

// CallPD implements kvclient.Caller.
func (h *habitCaller) CallPD(
	to world.Addr, req *ordealpb.PDRequest, timeout time.Duration,
) (*ordealpb.PDResponse, error) {
	return withDeadline(h, timeout, func(d time.Duration) (*ordealpb.PDResponse, error) {
		return h.Caller.CallPD(to, req, d)
	})
}

// withDeadline makes a call with the timeout that h.Deadline chooses, and abandons the client's
// operation if that is asked for and the call times out.
func withDeadline[R any](h *habitCaller, timeout time.Duration, call func(time.Duration) (R, error)) (R, error) {
	abandon := false
	if h.Deadline != nil {
		timeout, abandon = h.Deadline(timeout)
	}
	resp, err := call(timeout)
	if abandon && errors.Is(err, world.ErrTimeout) {
		h.client.Abandon()
	}
	return resp, err
}

// keysOfCall returns the keys of a call, or the start of its range.
func keysOfCall(call wire.Call) [][]byte {
	switch c := call.(type) {
	case interface{ GetKey() []byte }:
		return [][]byte{c.GetKey()}
	case interface{ GetStartKey() []byte }:
		return [][]byte{c.GetStartKey()}
	case *kvrpcpb.RawBatchPutRequest:
		return xslices.Map(c.GetPairs(), (*kvrpcpb.KvPair).GetKey)
	case *kvrpcpb.RawBatchGetRequest:
		return c.GetKeys()
	}
	return mvcc.Keys(call)
}
