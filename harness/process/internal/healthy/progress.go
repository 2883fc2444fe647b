package healthy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/internal/wait"
	"ordeal/harness/known"
	"ordeal/harness/process"
	"ordeal/harness/process/internal/machines"
	"ordeal/workloads"
	"ordeal/world"
)

// During the faults, a timeout is an unknown outcome, which no checker can object to. A call that always
// times out would thus go unnoticed. Once the system is healthy, each kind of call is therefore sent
// through each node. Any prompt response counts as an answer, even an error, because most generated
// requests may be refused.

// The properties of progress.
var (
	answerProperty = checker.Property{
		Title:  "call not answered",
		Stalls: true,
		Text:   "In a healthy cluster, each kind of call is answered through each node.",
	}
	successProperty = checker.Property{
		Title:  known.KindNoRecovery,
		Stalls: true,
		Text:   "Once all faults are healed, a system that has accepted writes accepts them again.",
	}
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
	// kind, if not "", is the kind of the operations whose success shows that the server accepts the call.
	kind checker.OpKind
	// storesValue is set if the call may store a value.
	storesValue bool
	do          func(ctx context.Context, c process.Client, key string) error
}

// optionalCall returns a call of an interface that a client need not implement.
func optionalCall[I any](method string, do func(ctx context.Context, c I, key string) error) keyCall {
	return keyCall{method: method, do: func(ctx context.Context, c process.Client, key string) error {
		if implementation, ok := c.(I); ok {
			return do(ctx, implementation, key)
		}
		return errors.ErrUnsupported
	}}
}

// storing returns the call with the field storesValue set, and with the given kind.
func (c keyCall) storing(kind checker.OpKind) keyCall {
	c.storesValue = true
	c.kind = kind
	return c
}

// keyCalls returns the calls of the key-value workloads. The final reads have covered Get.
func keyCalls() []keyCall { return slices.Concat(basicKeyCalls(), optionalKeyCalls()) }

// basicKeyCalls returns the writes of workloads.KV.
func basicKeyCalls() []keyCall {
	return []keyCall{
		keyCall{method: "Put", do: func(ctx context.Context, c process.Client, key string) error {
			return c.Put(ctx, key, firstValue)
		}}.storing(checker.Put),
		{method: "CompareAndSwap", storesValue: true, do: func(ctx context.Context, c process.Client, key string) error {
			if !workloads.CanSwap(c, workloads.Some(firstValue)) {
				return errors.ErrUnsupported
			}
			_, err := c.CompareAndSwap(ctx, key, workloads.Some(firstValue), secondValue)
			return err
		}},
		{method: "Delete", kind: checker.Delete, do: func(ctx context.Context, c process.Client, key string) error {
			return c.Delete(ctx, key)
		}},
	}
}

// optionalKeyCalls returns the calls that only some clients have.
func optionalKeyCalls() []keyCall {
	return []keyCall{
		optionalCall("Increment", func(ctx context.Context, c workloads.Incrementer, key string) error {
			return c.Increment(ctx, key+"/counter")
		}).storing(checker.Increment),
		optionalCall("AppendValue", func(ctx context.Context, c workloads.Appender, key string) error {
			return c.AppendValue(ctx, key, firstValue)
		}).storing("" /* kind */),
		optionalCall("CompareAndDelete", func(ctx context.Context, c workloads.CompareAndDeleter, key string) error {
			_, err := c.CompareAndDelete(ctx, key, firstValue)
			return err
		}),
		optionalCall("BatchPut", func(ctx context.Context, c workloads.Batches, key string) error {
			return c.BatchPut(ctx, []checker.KV{{Key: key, Value: firstValue}})
		}).storing("" /* kind */),
		optionalCall("BatchGet", func(ctx context.Context, c workloads.Batches, key string) error {
			_, err := c.BatchGet(ctx, []string{key})
			return err
		}),
		optionalCall("Scan", func(ctx context.Context, c workloads.Ranges, key string) error {
			_, err := c.Scan(ctx, key, key+"/", 1, false /* reverse */)
			return err
		}),
		optionalCall("DeleteRange", func(ctx context.Context, c workloads.Ranges, key string) error {
			_, err := c.DeleteRange(ctx, key, key+"/")
			return err
		}),
		optionalCall("Transact", func(ctx context.Context, c workloads.Transactions, key string) error {
			write := func([]workloads.Value) []checker.KV { return []checker.KV{{Key: key, Value: firstValue}} }
			_, err := c.Transact(ctx, []string{key}, write)
			return err
		}).storing("" /* kind */),
	}
}

// acknowledgedWrites returns the set of the kinds of writes that have succeeded in h, which may be nil.
func acknowledgedWrites(h *checker.History) map[checker.OpKind]bool {
	kinds := map[checker.OpKind]bool{}
	if h == nil {
		return kinds
	}
	for _, op := range checker.Each(h) {
		if op.Kind.Writes() && op.Outcome == checker.Ok {
			kinds[op.Kind] = true
		}
	}
	return kinds
}

// checkProgress checks that each kind of call is answered through each store. A kind of write that the
// system has acknowledged must also succeed through at least one store. The result is that of a
// harness.Check.
//
// Other writes do not show that a system accepts puts: it may be configured to serve only transactions,
// for example. But it must then accept some write.
func (s *Suite) checkProgress(acknowledged map[checker.OpKind]bool) error {
	clients := process.ClientPool[process.Client]{Dial: s.params.Adapter.Dial}
	defer clients.Close()
	persist := func(f func() error) error { return wait.Retry(s.params.RecoveryLimit, s.retryInterval(), f) }
	for _, call := range keyCalls() {
		err := persist(func() error { return s.callAll(&clients, call, acknowledged[call.kind]) })
		s.findings.Count(answerProperty, len(s.cluster.Stores()))
		if err != nil {
			return err
		}
	}
	if len(acknowledged) == 0 || acknowledged[checker.Put] {
		return nil
	}
	return persist(func() error { return s.tryAnyWrite(&clients) })
}

// tryAnyWrite returns nil once any call that stores a value has succeeded through any store, or if the
// client has no such call.
func (s *Suite) tryAnyWrite(clients *process.ClientPool[process.Client]) error {
	var first error
	for _, call := range keyCalls() {
		if !call.storesValue {
			continue
		}
		for _, m := range s.cluster.Stores() {
			err := s.callThrough(clients, m, call)
			if err == nil {
				return nil
			}
			if first == nil && !errors.Is(err, errors.ErrUnsupported) {
				first = successProperty.Violation("every write fails through all nodes %v"+harness.AfterHealing+": %s: %v",
					s.params.RecoveryLimit, call.method, err)
			}
		}
	}
	return first
}

// callThrough makes a call through a store, on a key of that store.
func (s *Suite) callThrough(clients *process.ClientPool[process.Client], m *machines.Machine, call keyCall) error {
	return wait.WithTimeout(s.answerTimeout(), func(ctx context.Context) error {
		return clients.With(ctx, m.Node, func(c process.Client) error {
			if !workloads.Supports(c, call.method) {
				return errors.ErrUnsupported
			}
			return call.do(ctx, c, "progress/"+m.Name)
		})
	})
}

// callAll makes a call through all stores at once, and returns a violation or nil.
func (s *Suite) callAll(clients *process.ClientPool[process.Client], call keyCall, mustSucceed bool) error {
	stores := s.cluster.Stores()
	results := make([]error, len(stores))
	err := wait.Each(stores, func(m *machines.Machine) error {
		began := time.Now()
		err := s.callThrough(clients, m, call)
		results[slices.Index(stores, m)] = err
		if s.isUnanswered(began, err) {
			return unanswered(call.method, m, err)
		}
		return nil
	})
	if v, ok := errors.AsType[*checker.Violation](err); ok {
		return v
	}
	isFine := func(err error) bool { return err == nil || errors.Is(err, errors.ErrUnsupported) }
	if !mustSucceed || slices.ContainsFunc(results, isFine) {
		return nil
	}
	return successProperty.Violation("%s fails through all nodes %v"+harness.AfterHealing+": %v",
		call.method, s.params.RecoveryLimit, cmp.Or(results...))
}

// unanswered returns the violation for a kind of call that a node keeps leaving without an answer. err is
// the error of the last attempt.
func unanswered(kind string, m *machines.Machine, err error) *checker.Violation {
	v := answerProperty.Violation("%s on %s keeps timing out with %q, although the cluster is healthy", kind, m.Name, err)
	v.Part = kind
	v.Concerns.Nodes = []world.NodeID{world.NodeID(m.ID)}
	return v
}
