package stress

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/simproc"
)

// No list can name all that a simulated machine lacks: a second processor, /proc, a name server, the time that
// arithmetic takes. But a test that depends on such a thing fails or skips itself with every seed, unless a
// pause happens to help it, and passes on a real machine. The first failure or skip of a test is therefore
// followed by control runs: first with other seeds and without pauses, and if all of those agree, in real time.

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

// controlResult is what the control runs of a test have shown. It is zero if a simulated one has another verdict.
type controlResult struct {
	// unsupported is the reason why the test's failures are those of the simulation, or "".
	unsupported string
	// note otherwise describes the run in real time.
	note string
}

// needsControls reports whether the result of a run may be due to the simulated machine. A data race is not.
func needsControls(s *harness.Summary) bool {
	return (s.Verdict == checker.FAIL && s.Kind != kindRace) || s.Kind == kindSkipped
}

// confirm makes such a run unsupported if the control runs of its test blame the simulation.
func (e *executor) confirm(ctx context.Context, x execution, r *record, s *harness.Summary) (err error) {
	state := e.stateOf(x.GoTest)
	state.mu.Lock()
	defer state.mu.Unlock()
	result, found := state.controls[s.Verdict]
	if !found {
		if result, err = e.runControls(ctx, x, r, s); err != nil {
			return err
		}
		state.controls[s.Verdict] = result
	}
	if result.unsupported != "" {
		x.markInconclusive(s, kindUnsupported, result.unsupported)
	} else if result.note != "" {
		s.Locations = append(s.Locations, result.note)
	}
	return nil
}

// runControls performs the control runs for an execution, whose record is r and whose summary is s.
func (e *executor) runControls(ctx context.Context, x execution, r *record, s *harness.Summary) (controlResult, error) {
	x.Inspection, x.calm = nil, true
	if s.Kind == kindSkipped {
		return e.examineSkip(ctx, x, s)
	}
	if isAlways, err := e.alwaysGives(ctx, x, s.Verdict); !isAlways {
		return controlResult{}, err
	}
	if r.has(simproc.Lacking) {
		return controlResult{unsupported: describeFeature(r.notices[simproc.Lacking])}, nil
	}

	limit := realLimit(x, s)
	shown := limit.Round(time.Second)
	e.status(fmt.Sprintf("%s keeps failing; running it in real time, for at most %v", x.Workload, shown))
	switch err := e.runInRealTime(ctx, x, limit, nil /* stdout */); {
	case ctx.Err() != nil:
		return controlResult{}, ctx.Err()
	case errors.Is(err, context.DeadlineExceeded):
		return controlResult{note: fmt.Sprintf("in real time, the test had not ended after %v", shown)}, nil
	case errors.As(err, new(*exec.ExitError)):
		return controlResult{note: "the test also fails in real time, when it runs without the other tests"}, nil
	case err != nil:
		return controlResult{}, fmt.Errorf("run %s in real time: %w", x.Workload, err)
	}
	return controlResult{unsupported: "it passes in real time but keeps failing in the simulation, " +
		"even without pauses, so it may need the real machine or a variable of -env: " + s.Headline}, nil
}

// examineSkip is runControls for a test that has skipped itself. Most do so on any machine, so the run in real
// time comes first.
func (e *executor) examineSkip(ctx context.Context, x execution, s *harness.Summary) (controlResult, error) {
	var stdout bytes.Buffer
	_ = e.runInRealTime(ctx, x, realLimit(x, s), &stdout) // only the output matters
	hasPrinted := func(text string) bool { return bytes.Contains(stdout.Bytes(), []byte(text)) }
	if !hasPrinted("=== RUN") || hasPrinted("--- SKIP: "+x.GoTest.Name+" ") {
		return controlResult{}, ctx.Err()
	}
	if isAlways, err := e.alwaysGives(ctx, x, s.Verdict); !isAlways {
		return controlResult{}, err
	}
	return controlResult{unsupported: "it skips itself only in the simulation: " + s.Reason()}, nil
}

// alwaysGives reports whether an execution has the given verdict with each of several other seeds.
func (e *executor) alwaysGives(ctx context.Context, x execution, verdict checker.Verdict) (bool, error) {
	var spent time.Duration
	for runs := range simulatedControlsMax {
		if runs >= simulatedControlsMin && spent >= simulatedControlsBudget {
			break
		}
		x.Seed++
		x.SecondSeed++
		r, s, err := e.simulate(ctx, x)
		if err != nil || s.Verdict != verdict {
			return false, err
		}
		spent += r.processorTime
	}
	return true, nil
}

// realLimit returns the time limit of a control run in real time, given the summary of the simulated run.
func realLimit(x execution, s *harness.Summary) time.Duration {
	limit := realGrace
	if s.Kind != kindTimeout {
		limit += 3 * time.Duration(s.VirtualS*float64(time.Second))
	}
	return min(limit, realTimeMax, x.timeout)
}

// runInRealTime runs a test a few times as `go test` would, and returns the first error. That is
// context.DeadlineExceeded if a run has exceeded the limit.
func (e *executor) runInRealTime(ctx context.Context, x execution, limit time.Duration, stdout io.Writer) (err error) {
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
		command.Dir, command.Stdout = x.dir, stdout
		command.WaitDelay = limit // a child may keep the output open
		command.Env = slices.Concat(command.Environ(), []string{"TMPDIR=" + temporary}, x.environment())
		return errors.Join(command.Run(), ctx.Err())
	}
	began := time.Now()
	for runs := 0; err == nil && runs < realControlsMax && time.Since(began) < realControlsBudget; runs++ {
		err = runOnce()
	}
	return err
}
