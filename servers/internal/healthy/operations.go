package healthy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/calls"
	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// callersPerStore is the number of callers that send operations to each store during the faults.
	// With two, a store's operations overlap.
	callersPerStore = 2
	// A caller pauses for up to an election time. callerPauseMax replaces a longer one, which would
	// leave too few operations.
	callerPauseMax = 2 * time.Second
	// operationsStream separates the random numbers of operations from others of the same seed.
	operationsStream = 0x6f7073
	// restoreElections is the number of election times for which Generator.Restore is retried.
	restoreElections = 8
)

// operations connects the adapter's generator to package calls.
type operations struct {
	suite *Suite
	// rand seeds the generator, and makes the choices of the check of the setup.
	rand *rand.Rand
	// generator is nil if the run has no operations.
	generator servers.Generator
	// callers runs the callers during the faults.
	callers wait.Repeater
	// runner paces those callers. It is nil until they have started.
	runner atomic.Pointer[calls.Runner]

	// mu guards succeeded.
	mu sync.Mutex
	// succeeded counts the successes of each kind of operation that was attempted.
	succeeded map[string]uint64
}

// newOperations returns the operations of a run with the given seed.
func newOperations(s *Suite, seed uint64) *operations {
	return &operations{suite: s, rand: rand.New(rand.NewPCG(seed, operationsStream)), succeeded: map[string]uint64{}}
}

// prepare creates the generator, if the adapter has one for this run. All steps share it, because it
// tracks the objects that they create.
func (o *operations) prepare() {
	if a, ok := servers.As[servers.Generated](o.suite.params.Adapter); ok {
		stores := machines.NodesOf(o.suite.cluster.Stores())
		o.generator = a.NewGenerator(stores, rand.New(rand.NewPCG(o.rand.Uint64(), operationsStream)))
	}
}

// operationVariants lists the values of Operation.Variant.
var operationVariants = []string{servers.TransferVariant, servers.ReplaceVariant}

// stepKind declares the step that performs operations during the faults.
func (o *operations) stepKind() harness.StepKind {
	return harness.StepKind{
		Name:        "generated-calls",
		About:       "several callers send generated operations to each node",
		Concurrent:  true,
		PerRun:      1,
		Once:        true,
		Uses:        operationVariants,
		Selective:   true,
		Unavailable: lacking(o.generator != nil, "generated operations"),
		Run: func(step *harness.StepRun) error {
			o.start(step)
			return nil
		},
	}
}

// newRunner returns the runner of a step.
func (o *operations) newRunner(step *harness.StepRun) *calls.Runner {
	return calls.NewRunner(step, o.suite.findings.Now, o.suite.findings.Add)
}

// start starts the callers of a step in the background.
func (o *operations) start(step *harness.StepRun) {
	runner := o.newRunner(step)
	o.runner.Store(runner)
	stores := slices.Repeat(o.suite.cluster.Stores(), callersPerStore)
	for i, m := range stores {
		o.callers.Repeat(func(ctx context.Context) string {
			runner.Run(calls.Caller{
				Index:    i,
				Count:    len(stores),
				Node:     world.NodeID(m.ID),
				PauseMax: min(o.suite.params.Election, callerPauseMax),
				Sleep:    func(d time.Duration) { wait.Sleep(ctx, d) },
				Stopped:  func() bool { return ctx.Err() != nil },
				Generate: func(turn calls.Turn) (calls.Call, error) {
					op, err := o.next(turn, m, false /* quiet */)
					return o.callOf(m, op), err
				},
			})
			<-ctx.Done()
			return ""
		})
	}
}

// hold implements harness.Extension.Hold.
func (o *operations) hold(node world.NodeID) {
	if runner := o.runner.Load(); runner != nil {
		runner.Hold(node)
	}
}

// end stops the callers, audits the effects of their operations, and undoes those that would keep the
// system from serving. Its result is that of a check.
func (o *operations) end() error {
	o.callers.End()
	return o.restore()
}

// next returns the generator's operation for a turn on a store. There is none while the store is down.
func (o *operations) next(turn calls.Turn, m *machines.Machine, quiet bool) (op servers.Operation, err error) {
	if !m.IsUp() {
		return op, fmt.Errorf("%s is down", m.Name)
	}
	err = wait.WithTimeout(o.suite.params.Election, func(ctx context.Context) (err error) {
		op, err = o.generator.Next(ctx, servers.Turn{Node: m.Node, Rand: turn.Rand, Step: turn.Step, Quiet: quiet})
		return err
	})
	return op, err
}

// callOf returns the call that performs an operation once, and notes it in the log of its store.
func (o *operations) callOf(m *machines.Machine, op servers.Operation) calls.Call {
	// The record of a call retains this function, which must not retain op.Do.
	request := op.String()
	describe := func() phrase.Text {
		return phrase.Format("calls %s on %s", request, phrase.Node(world.NodeID(m.ID), m.Name))
	}
	do := func() (response fmt.Stringer, err error) {
		if op.Suspends {
			o.suite.cluster.NoteSuspension()
		}
		sent := time.Now()
		err = wait.WithTimeout(cmp.Or(op.Timeout, o.suite.params.Election), func(ctx context.Context) error {
			roles := target.Match{Store: world.NodeID(m.ID), Detail: op.Name}
			return o.suite.cluster.Request(ctx, machines.StateOperation, roles, op.Do)
		})
		took := time.Since(sent).Round(time.Microsecond)
		m.NoteOperation(request, took, calls.Outcome(nil, err), errors.Is(err, workloads.ErrNoEffect))
		o.count(op.Name, err == nil)
		if err == nil && op.Response != nil {
			response = phrase.Format("%s", op.Response())
		}
		return response, err
	}
	return calls.Call{Variant: op.Variant, Describe: describe, Objects: world.Objects{Keys: op.Objects}, Do: do}
}

// count counts an attempt at a kind of operation.
func (o *operations) count(name string, succeeded bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.succeeded[name] += 0 // an operation that never succeeds is listed too
	if succeeded {
		o.succeeded[name]++
	}
}

// errCrashLoop ends the attempts at Generator.Restore. The checks of recovery report the node.
var errCrashLoop = errors.New("a node keeps exiting")

// restore calls Generator.Restore until it succeeds, and returns its last error. That wraps
// harness.ErrViolated if restore has recorded a violation. While a node is in a crash loop, it tries
// each store only once.
func (o *operations) restore() error {
	if o.generator == nil {
		return nil
	}
	election := o.suite.params.Election
	stores := machines.NodesOf(o.suite.cluster.Stores())
	attempts := 0
	timeout := 2 * election
	var violation *checker.Violation
	err := wait.Retry(restoreElections*election, o.suite.retryInterval(), func() error {
		n := stores[attempts%len(stores)]
		attempts++
		began := time.Now()
		err := wait.WithTimeout(timeout, func(ctx context.Context) error { return o.generator.Restore(ctx, n) })
		if time.Since(began) >= timeout {
			timeout *= 2 // an audit that is merely long must not start over forever
		}
		if errors.As(err, &violation) {
			return harness.Permanent(errors.New(violation.Check)) // the caller must not record it again
		}
		if err != nil && attempts >= len(stores) && o.suite.cluster.Supervisor.HasCrashLoop() {
			return harness.Permanent(errCrashLoop)
		}
		return err
	})
	o.suite.cluster.NoteRestore(err)
	if p, ok := propertyViolatedBy(err); ok && violation == nil {
		violation = p.Violation("%v", err)
	}
	if violation == nil {
		return err
	}
	o.suite.findings.Add(violation)
	return fmt.Errorf("%w: %w", harness.ErrViolated, err)
}

// addReached adds the number of successes of each kind of operation to runs.Summary.Reached.
func (o *operations) addReached(reached map[string]uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for name, n := range o.succeeded {
		reached["operation "+name] = n
	}
}

// close stops the callers and closes the generator.
func (o *operations) close() {
	o.callers.End()
	if o.generator != nil {
		o.generator.Close()
	}
}
