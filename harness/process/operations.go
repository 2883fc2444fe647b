package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// Generated is implemented by an adapter that generates operations: calls that no workload makes,
// such as changes of settings. Several callers perform them during the faults, and one does so
// afterward, for the checks in quiet.go. Each operation is recorded in the log of its node.
type Generated interface {
	// NewGenerator returns the generator of one run, before the stores are ready, or nil for a run
	// without operations. It must not perform I/O. r depends only on the run's seed and workload.
	NewGenerator(stores []*Node, r *rand.Rand) Generator
}

// Generator chooses the operations of one run. It must be safe for concurrent use. Its operations
// must not change the data of the workloads, but may make their requests fail until Restore.
type Generator interface {
	// Next returns an operation without performing it. It may read the system's state. After an
	// error, the turn is skipped.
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
	// Valid is set if the operation must succeed while a quorum is healthy. It is checked in quiet
	// turns, where Do is repeated after an error.
	Valid bool
	// Timeout bounds each call of Do. The default is an election time.
	Timeout time.Duration
	// Do performs the operation. An error that wraps workloads.ErrNoEffect is a rejection, which
	// must not change any view. A *checker.Violation fails the run. Other errors leave the outcome unknown.
	Do func(ctx context.Context) error
}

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
	// A caller pauses for an election time divided by a power of two up to 1<<pauseShiftMax, so
	// some operations follow each other closely.
	pauseShiftMax = 9
	// callerPauseMax replaces a longer election time, which would leave too few operations.
	callerPauseMax = 2 * time.Second
	// operationsStream separates the random numbers of operations from others of the same seed.
	operationsStream = 0x6f7073
	// restoreElections is the number of election times for which Generator.Restore is retried.
	restoreElections = 8
)

// operations performs the generated operations of a run.
type operations struct {
	sys *System
	// rand seeds the generator, and makes the choices of the check of the setup.
	rand *rand.Rand
	// generator is nil if the run has no operations.
	generator Generator
	// script is nil unless the run follows one.
	script *workloads.Script
	// callers runs the callers during the faults.
	callers repeater
	// held is the ID of the store whose callers are suspended, or 0.
	held atomic.Int64
	// disturbedAt is the world.Time at which a quiet check has first stopped a node, or 0.
	disturbedAt atomic.Int64
	// unrestored is set if the latest call of restore has failed.
	unrestored atomic.Bool

	// mu guards the fields below.
	mu sync.Mutex
	// performed lists the operations that have ended.
	performed []performed
	// succeeded counts the successes of each kind of operation that was attempted.
	succeeded map[string]uint64
}

// newOperations returns the operations of a run with the given seed.
func newOperations(s *System, seed uint64) *operations {
	return &operations{sys: s, rand: rand.New(rand.NewPCG(seed, operationsStream)), succeeded: map[string]uint64{}}
}

// newRand returns an independent source of random numbers.
func (o *operations) newRand() *rand.Rand {
	return rand.New(rand.NewPCG(o.rand.Uint64(), operationsStream))
}

// prepare creates the generator, if the adapter has one for this run. script may be nil.
func (o *operations) prepare(script *workloads.Script) {
	o.script = script
	if a, ok := As[Generated](o.sys.cfg.Adapter); ok {
		o.generator = a.NewGenerator(o.sys.Stores(), o.newRand())
	}
}

// stepKind declares the step that performs operations during the faults.
func (o *operations) stepKind() harness.StepKind {
	return harness.StepKind{
		Name:        "generated-calls",
		About:       "several callers send generated operations to each node",
		Stage:       nemesis.During,
		PerRun:      1,
		Unavailable: lacking(o.generator != nil, "generated operations"),
		Run: func(step *harness.StepRun) error {
			o.start(step.Rand(0))
			return nil
		},
	}
}

// start starts the callers in the background. With a script, they make only its calls.
func (o *operations) start(seeds *rand.Rand) {
	s := o.sys
	script := o.script
	for caller := range callersPerStore * s.cfg.Nodes {
		r := rand.New(rand.NewPCG(seeds.Uint64(), operationsStream))
		if script != nil {
			o.play(script.LinesOf("", caller, workloads.MainPhase))
			continue
		}
		o.callers.repeat(func(ctx context.Context) string {
			pause := min(electionMax(s.cfg.Adapter), callerPauseMax) >> r.IntN(pauseShiftMax+1)
			if Sleep(ctx, pause) {
				o.takeTurn(caller, r.Uint64())
			}
			return ""
		})
	}
}

// play starts a caller that takes the turns of a script.
func (o *operations) play(lines []workloads.Line) {
	origin := time.Now()
	o.callers.repeat(func(ctx context.Context) string {
		for _, l := range lines {
			if Sleep(ctx, l.At-time.Since(origin)) && ctx.Err() == nil {
				o.takeTurn(l.Client, l.Seed)
			}
		}
		<-ctx.Done()
		return ""
	})
}

// takeTurn generates an operation from a seed and performs it, unless the caller's store is down or
// held.
func (o *operations) takeTurn(caller int, seed uint64) {
	m := o.sys.stores()[caller%o.sys.cfg.Nodes]
	if !m.isUp() || o.held.Load() == int64(m.ID) {
		return
	}
	line := workloads.Line{Client: caller, Call: workloads.Call{Seed: seed}}
	turn := performed{line: line, began: o.sys.findings.now()}
	op, err := o.next(Turn{Node: m.Node, Rand: rand.New(rand.NewPCG(seed, operationsStream))})
	if err == nil {
		_ = o.performIn(turn, m, op) // any outcome is possible during faults
	}
}

// performed is the record of an operation.
type performed struct {
	// line lacks its time.
	line workloads.Line
	// began is the start of the turn.
	began world.Time
	// violated is the title of the property that the operation has violated, or "".
	violated string
}

// Operations returns the operations that have ended as lines of a script, with times relative to origin.
func (s *System) Operations(origin world.Time, violated string) (lines []workloads.Line) {
	o := s.operations
	o.mu.Lock()
	defer o.mu.Unlock()
	found := false
	for _, p := range o.performed {
		p.line.At = p.began.Sub(origin)
		p.line.Result.Involved = !found && p.violated == violated
		found = found || p.line.Result.Involved
		lines = append(lines, p.line)
	}
	return lines
}

// hold implements harness.Extension.Hold.
func (o *operations) hold(node world.NodeID) { o.held.Store(int64(node)) }

// end stops the callers, audits the effects of their operations, and undoes those that would keep the
// system from serving.
func (o *operations) end() error {
	o.callers.end()
	return o.restore()
}

// next asks the generator for an operation.
func (o *operations) next(turn Turn) (op Operation, err error) {
	err = withTimeout(electionMax(o.sys.cfg.Adapter), func(ctx context.Context) (err error) {
		op, err = o.generator.Next(ctx, turn)
		return err
	})
	return op, err
}

// perform performs an operation of a check once. line is its origin, for the script.
func (o *operations) perform(line workloads.Line, m *machine, op Operation) error {
	return o.performIn(performed{line: line, began: o.sys.findings.now()}, m, op)
}

// performIn performs the operation of a turn, and records its outcome, including a violation.
func (o *operations) performIn(turn performed, m *machine, op Operation) error {
	o.sys.states.observe(m, stateOperation, op.Name)
	sent := time.Now()
	err := withTimeout(cmp.Or(op.Timeout, electionMax(o.sys.cfg.Adapter)), op.Do)
	outcome := "ok"
	if v, ok := errors.AsType[*checker.Violation](err); ok {
		o.sys.findings.violate(v)
		outcome = v.Error()
		turn.violated = v.Check
	} else if errors.Is(err, workloads.ErrNoEffect) {
		outcome = "rejected: " + err.Error()
	} else if err != nil {
		outcome = "unknown outcome: " + err.Error()
	}
	m.log.note(fmt.Sprintf(operationNote+"%v, sent %v ago: %s", op, time.Since(sent).Round(time.Microsecond), outcome))
	turn.line.Kind = workloads.CallGenerated
	turn.line.Key = op.Name
	turn.line.Result = workloads.CallResult{
		Took:     o.sys.findings.now().Sub(turn.began),
		Node:     world.NodeID(m.ID),
		Request:  op.String(),
		Response: outcome,
		Inert:    errors.Is(err, workloads.ErrNoEffect),
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	o.performed = append(o.performed, turn)
	o.succeeded[op.Name] += 0 // an operation that never succeeds is listed too
	if err == nil {
		o.succeeded[op.Name]++
	}
	return err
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
