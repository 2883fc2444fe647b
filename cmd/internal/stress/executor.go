package stress

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/secret"
	"ordeal/internal/turnlog"
	"ordeal/nemesis"
	"ordeal/simproc"
)

// executor implements runs.Executor for Go tests.
type executor struct {
	// programs is keyed by the import paths of the packages.
	programs map[string]program
	// selected holds the tests of a search.
	selected []runs.GoTest
	// withheld is runs.GoTest.Withheld of a replayed run.
	withheld []string
	// ownsPrograms makes Close remove them.
	ownsPrograms bool
	// isReplay lets a run pass although some of its subtests are unsupported, since only one failure matters.
	isReplay bool
	// spinsFail is set if the search has already shown that the replayed test spins only with some seeds.
	spinsFail bool
	// turnMax is execution.turnMax.
	turnMax time.Duration
	// shrinkLeft is the processor time that remains for findDelays, whose calls do not overlap.
	shrinkLeft time.Duration
	// status receives the progress of explain.
	status func(text string)

	// tests maps the package and the name of each test to its *testState.
	tests sync.Map
	// files is locked by a test that changes files outside of its temporary directory. All others hold it for
	// reading, because `go test` would not have run them at the same time.
	files sync.RWMutex
}

// testState holds what the earlier runs of a test have shown.
type testState struct {
	// sharesFiles is set if the test needs executor.files for itself.
	sharesFiles atomic.Bool

	// hasPassed is set once a run has passed.
	hasPassed atomic.Bool

	// needs is the form in which the test runs, or nil for the selected one.
	needs atomic.Pointer[runs.GoTest]
	// needsMu guards examined, and is held during findNeeds.
	needsMu sync.Mutex
	// examined holds the names of the failures that findNeeds has seen.
	examined map[string]bool

	// mu guards the next two fields, and is held during the runs that fill them.
	mu sync.Mutex
	// endsQuickly holds the results of executor.endsQuickly, by the names of the test and its subtests.
	endsQuickly map[string]bool
	// differs holds the results of executor.differsInRealTime.
	differs map[string]bool

	// failuresMu guards the remaining fields, which are keyed by the names of failures.
	failuresMu sync.Mutex
	// isReported is set for a failure that a run has chosen.
	isReported map[string]bool
	// failedRuns counts the runs that have had a failure, even if they have reported another.
	failedRuns map[string]int
}

// stateOf returns the state of a test.
func (e *executor) stateOf(test *runs.GoTest) *testState {
	state, _ := e.tests.LoadOrStore(test.Package+"."+test.Name, &testState{
		examined:    map[string]bool{},
		endsQuickly: map[string]bool{},
		differs:     map[string]bool{},
		isReported:  map[string]bool{},
		failedRuns:  map[string]int{},
	})
	return state.(*testState)
}

// choose returns the failure that a run reports: the first that no other run has reported, or else its first. Each
// subtest that fails thus gets a run of its own, even if an earlier one always fails.
func (s *testState) choose(failures []failure) failure {
	s.failuresMu.Lock()
	defer s.failuresMu.Unlock()
	return failures[max(0, slices.IndexFunc(failures, func(f failure) bool { return !s.isReported[f.name] }))]
}

// count records the failures of a run, and the one that it reports.
func (s *testState) count(failures []failure, reported failure) {
	s.failuresMu.Lock()
	defer s.failuresMu.Unlock()
	s.isReported[reported.name] = true
	for _, f := range failures {
		s.failedRuns[f.name]++
	}
}

// runsWith returns the number of runs that have had the failure with a name.
func (s *testState) runsWith(name string) int {
	s.failuresMu.Lock()
	defer s.failuresMu.Unlock()
	return s.failedRuns[name]
}

// Run implements runs.Executor.
func (e *executor) Run(ctx context.Context, c runs.Config) (*runs.Summary, error) {
	began := time.Now()
	if plan, _ := nemesis.ParsePlan(c.Schedule); len(plan.Schedule)+len(plan.Steps) > 0 { // the Runner has checked it
		return nil, runs.Usagef("a Go test cannot have faults; remove %s", runs.ScheduleFile)
	}
	x, err := e.executionOf(c)
	if err != nil {
		return nil, err
	}
	simulate := e.simulate
	if !e.isReplay && c.GoTest.Failure == "" {
		simulate = e.simulateFirst
	}
	x, r, err := simulate(ctx, x)
	if err == nil && isDebugged(c) { // a debugger cannot start again, so it gets only the last execution
		x.Inspection = c.Inspection
		r, err = e.perform(ctx, x)
	}
	if err != nil {
		return nil, err
	}
	e.noteQuickEnd(x, r)

	s := x.summarize(r)
	if s.Verdict == checker.OK {
		e.stateOf(c.GoTest).hasPassed.Store(true)
		x.doubtUnknown(r, s)
	}
	// A run of several tests need not repeat what their own runs report.
	x.describeOmissions(s, e.isReplay || isTogether(*c.GoTest))
	test := *x.GoTest
	secrets := x.recordVariables(r, &test)
	s = secret.WithoutVariables(s, secrets)
	s.Config.GoTest = &test
	s.WallS = time.Since(began).Seconds()
	if c.Out == "" || (c.FailedOnly && s.Verdict == checker.OK) {
		return s, nil
	}
	return s, errors.Join(r.write(c.Out, secrets), turnlog.Log{Turns: r.turnLog}.Write(c.Out))
}

// isDebugged reports whether a debugger attaches to a run.
func isDebugged(c runs.Config) bool { return c.Inspection != nil && c.Inspection.Hold != nil }

// executionOf returns the first execution of a run, without its inspection.
func (e *executor) executionOf(c runs.Config) (execution, error) {
	o, err := optionsOf(c)
	c.Inspection = nil
	x := execution{Config: c, options: o, program: e.programs[c.GoTest.Package], turnMax: e.turnMax}
	x.inherited, x.unknown = inheritedBy(c, slices.Concat(c.GoTest.Withheld, e.withheld))
	return x, err
}

const (
	// A test is unsupported as a whole if its run has started again restartsMax times, or would have to omit
	// more than omissionsMax subtests.
	restartsMax  = 32
	omissionsMax = 500
)

// simulate performs an execution, and repeats it without the subtests that turn out to be unsupported. It returns
// the last execution, with all omissions.
func (e *executor) simulate(ctx context.Context, x execution) (execution, *record, error) {
	for restarts := 0; ; restarts++ {
		r, err := e.perform(ctx, x)
		if err != nil {
			return x, nil, err
		}
		found, err := e.findUnsupported(ctx, x, r)
		if len(found) == 0 {
			return x, r, err
		}
		x.omitted = slices.Concat(x.omitted, found)
		if restarts == restartsMax || len(x.omitted) > omissionsMax {
			x.omitted = []omission{{reason: found[0].reason}}
		}
		if slices.ContainsFunc(x.omitted, x.isWhole) {
			return x, r, nil
		}
	}
}

// perform performs an execution. If the test turns out to need shared files, it starts again once no other
// test runs.
func (e *executor) perform(ctx context.Context, x execution) (*record, error) {
	state := e.stateOf(x.GoTest)
	x.confined = !state.sharesFiles.Load()
	unlock := e.lockFiles(!x.confined)
	r, err := x.perform(ctx)
	unlock()
	if err == nil && r.has(simproc.SharedFile) {
		state.sharesFiles.Store(true)
		return e.perform(ctx, x)
	}
	return r, err
}

// explain adds the delay that a failure needs to its summary. If it needs none, and the test has never passed,
// explain also adds the result of the test in real time.
func (e *executor) explain(ctx context.Context, s *runs.Summary) error {
	x, err := e.executionOf(s.Config)
	if err != nil || s.Kind == kindRace { // the detector does not depend on the timing
		return err
	}
	stalls, isComplete, err := e.findDelays(ctx, x, s)
	if err != nil {
		return err
	}
	notes := []string{describeDelays(stalls, isComplete)}
	if len(stalls) > 0 && !isComplete && !e.isReplay {
		notes[0] += ", which the replay finds out"
	}
	if len(stalls) == 0 && !e.isReplay && !e.stateOf(x.GoTest).hasPassed.Load() {
		notes = append(notes, e.describeRealTime(ctx, x, s))
	}
	s.Locations = append(s.Locations, notes...)
	return nil
}

// lockFiles locks e.files.
func (e *executor) lockFiles(exclusive bool) (unlock func()) {
	if exclusive {
		e.files.Lock()
		return e.files.Unlock
	}
	e.files.RLock()
	return e.files.RUnlock
}

// write writes the files of a run to its directory, without the values of some variables.
func (r *record) write(dir string, secrets []string) error {
	write := func(name, text string) error {
		return os.WriteFile(filepath.Join(dir, name), []byte(secret.WithoutVariables(text, secrets)), 0o644)
	}
	if err := write(runs.TestLogFile, string(r.output.text)); err != nil || r.goroutines == "" {
		return err
	}
	return write(runs.GoroutinesFile, r.goroutines)
}

// Close implements io.Closer.
func (e *executor) Close() (err error) {
	if !e.ownsPrograms {
		return nil
	}
	for _, p := range e.programs {
		err = errors.Join(err, os.RemoveAll(filepath.Dir(p.file)))
	}
	return err
}
