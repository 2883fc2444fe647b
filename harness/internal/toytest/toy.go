// Package toytest provides a small simulated system with known bugs, for the tests of the harness
// and its searcher. It keeps its data in memory, so a crash loses acknowledged writes.
package toytest

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"ordeal/harness"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// numServers is the number of servers, whose IDs start at 1.
	numServers = 3
	// primary is the server that accepts writes.
	primary world.NodeID = 1
	// callTimeout bounds each request of a client.
	callTimeout = 100 * time.Millisecond
)

// System is a system of three servers. The first accepts all writes and replicates them
// asynchronously. It also serves all reads, unless AnyReads is set, in which case any server may
// return a stale value.
type System struct {
	// AnyReads lets every server serve reads.
	AnyReads bool
}

// toyRequest is a request of a client, or a write that the first server replicates. It is sent as
// JSON, and every reply is a workloads.Swap.
type toyRequest struct {
	// Op is "get", "put", "delete" or "cas".
	Op  string
	Key string
	// Value is the new value of a put or a cas.
	Value string
	// Old is the value that a cas expects.
	Old workloads.Value
}

// toyServer replies before the other servers have the write, and never repeats a lost message.
type toyServer struct{ data map[string]string }

func mustMarshal(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}

func mustUnmarshal[T any](b []byte) (v T) {
	if err := json.Unmarshal(b, &v); err != nil {
		panic(err)
	}
	return v
}

// Step implements world.Actor.
func (s *toyServer) Step(_ world.Time, in []world.Event, out *world.Effects) {
	for _, ev := range in {
		req := mustUnmarshal[toyRequest](ev.Payload)
		value, found := s.data[req.Key]
		seen := workloads.Value{Found: found, Value: value}
		stores := req.Op == "put" || (req.Op == "cas" && req.Old == seen)
		if stores {
			s.data[req.Key] = req.Value
		}
		if req.Op == "delete" {
			delete(s.data, req.Key)
		}
		if ev.Kind != world.EventRequest {
			continue // a replicated write needs no reply
		}
		out.Reply(ev.From, ev.Call, mustMarshal(workloads.Swap{Swapped: stores, Seen: &seen}))

		if !stores && req.Op != "delete" {
			continue
		}
		if req.Op == "cas" {
			req.Op = "put" // the other servers must not repeat the comparison
		}
		for n := primary + 1; n <= numServers; n++ {
			out.Send(world.Addr{Node: n}, mustMarshal(req))
		}
	}
}

// Start implements harness.System.
func (System) Start(testbed *harness.Testbed) error {
	for i, name := range [numServers]string{"first", "second", "third"} {
		boot := func([]world.Env) ([]world.Actor, error) {
			return []world.Actor{&toyServer{data: map[string]string{}}}, nil
		}
		err := testbed.AddNode(world.Node{ID: world.NodeID(i + 1), Name: name, Actors: 1, Boot: boot})
		if err != nil {
			return err
		}
	}
	return nil
}

// Client implements harness.System.
func (s System) Client(p world.Proc, _ int) workloads.KV {
	return &toyClient{p: p, anyReads: s.AnyReads}
}

// toyClient is the client of a System. It never retries.
type toyClient struct {
	p        world.Proc
	anyReads bool
}

// call sends a request once. Only a refused call is known to have had no effect.
func (c *toyClient) call(to world.NodeID, req toyRequest) (workloads.Swap, error) {
	reply, err := c.p.Call(world.Addr{Node: to}, mustMarshal(req), callTimeout)
	if errors.Is(err, world.ErrRefused) {
		return workloads.Swap{}, workloads.NoEffect(err)
	}
	if err != nil {
		return workloads.Swap{}, err
	}
	return mustUnmarshal[workloads.Swap](reply), nil
}

// Get implements workloads.KV.
func (c *toyClient) Get(_ context.Context, key string) (workloads.Value, error) {
	to := primary
	if c.anyReads {
		to += world.NodeID(c.p.Rand().IntN(numServers))
	}
	reply, err := c.call(to, toyRequest{Op: "get", Key: key})
	if err != nil {
		return workloads.Value{}, err
	}
	return *reply.Seen, nil
}

// Put implements workloads.KV.
func (c *toyClient) Put(_ context.Context, key, value string) error {
	_, err := c.call(primary, toyRequest{Op: "put", Key: key, Value: value})
	return err
}

// Delete implements workloads.KV.
func (c *toyClient) Delete(_ context.Context, key string) error {
	_, err := c.call(primary, toyRequest{Op: "delete", Key: key})
	return err
}

// CompareAndSwap implements workloads.KV.
func (c *toyClient) CompareAndSwap(
	_ context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	return c.call(primary, toyRequest{Op: "cas", Key: key, Value: value, Old: old})
}
