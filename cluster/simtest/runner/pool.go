package runner

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"ordeal/checker"
	"ordeal/harness"
)

// recycleAfter is the number of runs after which a worker is replaced, which bounds any leak.
const recycleAfter = 500

// Pool is a harness.Executor with one worker process per processor. It is safe for concurrent use.
type Pool struct {
	// path is the workers' program.
	path string
	// silence is how long a worker may report nothing, and recycle how many runs it performs.
	silence time.Duration
	recycle int
	// idle holds the idle workers; nil stands for one that has not been started.
	idle chan *process
}

// NewPool returns a pool whose workers start on demand. With bugs, it first builds a worker that
// has the planted bugs; the error is a usage error if Go or the source tree is missing.
func NewPool(ctx context.Context, console *harness.Console, bugs bool) (p *Pool, err error) {
	// On Linux the path still names this program after its file has been replaced.
	p = &Pool{path: "/proc/self/exe", silence: silenceMax, recycle: recycleAfter, idle: make(chan *process, harness.Parallel())}
	for range cap(p.idle) {
		p.idle <- nil
	}
	if bugs {
		p.path, err = buildWithBugs(ctx, console)
	} else if _, missing := os.Stat(p.path); missing != nil {
		p.path, err = os.Executable()
	}
	return p, err
}

// Close stops the workers. No Run may be in progress or follow.
func (p *Pool) Close() error {
	for range cap(p.idle) {
		(<-p.idle).stop()
	}
	return nil
}

// Run implements harness.Executor. If the worker dies, the verdict is FAIL; if it hangs or the run
// returns an error, the verdict is UNKNOWN. CrashFile then has the worker's output.
func (p *Pool) Run(ctx context.Context, c harness.Config) (s *harness.Summary, err error) {
	var w *process
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case w = <-p.idle:
	}
	defer func() { p.idle <- w }()
	if w == nil {
		if w, err = startProcess(p.path); err != nil {
			return nil, err
		}
	}
	began := time.Now()
	s, err = w.run(ctx, c, p.silence)
	if err != nil || w.jobs >= p.recycle {
		w.stop()
		w = nil
	}
	crash, crashed := errors.AsType[*crashError](err)
	if !crashed {
		return s, err
	}
	s = harness.Unfinished(crash.verdict, crash.reason)
	if s.WallS = time.Since(began).Seconds(); s.Verdict == checker.FAIL {
		s.DetectedBy = harness.PanicSite(crash.stderr)
	}
	if c.Out == "" {
		return s, nil
	}
	return s, os.WriteFile(filepath.Join(c.Out, harness.CrashFile), []byte(crash.stderr), 0o644)
}
