package stress

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"ordeal/harness/runs"
	"ordeal/internal/phrase"
)

// No list can name all that a simulated machine lacks, such as the time that arithmetic takes. A test that has
// failed and never passed is therefore also run in real time. The result is only a note, since a race that every
// seed exposes can pass there too, unless unsupported.go has another reason for doubt.

const (
	// A test gets up to realRunsMax runs in real time. None starts after realRunsBudget.
	realRunsMax    = 5
	realRunsBudget = 2 * time.Second
	// Such a run may take realGrace and three times the simulated time of the failed run, but at most realTimeMax.
	// If that run has not ended, it gets only realGrace.
	realGrace   = 5 * time.Second
	realTimeMax = time.Minute
)

// realLimit returns the time limit of a run in real time, given the kind and the length of the simulated one.
func realLimit(kind string, elapsed time.Duration) time.Duration {
	if kind == kindTimeout || kind == kindSpin {
		return realGrace
	}
	return min(realGrace+3*elapsed, realTimeMax).Round(time.Second)
}

// describeRealTime runs a test in real time, given the summary of its simulated failure, and returns the note.
func (e *executor) describeRealTime(ctx context.Context, x execution, s *runs.Summary) string {
	limit := realLimit(s.Kind, time.Duration(s.VirtualS*float64(time.Second)))
	e.status(fmt.Sprintf("running %s in real time, for at most %v", x.Workload, limit))

	switch runs, _, err := e.runInRealTime(ctx, x, limit); {
	case err == nil:
		return "it passed " + phrase.Plural(runs, "run") + " in real time"
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Sprintf("in real time, it had not ended after %v", limit)
	case errors.As(err, new(*exec.ExitError)) && ctx.Err() == nil:
		return "it also fails in real time"
	default:
		return fmt.Sprintf("it was not run in real time: %v", err)
	}
}

// runInRealTime runs a test a few times as `go test` would, and returns the last output and the first error. That is
// context.DeadlineExceeded if a run has exceeded the limit.
func (e *executor) runInRealTime(
	ctx context.Context, x execution, limit time.Duration,
) (runs int, output []byte, err error) {
	defer e.lockFiles(true /* exclusive */)() // it also needs real ports and an idle machine
	temporary, err := os.MkdirTemp("", "")
	if err != nil {
		return 0, nil, err
	}
	defer func() { err = errors.Join(err, removeTree(temporary)) }()
	runOnce := func() error {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		command := exec.CommandContext(ctx, x.file, x.args(x.GoTest)...)
		command.Dir = x.dir
		command.Env = slices.Concat(command.Environ(), []string{"TMPDIR=" + temporary}, x.roots.Environment(), x.environment())
		command.WaitDelay = time.Second // a child of the test may keep the output open
		var err error
		if output, err = command.Output(); errors.Is(err, exec.ErrWaitDelay) {
			err = nil
		}
		return errors.Join(err, ctx.Err())
	}
	for began := time.Now(); err == nil && runs < realRunsMax && time.Since(began) < realRunsBudget; runs++ {
		err = runOnce()
	}
	return runs, output, err
}
