package stress

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/secret"
	"ordeal/nemesis"
	"ordeal/simproc"
)

// executor implements harness.Executor for Go tests.
type executor struct {
	// programs is keyed by the import paths of the packages.
	programs map[string]program
	// ownsPrograms makes Close remove them.
	ownsPrograms bool
	// trustsFailures omits the control runs, because the search that has found the failure has performed them.
	trustsFailures bool
	// turnMax is execution.turnMax.
	turnMax time.Duration
	// status receives the progress of control runs.
	status func(text string)

	// tests maps each harness.GoTest to its *testState.
	tests sync.Map
	// files is locked by a test that changes files outside of its temporary directory. All others hold it for
	// reading, because `go test` would not have run them at the same time.
	files sync.RWMutex
}

// testState holds what the earlier runs of a test have shown.
type testState struct {
	// sharesFiles is set if the test needs executor.files for itself.
	sharesFiles atomic.Bool

	// mu guards controls, and is held during the control runs.
	mu sync.Mutex
	// controls holds their results, by the verdict that they have examined.
	controls map[checker.Verdict]controlResult
}

// stateOf returns the state of a test.
func (e *executor) stateOf(test *harness.GoTest) *testState {
	state, _ := e.tests.LoadOrStore(*test, &testState{controls: map[checker.Verdict]controlResult{}})
	return state.(*testState)
}

// Run implements harness.Executor.
func (e *executor) Run(ctx context.Context, c harness.Config) (*harness.Summary, error) {
	began := time.Now()
	if plan, _ := nemesis.ParsePlan(c.Schedule); len(plan.Schedule)+len(plan.Steps) > 0 { // the Runner has checked it
		return nil, harness.Usagef("a Go test cannot have faults; remove %s", harness.ScheduleFile)
	}
	o, err := optionsOf(c)
	if err != nil {
		return nil, err
	}
	x := execution{Config: c, options: o, program: e.programs[c.GoTest.Package], turnMax: e.turnMax}
	r, s, err := e.simulate(ctx, x)
	if err != nil {
		return nil, err
	}
	if needsControls(s) && !e.trustsFailures {
		if err := e.confirm(ctx, x, r, s); err != nil {
			return nil, err
		}
	}
	s.WallS = time.Since(began).Seconds()
	if c.Out == "" || (c.FailedOnly && s.Verdict == checker.OK) {
		return s, nil
	}
	return s, r.write(c.Out)
}

// simulate performs and summarizes an execution. If the test turns out to need shared files, it starts again
// once no other test runs.
func (e *executor) simulate(ctx context.Context, x execution) (*record, *harness.Summary, error) {
	state := e.stateOf(x.GoTest)
	isDebugged := x.Inspection != nil && x.Inspection.Hold != nil // a debugger cannot start again
	x.confined = !state.sharesFiles.Load() && !isDebugged
	unlock := e.lockFiles(!x.confined)
	r, err := x.perform(ctx)
	unlock()
	if err != nil {
		return nil, nil, err
	}
	if r.has(simproc.SharedFile) {
		state.sharesFiles.Store(true)
		return e.simulate(ctx, x)
	}
	return r, x.summarize(r), nil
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

// write writes the files of a run to its directory.
func (r *record) write(dir string) error {
	write := func(name, text string) error {
		return os.WriteFile(filepath.Join(dir, name), []byte(secret.Text(text)), 0o644)
	}
	if err := write(harness.TestLogFile, string(r.output.text)); err != nil || r.goroutines == "" {
		return err
	}
	return write(harness.GoroutinesFile, r.goroutines)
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
