package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/servers"
	"ordeal/servers/internal/healthy"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/wait"
	"ordeal/simproc"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// deadlineGrace is how long after its deadline a call must have returned.
	deadlineGrace = 2 * time.Second
	// attemptCalls bounds one attempt of a probe, as a multiple of the timeout of a call.
	attemptCalls = 6
	// A failed call is repeated for patientElections election times, and at least attemptsMin times.
	patientElections = 4
	attemptsMin      = 4
	// checkRetryInterval is the pause before a failed step of the check is repeated.
	checkRetryInterval = 100 * time.Millisecond
	// patientStarts is the time after which the check repeats no failed call, as a multiple of the start limit.
	// It leaves time to restart the nodes before setupCheckStarts ends the check.
	patientStarts = 2
)

// Check is the check of one system. It can be performed once.
type Check struct {
	cluster *machines.Cluster
	params  machines.Params
	// suite performs operations as the runs do.
	suite *healthy.Suite
	// now reads the clock of the run.
	now func() world.Time
	// keys is the number of keys that newKey has returned.
	keys atomic.Int64

	// step limits and records the faults of the check.
	step *harness.StepRun
	// proc injects those faults.
	proc world.Proc
	// hasOutage is set once the server has kept refusing a call.
	hasOutage bool
	// began is the time at which the check has begun.
	began time.Time
	// mu guards warnings, gaps and history, because the check may outlast its step.
	mu sync.Mutex
	// warnings holds the first warning of each format.
	warnings map[string]string
	// gaps holds the first gap of each name and workload.
	gaps []Gap
	// history holds the arguments of submit.
	history []checker.Op

	// passed is set if the check has found no error.
	passed atomic.Bool
	// incomplete is set if the check has ended early because of the server.
	incomplete atomic.Bool
	// election is Facts.Election.
	election atomic.Int64
	// unusable maps the name of each workload that cannot work to the reason.
	unusable sync.Map
}

// NewCheck returns a check that has not begun.
func NewCheck(cluster *machines.Cluster, suite *healthy.Suite, now func() world.Time) *Check {
	return &Check{cluster: cluster, params: cluster.Params(), suite: suite, now: now, warnings: map[string]string{}}
}

// stores returns the members that store data.
func (c *Check) stores() []*servers.Node { return machines.NodesOf(c.cluster.Stores()) }

// run tests the client and the user's operations, with the faults that the step allows. The system must
// be ready. An error other than harness.Inapplicable describes a setup that would falsify verdicts.
func (c *Check) run() error {
	c.began = time.Now()
	err := c.runParts()
	if err == nil && c.params.Simulated {
		time.Sleep(simproc.Window - c.now().Sub(0)) // the watchdog needs that long to find a loop that polls
	}
	c.incomplete.Store(errors.Is(err, errServer))
	c.passed.Store(err == nil || c.incomplete.Load())
	if c.incomplete.Load() {
		return harness.Inapplicable(err.Error())
	}
	return err
}

// runParts performs the parts of the check, up to the first error.
func (c *Check) runParts() error {
	if c.step.Allows(resizeVariant) {
		if err := c.addSpares(); err != nil {
			return err
		}
	}
	if !c.hasKeys() {
		// The run without faults tests the client's calls instead.
		return c.checkAdmin()
	}
	if err := c.checkCalls(); err != nil {
		return err
	}
	err := c.checkAdmin()
	if err == nil || errors.Is(err, errUnstableViews) {
		// The views of a server that loses its data change too, and the history must show that.
		return cmp.Or(err, c.checkFaults())
	}
	return err
}

// addSpares adds the spare nodes to the cluster, so that the check tests them too.
func (c *Check) addSpares() error {
	if slices.ContainsFunc(c.cluster.Machines(), (*machines.Machine).IsAbsent) {
		c.step.Record(world.FaultRecord{Variant: resizeVariant, Description: "adds all spare nodes"})
	}
	return c.cluster.Members.AddSpares()
}

// checkAdmin tests the calls that no workload makes.
func (c *Check) checkAdmin() error {
	if err := checkLeader(c.params.Adapter, c.stores(), leaderCheckTimeout); err != nil {
		return err
	}
	err := c.checkDeclared()
	if c.hasOutage && !errors.Is(err, errUnstableViews) {
		return blameServer(err)
	}
	return err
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

// Gap is something that the runs will not be able to test.
type Gap struct {
	runs.Gap
	// Workload, if not "", is the only workload that has the gap.
	Workload string `json:"workload,omitempty"`
}

// addGap records a gap, unless there is one with the same name and workload.
func (c *Check) addGap(name, workload, reason string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.ContainsFunc(c.gaps, func(g Gap) bool { return g.Name == name && g.Workload == workload }) {
		c.gaps = append(c.gaps, Gap{Gap: runs.Gap{Name: name, Reason: reason}, Workload: workload})
	}
}

// addFailingCall records the gap of a call that never succeeds.
func (c *Check) addFailingCall(format string, args ...any) {
	c.addGap(runs.GapCalls, "" /* workload */, fmt.Sprintf(format, args...))
}

// newKey returns a key that has never been written. Keys that start with it have the same hash tag, if
// the system has those.
func (c *Check) newKey() string { return c.newKeyAfter("") }

// newKeyAfter is like newKey, for a key with a prefix.
func (c *Check) newKeyAfter(prefix string) string {
	key := fmt.Sprint(prefix, "check/", c.keys.Add(1))
	if machines.HasHashTags(c.params.Adapter) {
		return "{" + key + "}"
	}
	return key
}

// putThrough writes a key through a new client of n.
func (c *Check) putThrough(ctx context.Context, n *servers.Node, key string) error {
	put := func(client servers.Client) error { return client.Put(ctx, key, one.Value) }
	return servers.WithClient(ctx, c.params.Adapter, n, put)
}

// patience returns the time for which a failed call is repeated once the cluster has formed.
func (c *Check) patience() time.Duration {
	return min(patientElections*c.params.Election, c.params.StartTimeout)
}

// retry repeats f until it succeeds or fails permanently, or else returns its first error after the given
// time and attemptsMin attempts. It restarts the nodes that exit.
//
// The error wraps errServer if a node has crashed, or if so many calls have needed repetitions that the
// check is running out of time.
func (c *Check) retry(patience time.Duration, f func(context.Context) error) error {
	var first error
	for began, attempts := time.Now(), 1; ; attempts++ {
		c.cluster.Supervisor.Supervise()
		err := callWithin(attemptCalls*c.callTimeout(), f)
		if aborted := c.cluster.Aborted(); aborted != nil {
			err = harness.Permanent(aborted)
		}
		switch first = cmp.Or(first, err); {
		case harness.IsPermanent(err) && attempts > 1:
			return fmt.Errorf("%w (the first attempt failed with: %v)", err, first)
		case err == nil || harness.IsPermanent(err):
			return err
		case c.cluster.Supervisor.HasCrashed() || time.Since(c.began) > patientStarts*c.timeUnit():
			return blameServer(first)
		case attempts >= attemptsMin && time.Since(began) >= patience:
			return first
		}
		time.Sleep(checkRetryInterval)
	}
}

// timeUnit returns the start limit of which the limits of the whole check are multiples.
func (c *Check) timeUnit() time.Duration {
	return max(runs.DefaultStartTimeout, c.params.StartTimeout)
}

var (
	// errIgnoresDeadline is permanent, because such a client would hold up the end of each run.
	errIgnoresDeadline = harness.Permanent(
		fmt.Errorf("a call did not return within %v after the deadline of its context", deadlineGrace))
	// errServer ends the check without blaming the setup. The verdict is left to the checkers and the runs.
	errServer = harness.Permanent(errors.New("the server has not served the check"))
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

// setupStep is the name of the step that performs Check.run.
const setupStep = "check-setup"

// setupCheckStarts bounds Check.run, as a multiple of the start limit.
const setupCheckStarts = 5

// resizeVariant is the fault that adds spare nodes.
const resizeVariant = "member/resize"

// Plan returns the text of the plan that only checks the setup for runs like c. It allows only the faults
// that those runs may have.
func Plan(c runs.Config) string {
	step := nemesis.Step{Name: setupStep}
	if allowed := faultsOf(c); !allowed.IsAll() {
		step.Nemesis = allowed
	}
	plan := nemesis.Plan{Steps: []nemesis.Step{step}}
	if c.Unhealed { // the nodes need not recover
		plan = plan.Without(nemesis.Selection{machines.KillVariant, servers.ReplaceVariant})
	}
	return plan.String()
}

// faultsOf returns the variants that c selects or, if it has a plan, those of its schedules. The searcher
// has reported any errors in c.
func faultsOf(c runs.Config) nemesis.Selection {
	if c.Schedule == "" {
		selected, _ := nemesis.ParseSelection(c.Nemesis)
		return selected
	}
	plan, _ := nemesis.ParsePlan(c.Schedule)
	var planned nemesis.Selection
	for _, e := range plan.Entries() {
		planned = append(planned, fault.VariantOf(e.Fault))
	}
	return nemesis.All().Intersect(planned)
}

// IsPlanned reports whether the plan of a run begins with the check of the setup, or with the
// measurement of an election.
func IsPlanned(c runs.Config) bool {
	plan, _ := nemesis.ParsePlan(c.Schedule) // the harness reports the error
	return len(plan.Steps) > 0 && (plan.Steps[0].Name == setupStep || plan.Steps[0].Name == electionStep)
}

// Step declares the step that performs the check.
func (c *Check) Step(run *harness.Handle) harness.StepKind {
	return harness.StepKind{
		Name:  setupStep,
		About: "each call of the client is tested, also while the nodes are paused or killed",
		Uses: []string{
			machines.KillVariant, machines.PauseVariant, servers.TransferVariant, servers.ReplaceVariant, resizeVariant,
		},
		Run: func(step *harness.StepRun) error {
			c.step = step
			defer c.report(run)
			return run.Await("check", setupCheckStarts*c.timeUnit(), func(p world.Proc) error {
				c.proc = p
				return c.run()
			})
		},
	}
}

// report passes the warnings and the history so far to the run.
func (c *Check) report(run *harness.Handle) {
	c.mu.Lock()
	defer c.mu.Unlock()
	run.Warn(slices.Sorted(maps.Values(c.warnings))...)
	run.RecordHistory(c.history)
}

// HasPassed reports whether the check has ended without blaming the setup.
func (c *Check) HasPassed() bool { return c.passed.Load() }

// Facts is Summary.Details of a run. It helps to find the cause if the check fails.
type Facts struct {
	machines.StartFacts
	// Passed is set if the system became ready, and the check found no error.
	Passed bool `json:"passed,omitempty"`
	// Incomplete is set together with Passed if the check has ended early because of the server.
	Incomplete bool `json:"incomplete,omitempty"`
	// Lacks has the reason for each workload whose writes have always failed in the check.
	Lacks map[string]string `json:"lacks,omitempty"`
	// Gaps lists what else the runs will not be able to test.
	Gaps []Gap `json:"gaps,omitempty"`
	// Election is the time that the plan of ElectionPlan has measured, or 0.
	Election time.Duration `json:"election,omitempty"`
}

// Facts adds the results of the check, which need not have run, to the facts about the start.
func (c *Check) Facts(start machines.StartFacts) Facts {
	facts := Facts{StartFacts: start, Passed: c.passed.Load(), Incomplete: c.incomplete.Load()}
	facts.Election = time.Duration(c.election.Load())
	facts.Lacks = map[string]string{}
	for workload, reason := range c.unusable.Range {
		facts.Lacks[workload.(string)] = reason.(string)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	facts.Gaps = slices.Clone(c.gaps)
	return facts
}
