package stress

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/simproc"
)

// No list can name all that a simulated machine lacks: a second processor, /proc, a name server, the time that
// arithmetic takes. But a test that depends on such a thing fails with every seed, and passes on a real machine.
// The first failure of a test that has not yet passed is therefore followed by control runs: first with other
// seeds, and if none of those passes, in real time.

const (
	// From simulatedControlsMin to simulatedControlsMax other seeds are tried, as simulatedControlsBudget of
	// processor time allows.
	simulatedControlsMin    = 4
	simulatedControlsMax    = 40
	simulatedControlsBudget = 20 * time.Second
	// Up to realControlsMax runs in real time must pass. None starts after realControlsBudget.
	realControlsMax    = 5
	realControlsBudget = 5 * time.Second
	// Such a run may take realGrace and three times the simulated time of the failed run, but at most realTimeMax.
	// After a timeout, it gets only realGrace.
	realGrace   = 15 * time.Second
	realTimeMax = 5 * time.Minute
)

// controlResult is what the control runs of a test have shown. It is zero if one has passed in the simulation.
type controlResult struct {
	// unsupported is the reason why the test's failures are those of the simulation, or "".
	unsupported string
	// note otherwise describes the run in real time.
	note string
}

// confirm makes the failed run s unsupported if the control runs of its test blame the simulation.
func (e *executor) confirm(ctx context.Context, x execution, r *record, s *harness.Summary) error {
	state := e.stateOf(x.GoTest)
	if s.Kind == kindRace || state.hasPassed.Load() { // a race does not depend on the machine
		return nil
	}
	state.mu.Lock()
	defer state.mu.Unlock()
	if state.control == nil {
		result, err := e.runControls(ctx, x, r, s)
		if err != nil {
			return err
		}
		state.control = &result
	}
	if reason := state.control.unsupported; reason != "" {
		markInconclusive(s, known.KindUnsupported, reason)
	} else if note := state.control.note; note != "" {
		s.Locations = append(s.Locations, note)
	}
	return nil
}

// runControls performs the control runs for a failed execution, whose record is r and whose summary is s.
func (e *executor) runControls(ctx context.Context, x execution, r *record, s *harness.Summary) (controlResult, error) {
	state := e.stateOf(x.GoTest)
	x.Inspection = nil
	var spent time.Duration
	runs := 0
	for ; runs < simulatedControlsMin || (runs < simulatedControlsMax && spent < simulatedControlsBudget); runs++ {
		x.Seed++
		x.SecondSeed++
		x.calm = runs%2 == 0
		control, _, err := e.simulate(ctx, x)
		if err != nil || state.hasPassed.Load() {
			return controlResult{}, err
		}
		spent += control.processorTime
	}
	if r.has(simproc.Lacking) {
		return controlResult{unsupported: describeFeature(r.remarks[simproc.Lacking])}, nil
	}

	limit := min(realGrace+3*r.elapsed, realTimeMax)
	if s.Kind == kindTimeout {
		limit = realGrace
	}
	limit = min(limit, x.timeout)
	e.status(fmt.Sprintf("%s fails with every seed; running it in real time, for at most %v", x.Workload, limit.Round(time.Second)))
	switch err := e.runInRealTime(ctx, x, limit); {
	case ctx.Err() != nil:
		return controlResult{}, ctx.Err()
	case errors.Is(err, context.DeadlineExceeded):
		return controlResult{note: fmt.Sprintf("in real time, the test had not ended after %v", limit.Round(time.Second))}, nil
	case errors.As(err, new(*exec.ExitError)):
		return controlResult{note: "the test also fails in real time, when it runs without the other tests"}, nil
	case err != nil:
		return controlResult{}, fmt.Errorf("run %s in real time: %w", x.Workload, err)
	}
	return controlResult{unsupported: fmt.Sprintf("it passes in real time but failed in all %d simulated runs, so it may "+
		"need the real machine or a variable of -env: %s", runs+1, s.Headline)}, nil
}

// runInRealTime runs a test a few times as `go test` would, and returns the first error. That is
// context.DeadlineExceeded if a run has exceeded the limit.
func (e *executor) runInRealTime(ctx context.Context, x execution, limit time.Duration) (err error) {
	defer e.lockFiles(true /* exclusive */)() // it also needs real ports and an idle machine
	temporary, err := os.MkdirTemp("", "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, removeTree(temporary)) }()
	runOnce := func() error {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		command := exec.CommandContext(ctx, x.file, x.args(x.GoTest)...)
		command.Dir = x.dir
		command.Env = slices.Concat(command.Environ(), []string{"TMPDIR=" + temporary}, x.environment())
		return errors.Join(command.Run(), ctx.Err())
	}
	began := time.Now()
	for runs := 0; err == nil && runs < realControlsMax && time.Since(began) < realControlsBudget; runs++ {
		err = runOnce()
	}
	return err
}
