package runner

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/harness/search"
)

const (
	// defaultWorkerLifetime bounds the growth of a worker, which keeps the memory of its largest
	// run.
	defaultWorkerLifetime = time.Minute
	// defaultStallTimeout is how long a worker may report no progress before it counts as stuck.
	// Checking a long history can take a while.
	defaultStallTimeout = 2 * time.Minute
)

// Pool is a runs.Executor with one worker process per processor. It is safe for concurrent use.
type Pool struct {
	// path is the path of the worker binary.
	path string
	// stallTimeout is how long a worker may go without reporting progress.
	stallTimeout time.Duration
	// workerLifetime is the age after which a worker is replaced at the end of a run.
	workerLifetime time.Duration
	// covered is the source tree of a worker that measures coverage, or nil.
	covered *tree
	// idle holds the idle workers. A nil element is a worker that has not been started.
	idle chan *process
}

// NewPool returns a pool whose workers start on demand. Unless bug is "", it first builds a worker
// with that planted bug, and returns a usage error if Go or the source tree is missing.
func NewPool(ctx context.Context, console *search.Console, bug string) (*Pool, error) {
	if bug == "" {
		return newPoolOf(search.OwnExecutable()), nil
	}
	path, err := buildWithBugs(ctx, console, bug)
	if err != nil {
		return nil, err
	}
	return newPoolOf(path), nil
}

// newPoolOf returns a pool whose workers run the given executable.
func newPoolOf(path string) *Pool {
	p := &Pool{
		path:           path,
		stallTimeout:   defaultStallTimeout,
		workerLifetime: defaultWorkerLifetime,
		idle:           make(chan *process, search.Parallel()),
	}
	for range cap(p.idle) {
		p.idle <- nil
	}
	return p
}

// Close stops the workers. It must not be called during a Run, and the pool cannot be used
// afterward.
func (p *Pool) Close() error {
	for range cap(p.idle) {
		w := <-p.idle
		w.stop()
	}
	return nil
}

// Run implements runs.Executor. It waits until a worker is idle. If the store crashes the
// worker, the verdict is FAIL, and the worker's output is written to runs.CrashFile. If the
// worker dies for another reason or hangs, the error includes that output.
func (p *Pool) Run(ctx context.Context, c runs.Config) (s *runs.Summary, err error) {
	var w *process
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case w = <-p.idle:
	}
	// The slot goes back to the pool in any case. It is nil if its worker has been stopped.
	defer func() { p.idle <- w }()

	var counters string // the directory for the worker's coverage counters
	if p.covered != nil {
		counters, err = os.MkdirTemp("", "ordeal-cover-")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(counters)
	}
	if w == nil {
		w, err = startProcess(p.path, counters)
		if err != nil {
			return nil, err
		}
	}

	began := time.Now()
	s, err = w.run(ctx, c, p.stallTimeout)
	// A debugger waits for its next breakpoint until the process ends.
	wasHeld := c.Inspection != nil && c.Inspection.Hold != nil
	if err != nil || time.Since(w.started) >= p.workerLifetime || wasHeld {
		w.stop()
		w = nil
	}
	if crash, ok := errors.AsType[*crashError](err); ok {
		return summarizeCrash(crash, time.Since(began), c.Out)
	}
	if err != nil {
		return nil, err
	}
	if p.covered != nil {
		s.Coverage, err = p.covered.readCoverage(counters)
	}
	return s, err
}

// summarizeCrash returns the summary of a run that ended without one after the given time. If the
// run has a directory, it also writes the worker's output there.
func summarizeCrash(crash *crashError, took time.Duration, dir string) (*runs.Summary, error) {
	s := runs.Unfinished(checker.FAIL, crash.reason)
	s.WallS = took.Seconds()
	s.ProcessorS = crash.processorS
	s.Kind = runs.PanicSite(crash.stderr)
	if dir == "" {
		return s, nil
	}
	err := os.WriteFile(filepath.Join(dir, runs.CrashFile), []byte(crash.stderr), 0o644)
	return s, err
}
