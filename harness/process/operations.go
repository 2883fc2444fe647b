package process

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
	"ordeal/harness/driver"
	"ordeal/internal/phrase"
	"ordeal/nemesis"
	"ordeal/world"
)

// Generated is implemented by an adapter that generates operations: calls that no workload makes,
// such as changes of settings. Several callers perform them during the faults, and one does so
// afterward, for the checks in quiet.go. Each operation is an action of its step, and is also
// noted in the log of its node.
type Generated interface {
	// NewGenerator returns the generator of one run, before the stores are ready, or nil for a run
	// without operations. It must not perform I/O. r depends only on the run's seed and workload.
	NewGenerator(stores []*Node, r *rand.Rand) Generator
}

// Generator chooses the operations of one run. It must be safe for concurrent use. Its operations
// must not change the data of the workloads, but may make their requests fail until Restore.
type Generator interface {
	// Next returns an operation without performing it. It may read the system's state. After an
	// error, the turn is skipped. The operation may be discarded, so the objects that it creates
	// must not appear in later requests before its Do is called.
	Next(ctx context.Context, turn Turn) (Operation, error)
	// Restore undoes, through the store n, whatever keeps the system from serving or from becoming
	// quiet, such as an alarm. It is retried with each store in turn until it succeeds.
	//
	// A *checker.Violation fails the run at once. An error that wraps harness.ErrCatchingUp,
	// harness.ErrNoResponse or harness.ErrVanished does so if it persists. Any other error then makes
	// the run INCONCLUSIVE.
	Restore(ctx context.Context, n *Node) error
	// Close releases the generator's connections.
	Close()
}

// Turn describes the circumstances of an operation.
type Turn struct {
	// Node is the store that is to receive the operation.
	Node *Node
	// Rand is the source of all choices. It belongs to the turn until the operation has ended.
	Rand *rand.Rand
	// Step is the step of the plan to which the turn belongs. Its method Allows reports whether the
	// operation may have a given Family.
	Step nemesis.Step
	// Quiet is set if no other request is in progress and no fault is active, except that one store
	// may be down; see Node.Up. The system has been restored since the faults.
	Quiet bool
}

// Operation is a call whose parameters have been chosen.
type Operation struct {
	// Name is the kind of the operation, such as "LeaseGrant". A search counts the successes by
	// name.
	Name string
	// Parameters describes the request, for logs and failures.
	Parameters string
	// Objects names the keys, streams or other objects of the request. Reports and shrinking prefer the
	// operations on the objects that have failed.
	Objects []string
	// Family is set for an operation that acts as a fault: TransferFamily or ReplaceFamily. Such an
	// operation is sent only if Turn.Step allows its family.
	Family string
	// Valid is set if the operation must succeed while a quorum is healthy. It is checked in quiet
	// turns, where Do is repeated after an error.
	Valid bool
	// Timeout bounds each call of Do. The default is an election time.
	Timeout time.Duration
	// Do performs the operation. An error that wraps workloads.ErrNoEffect is a rejection, which
	// must not change any view. A *checker.Violation fails the run. Other errors leave the outcome unknown.
	Do func(ctx context.Context) error
	// Response, unless it is nil, describes the response after Do has succeeded.
	Response func() string
}

// The fault families of operations.
const (
	// TransferFamily is the family of an operation that moves or deposes a leader.
	TransferFamily = "transfer-leader"
	// ReplaceFamily is the family of an operation that adds, changes or removes a member or a replica.
	ReplaceFamily = "replace-member"
)

// String returns the name and the parameters.
func (o Operation) String() string {
	return o.Name + "(" + driver.Clip(o.Parameters, parametersMax) + ")"
}

const (
	// operationNote begins the note on an operation in a node's log.
	operationNote = "operation "
	// parametersMax is the length at which the parameters of an operation are cut in a log.
	parametersMax = 1000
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
	sys *System
	// rand seeds the generator, and makes the choices of the check of the setup.
	rand *rand.Rand
	// generator is nil if the run has no operations.
	generator Generator
	// callers runs the callers during the faults.
	callers repeater
	// runner paces those callers. It is nil until they have started.
	runner atomic.Pointer[calls.Runner]
	// disturbedAt is the world.Time at which a quiet check has first stopped a node, or 0.
	disturbedAt atomic.Int64
	// unrestored is set if the latest call of restore has failed.
	unrestored atomic.Bool

	// mu guards succeeded.
	mu sync.Mutex
	// succeeded counts the successes of each kind of operation that was attempted.
	succeeded map[string]uint64
}

// newOperations returns the operations of a run with the given seed.
func newOperations(s *System, seed uint64) *operations {
	return &operations{sys: s, rand: rand.New(rand.NewPCG(seed, operationsStream)), succeeded: map[string]uint64{}}
}

// prepare creates the generator, if the adapter has one for this run. All steps share it, because it
// tracks the objects that they create.
func (o *operations) prepare() {
	if a, ok := As[Generated](o.sys.cfg.Adapter); ok {
		o.generator = a.NewGenerator(o.sys.Stores(), rand.New(rand.NewPCG(o.rand.Uint64(), operationsStream)))
	}
}

// operationFamilies lists the values of Operation.Family.
var operationFamilies = []string{TransferFamily, ReplaceFamily}

// stepKind declares the step that performs operations during the faults.
func (o *operations) stepKind() harness.StepKind {
	return harness.StepKind{
		Name:        "generated-calls",
		About:       "several callers send generated operations to each node",
		Stage:       nemesis.During,
		PerRun:      1,
		Once:        true,
		Uses:        operationFamilies,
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
	return calls.NewRunner(step, o.sys.findings.now, o.sys.findings.violate)
}

// start starts the callers of a step in the background.
func (o *operations) start(step *harness.StepRun) {
	runner := o.newRunner(step)
	o.runner.Store(runner)
	stores := slices.Repeat(o.sys.stores(), callersPerStore)
	for i, m := range stores {
		o.callers.repeat(func(ctx context.Context) string {
			runner.Run(calls.Caller{
				Index:    i,
				Count:    len(stores),
				Node:     world.NodeID(m.ID),
				PauseMax: min(electionMax(o.sys.cfg.Adapter), callerPauseMax),
				Sleep:    func(d time.Duration) { Sleep(ctx, d) },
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
	o.callers.end()
	return o.restore()
}

// next returns the generator's operation for a turn on a store. There is none while the store is down.
func (o *operations) next(turn calls.Turn, m *machine, quiet bool) (op Operation, err error) {
	if !m.isUp() {
		return op, fmt.Errorf("%s is down", m.Name)
	}
	err = withTimeout(electionMax(o.sys.cfg.Adapter), func(ctx context.Context) (err error) {
		op, err = o.generator.Next(ctx, Turn{Node: m.Node, Rand: turn.Rand, Step: turn.Step, Quiet: quiet})
		return err
	})
	return op, err
}

// callOf returns the call that performs an operation once, and notes it in the log of its store.
func (o *operations) callOf(m *machine, op Operation) calls.Call {
	// The record of a call retains this function, which must not retain op.Do.
	request := op.String()
	describe := func() phrase.Text {
		return phrase.Format("calls %s on %s", request, phrase.Node(world.NodeID(m.ID), m.Name))
	}
	do := func() (response fmt.Stringer, err error) {
		o.sys.states.observe(m, stateOperation, op.Name)
		sent := time.Now()
		err = withTimeout(cmp.Or(op.Timeout, electionMax(o.sys.cfg.Adapter)), op.Do)
		took := time.Since(sent).Round(time.Microsecond)
		m.log.note(fmt.Sprintf(operationNote+"%s, sent %v ago: %s", request, took, calls.Outcome(nil, err)))
		o.count(op.Name, err == nil)
		if err == nil && op.Response != nil {
			response = phrase.Format("%s", op.Response())
		}
		return response, err
	}
	return calls.Call{Family: op.Family, Describe: describe, Objects: world.Objects{Keys: op.Objects}, Do: do}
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
	election := electionMax(o.sys.cfg.Adapter)
	stores := o.sys.Stores()
	attempts := 0
	timeout := 2 * election
	var violation *checker.Violation
	err := retry(restoreElections*election, election/4, func() error {
		n := stores[attempts%len(stores)]
		attempts++
		began := time.Now()
		err := withTimeout(timeout, func(ctx context.Context) error { return o.generator.Restore(ctx, n) })
		if time.Since(began) >= timeout {
			timeout *= 2 // an audit that is merely long must not start over forever
		}
		if errors.As(err, &violation) {
			return harness.Permanent(errors.New(violation.Check)) // the caller must not record it again
		}
		if err != nil && attempts >= len(stores) && o.sys.hasCrashLoop() {
			return harness.Permanent(errCrashLoop)
		}
		return err
	})
	o.unrestored.Store(err != nil)
	switch {
	case violation != nil:
		o.sys.findings.violate(violation)
	case errors.Is(err, harness.ErrVanished):
		o.sys.findings.violate(existenceProperty.Violation("%v", err))
	case errors.Is(err, harness.ErrCatchingUp) || errors.Is(err, harness.ErrNoResponse):
		o.sys.findings.violate(recoveryProperty.Violation("%v", err))
	default:
		return err
	}
	return fmt.Errorf("%w: %w", harness.ErrViolated, err)
}

// addReached adds the number of successes of each kind of operation to harness.Summary.Reached.
func (o *operations) addReached(reached map[string]uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for name, n := range o.succeeded {
		reached["operation "+name] = n
	}
}

// close stops the callers and closes the generator.
func (o *operations) close() {
	o.callers.end()
	if o.generator != nil {
		o.generator.Close()
	}
}
