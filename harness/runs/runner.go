package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/internal/dirlock"
	"ordeal/internal/secret"
	"ordeal/internal/xslices"
)

// An Executor performs runs outside of the calling goroutine: in worker processes, or as
// simulated processes.
type Executor interface {
	// Run performs one run. It may be called concurrently, and returns ctx.Err() soon after ctx is
	// canceled. If c.Out is not "", the directory exists, and Run writes all files except
	// summary.json. An error other than a usage error is taken for a bug in Ordeal. Its first line
	// becomes the reason of the run, and may be followed by stacks.
	Run(ctx context.Context, c Config) (*Summary, error)
}

// A Runner performs runs and maintains their directories. To perform runs, it needs Executor or
// InProcess.
type Runner struct {
	// Name is the command without flags, such as "ordeal test etcd". Summaries record it.
	Name string
	// ReplayCommand, if not nil, returns the command that repeats the run in a directory.
	ReplayCommand func(dir string) string
	// Executor, if not nil, performs the runs.
	Executor Executor
	// InProcess performs a run in this process if Executor is nil; see harness.InProcess. Unlike
	// Executor.Run, it cannot be canceled.
	InProcess func(Config) (*Summary, error)
	// Workers is the number of runs that Each performs at a time; 0 means 1.
	Workers int
	// Around, if not nil, receives each configuration of Each, with a function that performs the
	// run and passes on its summary. It omits the run by not calling that function.
	Around func(c Config, perform func())
	// Build, if not nil, returns Summary.Build for a run. It may be called concurrently.
	Build func(Config) Build
	// OnMoved, if not nil, receives the new directory of each failure that Files.KeepsFailure has kept.
	// It may be called concurrently.
	OnMoved func(dir string)
	// Interrupted, if not nil, is closed when the program receives a signal.
	Interrupted <-chan struct{}
}

// Run performs one run and maintains its directory. From the start, the directory has a summary
// that is enough to replay the run, in case the process is killed.
//
// An error of Ordeal itself yields a summary with known.KindInternal. Run returns only the errors
// that must end a search: usage errors, cancellation, and the failure to write the directory.
func (r Runner) Run(ctx context.Context, c Config) (s *Summary, err error) {
	if c.KeepsFailure && c.Out != "" {
		if release, err := dirlock.Lock(c.Out); err == nil {
			release()
		} else if errors.Is(err, dirlock.ErrInUse) { // the earlier run is being replayed
			return nil, Usagef("%w; wait for it, or choose another -out", err)
		}
		aside, moveErr := moveFailureAside(c.Out)
		if moveErr != nil {
			return nil, moveErr
		}
		defer func() {
			if settleErr := r.settle(aside, s); err == nil {
				err = settleErr
			}
		}()
	}
	c.KeepsFailure = false
	s, err = r.runAndConfirm(ctx, c)
	if !isInternal(ctx, err) {
		return s, maskUsage(err)
	}
	if err := CheckSpace(c.Out, RunReserve); err != nil { // the run could not even report its error
		return nil, err
	}
	c.ConfirmExcuses = false
	c.Program = r.Name
	return r.recordInternal(c, s, err)
}

// runAndConfirm is Run without the handling of internal errors.
func (r Runner) runAndConfirm(ctx context.Context, c Config) (_ *Summary, err error) {
	defer RecoverInternal(&err)
	confirm := c.ConfirmExcuses
	c.ConfirmExcuses = false
	s, err := r.runOnce(ctx, c)
	if err != nil || s == nil || !confirm {
		return s, err
	}
	return r.Confirm(ctx, s)
}

// runOnce is runAndConfirm without control runs.
func (r Runner) runOnce(ctx context.Context, c Config) (*Summary, error) {
	if err := c.Validate(); err != nil {
		return nil, Usagef("%w", err)
	}
	c.Replay = r.replayCommand(c)
	c.Program = r.Name
	if c.Out != "" {
		if err := RemoveRun(c.Out); err != nil {
			return nil, err
		}
		if err := os.MkdirAll(c.Out, 0o755); err != nil {
			return nil, Usagef("%v; choose another -out", err)
		}
		if err := r.Record(c, Unfinished(checker.INCONCLUSIVE, known.KindUnfinished)); err != nil {
			return nil, err
		}
	}

	foreign := logsIn(c.Out)
	s, err := r.execute(ctx, c)
	logs := xslices.Difference(logsIn(c.Out), foreign)

	passed := s != nil && c.FailedOnly && s.Verdict == checker.OK
	// An abandoned run in real time or in this process keeps its directory, with the history so
	// far.
	canceled := s == nil && ctx.Err() != nil && r.Executor != nil && !c.Wall
	if c.Out != "" && (passed || canceled || IsUsage(err)) && !isInternal(ctx, err) {
		err = errors.Join(err, removeRunFiles(c.Out, logs))
		c.Out = "" // so that Record writes no summary
	}
	if c.Out != "" && c.Compact && (s == nil || s.Verdict != checker.OK) {
		err = errors.Join(err, expandEvents(c.Out))
	}
	if s == nil {
		return nil, err
	}
	if c.Out != "" {
		s.Logs = logs
	}
	recordErr := r.Record(c, s)
	return s, errors.Join(err, recordErr)
}

// errInterrupted is the error of a run that was abandoned after a signal.
var errInterrupted = fmt.Errorf("interrupted: %w", context.Canceled)

// execute performs a run. An in-process run cannot be canceled, so after a signal it is abandoned
// with the history written so far. This lets the program report the other runs and exit.
func (r Runner) execute(ctx context.Context, c Config) (*Summary, error) {
	if r.Executor != nil {
		return r.Executor.Run(ctx, c)
	}
	if r.InProcess == nil {
		return nil, Usagef("invalid runner: missing Executor or InProcess")
	}
	var s *Summary
	done := make(chan error, 1)
	go func() {
		var err error
		s, err = r.InProcess(c)
		done <- err
	}()
	select {
	case err := <-done:
		return s, err
	case <-r.Interrupted:
		return nil, errInterrupted
	}
}

// Record completes a summary with the configuration and the origin of its run, and writes it to
// c.Out unless that is "". Run calls it for every run.
func (r Runner) Record(c Config, s *Summary) error {
	c.GoTest = cmp.Or(s.Config.GoTest, c.GoTest) // its executor completes it
	s.Config = c
	s.Config.Inspection = nil // runs that are derived from this one must not repeat it
	s.System = c.Subject
	s.Workload = c.Workload
	s.Seed = c.Seed
	s.RunDir = c.Out
	s.Program = r.Name
	s.Replay = r.replayCommand(c)
	s.Revision = cmp.Or(s.Revision, Revision())
	if s.Kind == "" && s.Verdict != checker.OK {
		s.Kind = known.KindUnfinished
	}

	if s.Kind == known.KindInternal && !slices.Contains(s.Reasons, InternalAdvice) {
		s.Reasons = append(s.Reasons, InternalAdvice)
	}

	if s.Verdict == checker.FAIL && s.Failures == nil {
		c.classifySummary(s)
	}
	*s = secret.Value(*s) // after the verdict, and before anything is printed or compared

	if c.Out == "" {
		return nil
	}
	if s.Verdict == checker.FAIL && r.Build != nil {
		s.Build = r.Build(c)
	}
	if c.GoTest != nil { // its log takes the place of a report
		return WriteSummary(c.Out, s)
	}
	if s.Schedule == "" { // the process may have exited after writing the file
		text, _ := os.ReadFile(filepath.Join(c.Out, ScheduleFile))
		s.Schedule = string(text)
	}
	return errors.Join(WriteSummary(c.Out, s), writeMissingIssue(c, s))
}

// replayCommand returns the command that repeats a run. Without a directory to replay, it lists the
// flags of the run instead.
func (r Runner) replayCommand(c Config) string {
	if c.Out == "" || r.ReplayCommand == nil {
		program := cmp.Or(ShellProgram(r.Name), "harness.Run with")
		return cmp.Or(c.Replay, program+" "+strings.Join(c.Args(), " "))
	}
	return r.ReplayCommand(c.Out)
}

// errStopped cancels the remaining runs of Each.
var errStopped = errors.New("no more runs are needed")

// Each performs runs and passes each summary to take, with the index of its configuration in
// configs, in completion order. When take returns false, the other runs are canceled. configs and
// take are never called concurrently. Each returns the first error of a run. Cancellation of ctx is
// not an error.
func (r Runner) Each(ctx context.Context, configs iter.Seq[Config], take func(int, *Summary) bool) error {
	runCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	next, stop := iter.Pull(configs)
	defer stop()

	var mu sync.Mutex // held except while a run is performed
	perform := func(i int, c Config) {
		mu.Unlock()
		s, err := r.Run(runCtx, c)
		mu.Lock()
		// Once take has returned false, the results of the remaining runs are dropped. After an
		// error or a signal, runs that still finish are passed to it.
		if err != nil {
			cancel(err)
		} else if context.Cause(runCtx) != errStopped && !take(i, s) {
			cancel(errStopped)
		}
	}
	started := 0
	startRuns := func() (err error) {
		mu.Lock()
		defer mu.Unlock()
		defer RecoverInternal(&err) // in a goroutine, the panic would end the process
		for runCtx.Err() == nil {
			c, more := next()
			if !more {
				break
			}
			i := started
			started++
			if r.Around == nil {
				perform(i, c)
			} else {
				r.Around(c, func() { perform(i, c) })
			}
		}
		return nil
	}
	work := func() {
		if err := startRuns(); err != nil {
			cancel(err)
		}
	}

	// The calling goroutine is one of the workers.
	var wg sync.WaitGroup
	for range r.Workers - 1 {
		wg.Go(work)
	}
	work()
	wg.Wait()
	if err := context.Cause(runCtx); err != errStopped && ctx.Err() == nil {
		return err
	}
	return nil
}

// classifySummary classifies a failed run that has no summary of its own, such as one whose process
// died.
func (c Config) classifySummary(s *Summary) {
	v := checker.Violation{Check: s.Kind, Headline: s.Headline, Message: s.Reason(), Workload: c.Workload}
	circumstances := known.Circumstances{Violation: v, Name: s.Kind, Version: c.Subject.Version, Settings: s.Settings}
	s.Failures = known.Failures{known.Classify(circumstances, c.Known)}
}
