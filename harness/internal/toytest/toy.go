// Package toytest provides a small simulated system with known bugs, for the tests of the harness
// and its driver. It keeps its data in memory, so a crash loses acknowledged writes.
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
		q := mustUnmarshal[toyRequest](ev.Payload)
		value, found := s.data[q.Key]
		seen := workloads.Value{Found: found, Value: value}
		swap := workloads.Swap{Swapped: q.Op == "put" || q.Op == "cas" && q.Old == seen, Seen: &seen}
		if swap.Swapped {
			s.data[q.Key] = q.Value
		}
		if q.Op == "delete" {
			delete(s.data, q.Key)
		}
		if ev.Kind != world.EventRequest {
			continue
		}
		out.Reply(ev.From, ev.Call, mustMarshal(swap))
		for n := world.NodeID(2); n <= 3 && (swap.Swapped || q.Op == "delete"); n++ {
			replicated := q
			if q.Op == "cas" {
				replicated.Op = "put"
			}
			out.Send(world.Addr{Node: n}, mustMarshal(replicated))
		}
	}
}

// Start implements harness.System.
func (System) Start(testbed *harness.Testbed) error {
	for id, name := range []string{"", "first", "second", "third"} {
		if id == 0 {
			continue
		}
		boot := func([]world.Env) ([]world.Actor, error) {
			return []world.Actor{&toyServer{data: map[string]string{}}}, nil
		}
		err := testbed.AddNode(world.Node{ID: world.NodeID(id), Name: name, Actors: 1, Boot: boot})
		if err != nil {
			return err
		}
	}
	return nil
}

// Client implements harness.System.
func (t System) Client(p world.Proc, _ int) workloads.KV { return &toyClient{p, t.AnyReads} }

type toyClient struct {
	p        world.Proc
	anyReads bool
}

// call sends a request once. Only a refused call is known to have had no effect.
func (k *toyClient) call(to world.NodeID, q toyRequest) (workloads.Swap, error) {
	reply, err := k.p.Call(world.Addr{Node: to}, mustMarshal(q), 100*time.Millisecond)
	if errors.Is(err, world.ErrRefused) {
		return workloads.Swap{}, workloads.NoEffect(err)
	}
	if err != nil {
		return workloads.Swap{}, err
	}
	return mustUnmarshal[workloads.Swap](reply), nil
}

// Get implements workloads.KV.
func (k *toyClient) Get(_ context.Context, key string) (workloads.Value, error) {
	to := world.NodeID(1)
	if k.anyReads {
		to += world.NodeID(k.p.Rand().IntN(3))
	}
	a, err := k.call(to, toyRequest{Op: "get", Key: key})
	if err != nil {
		return workloads.Value{}, err
	}
	return *a.Seen, nil
}

// Put implements workloads.KV.
func (k *toyClient) Put(_ context.Context, key, value string) error {
	_, err := k.call(1, toyRequest{Op: "put", Key: key, Value: value})
	return err
}

// Delete implements workloads.KV.
func (k *toyClient) Delete(_ context.Context, key string) error {
	_, err := k.call(1, toyRequest{Op: "delete", Key: key})
	return err
}

// CompareAndSwap implements workloads.KV.
func (k *toyClient) CompareAndSwap(
	_ context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	return k.call(1, toyRequest{Op: "cas", Key: key, Value: value, Old: old})
}
