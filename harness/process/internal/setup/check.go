package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/harness"
	"ordeal/harness/internal/wait"
	"ordeal/harness/known"
	"ordeal/harness/process"
	"ordeal/harness/process/internal/healthy"
	"ordeal/harness/process/internal/machines"
	"ordeal/harness/process/internal/serverlog"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// deadlineGrace is how long after its deadline a call must have returned.
	deadlineGrace = 2 * time.Second
	// callsTimeout bounds one attempt of checkCalls.
	callsTimeout = 30 * time.Second
	// checkRetryInterval is the pause before a failed step of the check is repeated.
	checkRetryInterval = 100 * time.Millisecond
	// patientStarts is the time after which the check repeats no failed call, as a multiple of the start limit.
	// It leaves time to restart the nodes before setupCheckStarts ends the check.
	patientStarts = 2
)

// Cluster is what the check needs from the nodes of its system.
type Cluster interface {
	// Machines returns all nodes, including spares and helpers, in the order of their IDs.
	Machines() []*machines.Machine
	// Stores returns the members that store data.
	Stores() []*machines.Machine
	// Signals returns the faults that pause and stop nodes.
	Signals() machines.Signals
	// NoteDisturbance announces that the check is about to stop nodes.
	NoteDisturbance()
	// Supervise restarts the nodes that have exited.
	Supervise() (crashLoop bool)
	// Ready returns nil if all nodes serve.
	Ready() error
	// Aborted returns the failure of a client program, or nil.
	Aborted() error
	// AwaitLeader returns the ID of the leader, or 0 if none becomes known.
	AwaitLeader() world.NodeID
}

// Members is what the check needs to change the members of its system; see machines.Members.
type Members interface {
	AddSpares() error
	Remove(m *machines.Machine) error
	ReplaceOnce(m *machines.Machine, removals int) error
	ContinueReplacement(admitter process.Admitter, m *machines.Machine) error
}

// Check is the check of one system. It can be performed once.
type Check struct {
	cluster Cluster
	members Members
	params  machines.Params
	// suite performs operations as the runs do.
	suite *healthy.Suite
	// keys is the number of keys that newKey has returned.
	keys atomic.Int64

	// step limits the faults of the check.
	step nemesis.Step
	// began is the time at which the check has begun.
	began time.Time
	// mu guards warnings, to which abandoned calls may add even after the check has ended.
	mu sync.Mutex
	// warnings holds the first warning of each format.
	warnings map[string]string

	// passed is set if the check has found no error.
	passed atomic.Bool
	// incomplete is set if the check has ended early, because the system did not recover.
	incomplete atomic.Bool
	// unusable maps the name of each workload that cannot work to the reason.
	unusable sync.Map
}

// NewCheck returns a check that has not begun.
func NewCheck(cluster Cluster, members Members, params machines.Params, suite *healthy.Suite) *Check {
	return &Check{cluster: cluster, members: members, params: params, suite: suite, warnings: map[string]string{}}
}

// stores returns the members that store data.
func (c *Check) stores() []*process.Node { return machines.NodesOf(c.cluster.Stores()) }

// Run tests each call of every store's client with unusual values. It then pauses and kills the
// nodes during writes, as far as the step allows those faults; the zero step allows both. The system
// must be ready.
//
// An error describes a client that would falsify verdicts. A warning describes a result that a
// correct client may have: a missing operation, an imprecise error, or an anomaly of the server.
func (c *Check) Run(step nemesis.Step) (warnings []string, err error) {
	c.step = step
	c.began = time.Now()
	err = c.run()
	if errors.Is(err, errNoRecovery) {
		c.warn("the check is incomplete, probably because of the server, which the runs will test: %v", err)
		c.incomplete.Store(true)
		err = nil // the runs will report the server
	}
	c.passed.Store(err == nil)
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Values(c.warnings)), err
}

// run performs the steps of the check, up to the first error.
func (c *Check) run() error {
	if err := c.members.AddSpares(); err != nil {
		return err
	}
	if !c.hasKeys() {
		// The run without faults tests the client's calls instead.
		return c.checkAdmin()
	}
	// The stores are checked one at a time, because concurrent transactions could conflict even on
	// different keys.
	for _, n := range c.stores() {
		if err := c.checkStore(n); err != nil {
			return err
		}
	}
	if err := c.checkAdmin(); err != nil {
		return err
	}

	if c.step.Allows(machines.PauseVariant) {
		if err := c.checkFault("paused", c.pauseAll); err != nil {
			return err
		}
	}
	if !c.step.Allows(machines.KillVariant) {
		return nil
	}
	return c.checkFault("killed", c.killStores)
}

// checkStore tests the calls of a store's client without faults. Large values, calls on several keys and
// updates are tested only on the first store.
func (c *Check) checkStore(n *process.Node) error {
	isFirst := n.ID == 1
	err := c.retry(callsTimeout, n, func(ctx context.Context) error {
		return process.WithClient(ctx, c.params.Adapter, n, func(client process.Client) error {
			key := c.newKey() + "/2" // a key's value is unknown after an error, so each attempt has its own
			if err := checkCalls(ctx, client, key, machines.ValueBytesMax(c.params.Adapter), c.warn); err != nil {
				return err
			}
			if !isFirst {
				return nil
			}
			if err := c.checkLargeValue(ctx, client); err != nil {
				return err
			}
			if err := c.checkMultiKeyCalls(ctx, client); err != nil {
				return err
			}
			return c.checkUpdates(ctx, client)
		})
	})
	if err == nil {
		return nil
	}
	if !isFirst && !harness.IsPermanent(err) {
		err = fmt.Errorf("%w (the client of n1 works; if followers reject requests, give the client all "+
			"nodes, and mark that response with no_effect, Rejected or errRejected)", err)
	}
	return fmt.Errorf("%w%s", err, serverlog.Quote(c.cluster.Machines()[n.ID-1].LikelyCause()))
}

// checkLargeValue tests the largest value that the runs will write. A refusal only makes them test less,
// but a value that comes back cut short would later look like corruption.
func (c *Check) checkLargeValue(ctx context.Context, client process.Client) error {
	const advice = "if the server or the client has a limit, declare it with the key value_bytes"
	size := machines.ValueBytesMax(c.params.Adapter)
	key := c.newKey()
	value := strings.Repeat("v", size)
	err := wait.WithTimeout(machines.CommandTimeout, func(ctx context.Context) error { return client.Put(ctx, key, value) })
	if err != nil {
		c.warn("a value of %d bytes cannot be written; "+advice+": %v", size, err)
		return nil
	}
	if _, err := awaitValue(ctx, client, key, workloads.Some(value)); err != nil {
		return fmt.Errorf("a value of %d bytes: %w; "+advice, size, err)
	}
	return nil
}

// checkAdmin tests the calls that no workload makes.
func (c *Check) checkAdmin() error {
	if err := checkLeader(c.params.Adapter, c.stores(), leaderCheckTimeout); err != nil {
		return err
	}
	return c.checkDeclared()
}

// hasKeys reports whether the client reads and writes keys.
func (c *Check) hasKeys() bool {
	client, err := machines.QueryNode(c.params.Adapter.Dial, c.stores()[0])
	if err != nil {
		return true // the check reports the error
	}
	defer client.Close()
	return workloads.Supports(client, "Get", "Put")
}

// warn records a warning, unless there is one with the same format. All clients usually have the
// same flaw.
func (c *Check) warn(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.warnings[format] = cmp.Or(c.warnings[format], fmt.Sprintf(format, args...))
}

// newKey returns a key that has never been written. Keys that start with it have the same hash tag, if
// the system has those.
func (c *Check) newKey() string {
	key := fmt.Sprint("check/", c.keys.Add(1))
	if machines.HasHashTags(c.params.Adapter) {
		return "{" + key + "}"
	}
	return key
}

// retry repeats f, which uses a client of n, until it succeeds or fails permanently, for at most
// the start limit. timeout applies to each attempt. Nodes that have exited are restarted,
// because a crash of the server is no flaw of the client.
//
// If so many calls have needed repetitions that the check is running out of time, the error wraps
// errNoRecovery. The client evidently works then, but the server is unreliable.
func (c *Check) retry(timeout time.Duration, n *process.Node, f func(context.Context) error) error {
	var first error
	left := patientStarts*c.timeUnit() - time.Since(c.began)
	err := wait.Retry(min(left, c.params.StartTimeout), checkRetryInterval, func() error {
		for _, m := range c.cluster.Machines() {
			if m.UnexpectedExit() != "" {
				c.warn("during the check, %s %v", m.Title(), m.Exits())
			}
		}
		c.cluster.Supervise()

		aborted := c.cluster.Aborted()
		err := callWithin(timeout, f)
		if aborted != nil {
			err = harness.Permanent(aborted)
		}
		first = cmp.Or(first, err)
		return err
	})
	if err == nil {
		return nil
	}
	if err.Error() != first.Error() {
		err = fmt.Errorf("%w (the first attempt failed with: %v)", err, first)
	}
	err = fmt.Errorf("client of %s: %w", n.Name, err)
	if left < c.params.StartTimeout {
		return blameServer(err)
	}
	return err
}

// timeUnit returns the start limit of which the limits of the whole check are multiples.
func (c *Check) timeUnit() time.Duration {
	return max(harness.DefaultStartTimeout, c.params.StartTimeout)
}

var (
	// errIgnoresDeadline is permanent, because such a client would hold up the end of each run.
	errIgnoresDeadline = harness.Permanent(
		fmt.Errorf("a call did not return within %v after the deadline of its context", deadlineGrace))
	// errNoRecovery marks a failure of the server rather than of the client. Run turns it
	// into a warning.
	errNoRecovery = errors.New(known.KindNoRecovery)
)

// callWithin is like wait.WithTimeout, but abandons f and returns errIgnoresDeadline if f is late.
func callWithin(limit time.Duration, f func(context.Context) error) error {
	done := make(chan error, 1)
	go func() { done <- wait.WithTimeout(limit, f) }()
	// With two timers, a stall of this whole process cannot use up the grace period.
	for _, period := range []time.Duration{limit, deadlineGrace} {
		select {
		case err := <-done:
			return err
		case <-time.After(period):
		}
	}
	return errIgnoresDeadline
}

// setupStep is the name of the step that performs Check.Run.
const setupStep = "check-setup"

// setupCheckStarts bounds Check.Run, as a multiple of the start limit.
const setupCheckStarts = 5

// Plan returns the text of the plan that only checks the setup for runs like c. Any fault can make
// a call time out or be refused, so the check pauses and kills nodes unless those runs have no faults.
func Plan(c harness.Config) string {
	step := nemesis.Step{Name: setupStep}
	families, _ := nemesis.ParseSelection(c.Nemesis) // the driver has reported the error
	switch {
	case len(families) == 0 && c.Schedule == "":
		step.Nemesis = []string{} // nil would allow all families
	case c.Unhealed:
		step.Nemesis = []string{process.TransferVariant, machines.PauseVariant}
	}
	return nemesis.Plan{Steps: []nemesis.Step{step}}.String()
}

// IsPlanned reports whether the plan of a run begins with the check of the setup.
func IsPlanned(c harness.Config) bool {
	plan, _ := nemesis.ParsePlan(c.Schedule) // the harness reports the error
	return len(plan.Steps) > 0 && plan.Steps[0].Name == setupStep
}

// Step declares the step that performs Run.
func (c *Check) Step(run *harness.Handle) harness.StepKind {
	return harness.StepKind{
		Name:  setupStep,
		About: "each call of the client is tested, also while the nodes are paused or killed",
		Uses:  []string{machines.KillVariant, process.TransferVariant, machines.PauseVariant},
		Run: func(step *harness.StepRun) error {
			c.cluster.NoteDisturbance()        // no record shows the faults of the check
			warnings := make(chan []string, 1) // the check may outlast its limit
			limit := setupCheckStarts * c.timeUnit()
			err := run.Await("check", limit, func(world.Proc) error {
				found, err := c.Run(step.Step)
				warnings <- found
				return err
			})
			select {
			case found := <-warnings:
				run.Warn(found...)
			default:
			}
			return err
		},
	}
}

// Facts is Summary.Details of a run. It shows who may be at fault if the check fails.
type Facts struct {
	machines.StartFacts
	// Passed is set if the system became ready, and the check found no error.
	Passed bool `json:"passed,omitempty"`
	// Incomplete is set together with Passed if the system did not recover from a fault of the check.
	Incomplete bool `json:"incomplete,omitempty"`
	// Lacks has the reason for each workload whose writes have always failed in the check.
	Lacks map[string]string `json:"lacks,omitempty"`
}

// Facts adds the results of the check, which need not have run, to the facts about the start.
func (c *Check) Facts(start machines.StartFacts) Facts {
	facts := Facts{StartFacts: start, Passed: c.passed.Load(), Incomplete: c.incomplete.Load()}
	facts.Lacks = map[string]string{}
	for workload, reason := range c.unusable.Range {
		facts.Lacks[workload.(string)] = reason.(string)
	}
	return facts
}
