package healthy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
	"ordeal/world"
)

// The harness repeats only the requests of the run's workloads. A healthy system also gets the calls
// that these may have omitted: each call that its client supports through each store, and a put in each
// shard that they have not written. Those that fail are recorded and repeated, and the check of
// availability decides.

const (
	// A call is repeated attemptsPerLimit times within the promised limit.
	attemptsPerLimit = 16
	// repeatLimits bounds the repeats, as a multiple of the time that the system may take to serve.
	repeatLimits = 4
)

// unansweredMin is the time after which an error is no answer. Many servers give up before a client does.
const unansweredMin = machines.CommandTimeout / 2

// The values that the checks write.
const (
	firstValue  = "one"
	secondValue = "two"
)

// answerTimeout returns the timeout of a call whose answer is due.
func (s *Suite) answerTimeout() time.Duration {
	return max(machines.CommandTimeout, s.params.RequestTimeout, s.params.Election)
}

// isUnanswered reports whether a call that began at the given time has just ended without an answer.
func (s *Suite) isUnanswered(began time.Time, err error) bool {
	return err != nil && time.Since(began) >= max(unansweredMin, s.answerTimeout()/2)
}

// keyCall is a call on a key that no workload uses.
type keyCall struct {
	// method is the name of the method.
	method string
	// kind is the kind of operation as which the call is recorded.
	kind checker.OpKind
	do   func(ctx context.Context, c servers.Client, key string) error
}

// newKeyCall returns a call of the interface I, which a client need not implement.
func newKeyCall[I any](method string, kind checker.OpKind, do func(context.Context, I, string) error) keyCall {
	return keyCall{method: method, kind: kind, do: func(ctx context.Context, c servers.Client, key string) error {
		if implementation, ok := c.(I); ok {
			return do(ctx, implementation, key)
		}
		return errors.ErrUnsupported
	}}
}

// putCall is the call of workloads.KV.Put.
var putCall = newKeyCall("Put", checker.Put, func(ctx context.Context, c servers.Client, key string) error {
	return c.Put(ctx, key, firstValue)
})

// keyCalls lists the calls of the key-value workloads. The final reads have covered Get.
var keyCalls = []keyCall{
	putCall,
	newKeyCall("CompareAndSwap", checker.CAS, func(ctx context.Context, c servers.Client, key string) error {
		if !workloads.CanSwap(c, workloads.Some(firstValue)) {
			return errors.ErrUnsupported
		}
		_, err := c.CompareAndSwap(ctx, key, workloads.Some(firstValue), secondValue)
		return err
	}),
	newKeyCall("Delete", checker.Delete, func(ctx context.Context, c servers.Client, key string) error {
		return c.Delete(ctx, key)
	}),
	newKeyCall("Increment", checker.Increment, func(ctx context.Context, c workloads.Incrementer, key string) error {
		return c.Increment(ctx, key+"/counter")
	}),
	newKeyCall("AppendValue", checker.Append, func(ctx context.Context, c workloads.Appender, key string) error {
		return c.AppendValue(ctx, key, firstValue)
	}),
	newKeyCall("CompareAndDelete", checker.CAD,
		func(ctx context.Context, c workloads.CompareAndDeleter, key string) error {
			_, err := c.CompareAndDelete(ctx, key, firstValue)
			return err
		}),
	newKeyCall("BatchPut", checker.Put, func(ctx context.Context, c workloads.Batches, key string) error {
		return c.BatchPut(ctx, []checker.KV{{Key: key, Value: firstValue}})
	}),
	newKeyCall("BatchGet", checker.Get, func(ctx context.Context, c workloads.Batches, key string) error {
		_, err := c.BatchGet(ctx, []string{key})
		return err
	}),
	newKeyCall("Scan", checker.Scan, func(ctx context.Context, c workloads.Ranges, key string) error {
		_, err := c.Scan(ctx, key, key+"/", 1 /* limit */, false /* reverse */)
		return err
	}),
	newKeyCall("DeleteRange", checker.Delete, func(ctx context.Context, c workloads.Ranges, key string) error {
		_, err := c.DeleteRange(ctx, key, key+"/")
		return err
	}),
	newKeyCall("Transact", checker.Put, func(ctx context.Context, c workloads.Transactions, key string) error {
		write := func([]workloads.Value) []checker.KV { return []checker.KV{{Key: key, Value: firstValue}} }
		_, err := c.Transact(ctx, []string{key}, write)
		return err
	}),
}

// callSeries is a call that is repeated until it is settled.
type callSeries struct {
	keyCall
	key string
	// stores receive the call in turn.
	stores []*machines.Machine
	// needsSuccess is set if a prompt error does not settle the call.
	needsSuccess bool
	// ops holds the failed attempts.
	ops []checker.Op
}

// checkOtherCalls makes the calls that the workloads may have omitted. Its result is that of a check.
func (s *Suite) checkOtherCalls(run *harness.Handle) error {
	clients := &servers.ClientPool[servers.Client]{Dial: s.params.Adapter.Dial}
	defer clients.Close()
	var open []*callSeries
	for _, call := range keyCalls {
		for _, m := range s.cluster.Stores() {
			open = append(open, &callSeries{keyCall: call, key: "progress/" + m.Name, stores: []*machines.Machine{m}})
		}
	}
	if s.shards != nil {
		open = append(open, s.putsOfOtherShards(run.History())...)
	}
	for len(open) > 0 {
		err := run.Await("calls", machines.StepTimeout, func(world.Proc) error {
			for len(open) > 0 && s.attempt(clients, open[0]) {
				open = open[1:]
			}
			return nil
		})
		if err != nil || len(open) == 0 {
			return err
		}
		if err := s.repeat(run, clients, open[0]); err != nil {
			return err
		}
		open = open[1:]
	}
	return nil
}

// putsOfOtherShards returns a put for each shard in which no put of h has succeeded, provided that any
// has. h may be nil.
func (s *Suite) putsOfOtherShards(h *checker.History) []*callSeries {
	if h == nil {
		return nil
	}
	isPut := func(op checker.Op) bool { return op.Kind == checker.Put && op.Outcome == checker.Ok }
	written := xslices.SortedSet(xslices.Select(h.Ops, isPut, func(op checker.Op) string { return op.Key }))
	if len(written) == 0 {
		return nil
	}
	return xslices.Map(s.shards.KeysOfOtherShards(written), func(key string) *callSeries {
		return &callSeries{keyCall: putCall, key: key, stores: s.cluster.Stores(), needsSuccess: true}
	})
}

// repeat repeats a call that has failed until it is settled, or the run has a violation. Its result is
// that of a check.
func (s *Suite) repeat(run *harness.Handle, clients *servers.ClientPool[servers.Client], c *callSeries) error {
	promise := s.promise()
	deadline := s.findings.Now().Add(repeatLimits * max(promise.Limit, promise.Recovery))
	for s.findings.Now() < deadline {
		var isSettled bool
		err := run.Await("calls", machines.StepTimeout, func(world.Proc) error {
			time.Sleep(promise.Limit / attemptsPerLimit)
			isSettled = s.attempt(clients, c)
			return nil
		})
		if err != nil || isSettled {
			s.unserved = nil
			return err
		}
		s.unserved = []availability.History{{Ops: &checker.History{Ops: c.ops}, Promised: c.needsSuccess}}
		if len(run.JudgeAvailability().Violations) > 0 {
			return harness.ErrViolated
		}
	}
	return fmt.Errorf("the calls have not shown in time whether the system serves %s of %q", c.method, c.key)
}

// attempt makes a call through its stores until it is settled, and reports whether it is. It records
// the failures.
func (s *Suite) attempt(clients *servers.ClientPool[servers.Client], c *callSeries) (isSettled bool) {
	for _, m := range c.stores {
		op := checker.Op{Kind: c.kind, Key: c.key, Client: m.ID - 1, Invoke: s.findings.Now(), Outcome: checker.Unknown}
		began := time.Now()
		err := wait.WithTimeout(s.answerTimeout(), func(ctx context.Context) error {
			return clients.With(ctx, m.Node, func(client servers.Client) error {
				if !workloads.Supports(client, c.method) {
					return errors.ErrUnsupported
				}
				return c.do(ctx, client, c.key)
			})
		})
		if err == nil || errors.Is(err, errors.ErrUnsupported) || (!c.needsSuccess && !s.isUnanswered(began, err)) {
			return true
		}
		op.Store, op.Return, op.Err = uint64(m.ID), s.findings.Now(), fmt.Sprintf("%s: %v", c.method, err)
		c.ops = append(c.ops, op)
	}
	return false
}
