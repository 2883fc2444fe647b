package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness/known"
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

// A Runner performs single runs and maintains their directories. The zero value performs them in
// this process.
type Runner struct {
	// Name is the command without flags, such as "ordeal test etcd". Summaries record it.
	Name string
	// ReplayCommand, if not nil, returns the command that repeats the run in a directory.
	ReplayCommand func(dir string) string
	// Executor, if not nil, performs the runs.
	Executor Executor
	// Build, if not nil, returns Summary.Build. It may be called concurrently.
	Build func() Build
	// Interrupted, if not nil, is closed when the program receives a signal.
	Interrupted <-chan struct{}
}

// Run performs one run and maintains its directory. From the start, the directory has a summary
// that is enough to replay the run, in case the process is killed.
//
// An error of Ordeal itself yields a summary with known.KindInternal. Run returns only the errors that must
// end a search: usage errors, cancellation, and the failure to write the directory.
func (r Runner) Run(ctx context.Context, c Config) (*Summary, error) {
	s, err := r.runAndConfirm(ctx, c)
	if !isInternal(ctx, err) {
		return s, err
	}
	c.ConfirmExcuses = false
	c.Program = r.Name
	return r.recordInternal(c, s, err)
}

// runAndConfirm is Run without the handling of internal errors.
func (r Runner) runAndConfirm(ctx context.Context, c Config) (_ *Summary, err error) {
	defer RecoverInternal(&err)
	confirm := c.ConfirmExcuses && !c.Wall
	c.ConfirmExcuses = false
	s, err := r.runOnce(ctx, c)
	if err != nil || s == nil || !confirm {
		return s, err
	}
	return r.confirmExcuses(ctx, s)
}

// runOnce is runAndConfirm without control runs.
func (r Runner) runOnce(ctx context.Context, c Config) (*Summary, error) {
	if err := c.check(); err != nil {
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

	s, err := r.execute(ctx, c)

	passed := s != nil && c.FailedOnly && s.Verdict == checker.OK
	// An abandoned run in real time or in this process keeps its directory, with the history so far.
	canceled := s == nil && ctx.Err() != nil && r.Executor != nil && !c.Wall
	if c.Out != "" && (passed || canceled || IsUsage(err)) && !isInternal(ctx, err) {
		err = errors.Join(err, RemoveRun(c.Out))
		c.Out = "" // so that Record writes no summary
	}
	if s == nil {
		return nil, err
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
	var s *Summary
	done := make(chan error, 1)
	go func() {
		var err error
		s, err = Execute(c)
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
	s.Config = c
	s.Config.Inspection = nil // runs that are derived from this one must not repeat it
	s.System = c.Subject
	s.Workload = c.Workload
	s.Seed = c.Seed
	s.RunDir = c.Out
	s.Program = r.Name
	s.Replay = r.replayCommand(c)
	s.Revision = cmp.Or(s.Revision, Revision())
	s.Go = runtime.Version()
	if s.Kind == "" && s.Verdict != checker.OK {
		s.Kind = known.KindUnfinished
	}

	if s.Kind == known.KindInternal && !slices.Contains(s.Reasons, InternalAdvice) {
		s.Reasons = append(s.Reasons, InternalAdvice)
	}

	if s.Verdict == checker.FAIL && s.Failures == nil {
		c.classifySummary(s)
	}

	if c.Out == "" {
		return nil
	}
	if s.Verdict == checker.FAIL && r.Build != nil {
		s.Build = r.Build()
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
		program := cmp.Or(r.Name, "harness.Run with")
		return cmp.Or(c.Replay, program+" "+strings.Join(c.Args(), " "))
	}
	return r.ReplayCommand(c.Out)
}
