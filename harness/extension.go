package harness

import (
	"errors"
	"math/rand/v2"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/nemesis"
	"ordeal/nemesis/generate"
	"ordeal/world"
)

// An extension is data instead of hooks, so the harness does the bookkeeping once: it declares each
// check as due, times it, and turns its error into a verdict. If each check and step declared its
// own position, a run would need ten phases, and flags such as "first" and "last". A list shows the
// whole order in one place.

// Extender is implemented by a System that adds steps and checks of its own to a run.
type Extender interface {
	// Extend is called once per run, after Start and before the plan is made. It must not advance
	// time. The functions of the result use run to wait, to start procs and to report violations.
	Extend(run *Handle) Extension
}

// Extension holds everything that a system adds to a run. All fields are optional.
//
// Whatever disturbs the system must be a step, so that users can see, select and shrink it.
// Whatever only observes the system, or uses it as a client does, is a check.
//
// A run has five phases. The system lists its checks and steps for each, in their order. A run with
// Config.Unhealed goes from the faults of its schedule directly to the phase Stopped.
type Extension struct {
	// Start begins once the system is Ready. A step in this phase tests the test itself, such as
	// the client that a user has written. It must be all of its plan, and replaces the workload. If
	// it returns an error other than Inapplicable, a run without a violation is INCONCLUSIVE with
	// known.KindInvalidSetup.
	Start Phase
	// Load begins once the clients have started. The schedule is injected after the list or, if
	// that has steps that are not Concurrent, before them. During those steps, the clients go to
	// the regions that change, and are otherwise calm. A step belongs here unless it may lose data
	// by design, or needs a silent system.
	Load Phase
	// Healed begins once all faults have been healed. The clients continue to its end, unless
	// Handle.StopClients stops them. The final reads and probes follow, and so test its steps.
	Healed Phase
	// Quiet follows the final reads, and should begin with a comparison of the replicas. Its checks
	// are skipped once the run has a violation, because they would mostly find its consequences. It
	// ends with Handle.LeaderRotation and Handle.PowerLoss, unless it lists them elsewhere.
	Quiet Phase
	// Stopped follows the stop of the system and the check of the history. Every run reaches it.
	Stopped []Check

	// Availability returns what the system promises, and its excuses so far. It must not block, and
	// is also called after the system has stopped. Without it, the system promises only to recover.
	Availability func() Availability
	// CompareRunning compares the replicas that respond, before the healing restarts a process that
	// has survived errors of its disk. The clients are running, and a replica may rightly lag. Its
	// result is that of a check.
	CompareRunning func() error
	// HasExcuses is set if the system documents failures, which may include stale reads.
	HasExcuses bool
	// Monitor checks the system continuously.
	Monitor Monitor
	// Revise is called once the plan has been generated or parsed, and may change a generated one.
	// An error is a usage error.
	Revise func(*Draft) error
	// Hold suspends the calls of the system's steps to one node, for a fault that needs the node
	// idle. Node 0 resumes them. It is called from the proc of the fault.
	Hold func(node world.NodeID)
}

// Phase lists what happens in one phase of a run, in order.
type Phase []Part

// Part is an element of a phase: a [Check] or [Steps].
type Part interface {
	// expect declares the part's due checks.
	expect(*player)
	// perform performs the part, and records its results.
	perform(*player)
}

// Steps declares kinds of steps, and is the place in a phase at which the plan's steps of these
// kinds are performed, in the order of the plan. Either all of the kinds are Concurrent or none is.
// The names of all kinds of a system must differ.
type Steps []StepKind

// Check is a procedure that runs at a fixed point of every run, whatever the plan.
type Check struct {
	// Name identifies the check in Summary.Due. A run is OK only if all named checks have finished.
	// Checks may share a name, whose last result then counts. A check without a name has no result
	// unless it returns an error; it may, for example, start a proc that observes the system.
	Name string
	// Diagnostic is set if the check may explain an earlier violation. Not even the phase Quiet
	// then skips it.
	Diagnostic bool
	// Run performs the check. It may advance time, but must not block in any other way; see
	// Handle.Await. It returns
	//
	//   - nil if the check has finished;
	//   - a *checker.Violation, which fails the run, or ErrViolated if it has reported one itself;
	//   - an error that wraps ErrVanished, ErrCatchingUp, ErrNoResponse or ErrNotStarted, which
	//     also fails the run;
	//   - an [Inapplicable] if the run lacks a precondition; or
	//   - any other error, which makes the run INCONCLUSIVE, or fails it if a node is in a crash
	//     loop.
	Run func() error
}

// Results of checks and steps that fail the run.
var (
	// ErrViolated is the result of a check that has found a violation, and has reported it through
	// Handle.Violate or as an incident of a Supervised system.
	ErrViolated = errors.New("the check has found a violation")
	// ErrVanished indicates that the system denies the existence of an object, such as a stream or
	// a table, whose creation it had acknowledged.
	ErrVanished = errors.New("vanished after its creation was acknowledged")
	// ErrCatchingUp indicates that a replica is missing or, by its own account, not yet current.
	ErrCatchingUp = errors.New("the replica has not caught up")
	// ErrNoResponse indicates that a node of a healed system has left a request unanswered for as
	// long as the system may take to recover.
	ErrNoResponse = errors.New("no response")
	// ErrNotStarted indicates that a node of a healed system has not served since its last start,
	// within the time that the system may take to recover.
	ErrNotStarted = errors.New(known.KindFailedStart)
)

// Inapplicable is the result of a check whose precondition the run lacks, and names that
// precondition. It is only for a situation in which a correct system need not pass the check.
type Inapplicable string

// Error returns the missing precondition.
func (e Inapplicable) Error() string { return string(e) }

// Monitor checks the invariants of a system while it runs. The faults of a run with a Monitor end
// one second after the first violation, and do not begin if that precedes them, unless the run has
// Config.Unhealed.
type Monitor interface {
	// Poll is called whenever the run begins to wait, and then every 100 ms of its clock.
	Poll()
	// Result returns the verdict so far. It may be called after each event, and must be cheap while
	// there is no violation.
	Result() checker.Result
	// CheckCounts returns the system's properties, with the number of times each was evaluated.
	CheckCounts() []checker.CheckCount
}

// Draft is a plan that has not begun.
type Draft struct {
	nemesis.Plan
	// Given is set if the plan comes from the configuration. It must then stay as it is.
	Given bool
	// Nemesis holds the requested faults. A generated plan must have no others.
	Nemesis nemesis.Selection
	// Episodes describes how the schedule was generated. It is empty for a given plan.
	Episodes []generate.Episode
	// Rand has generated the schedule, and may generate further faults.
	Rand *rand.Rand
}
