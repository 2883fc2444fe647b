package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/servers/internal/setup"
	"ordeal/servers/internal/simrun"
	"ordeal/workloads"
)

// promisedReads returns the guarantee against which the check's reads are judged. It is the weakest
// one unless the runs check registers too.
func (c layerCheck) promisedReads() checker.Reads {
	for _, name := range c.searcher.Workloads() {
		if load, err := workloads.ByName(name); err != nil || (load.Model == "" && !load.Transactions) {
			return c.searcher.Reads
		}
	}
	return checker.StaleReads
}

// attempt starts the system, checks the setup and prints its warnings. dir is the directory, below
// -out, for the logs of a failure. The error is a *checkFailure unless the client or the setup
// is evidently at fault.
func (c layerCheck) attempt(ctx context.Context, dir string, startLimit time.Duration) (setup.Facts, error) {
	d := c.searcher
	run := c.runOf(setup.Plan(d.Config), startLimit)
	if d.Out != "" {
		run.Out = filepath.Join(d.Out, dir)
	}

	s, err := d.Run(ctx, run)
	if err != nil {
		return setup.Facts{}, err
	}
	facts := factsOf(s)
	c.checkGaps = nil
	for _, g := range facts.Gaps {
		if g.Workload == "" || slices.Contains(d.Workloads(), g.Workload) {
			c.checkGaps = append(c.checkGaps, g.Gap)
		}
	}
	isServers := isServerFailure(s, facts)
	if isServers && s.HasNewFailure() {
		d.Failed = s // the searcher prints its warnings
		if d.FailedEndsSearch() {
			return facts, nil
		}
		return facts, c.dropWorkloads(facts.Lacks)
	}
	c.printWarnings(s, facts)
	if err := checkError(s); err != nil && !isServers {
		return facts, err
	}
	return facts, c.dropWorkloads(facts.Lacks)
}

// runOf returns the run that performs a plan of package setup.
func (c layerCheck) runOf(plan string, startLimit time.Duration) runs.Config {
	d := c.searcher
	// The plan of this run replaces its workload, which is only nominal.
	run := runs.Config{
		Subject:      d.Subject,
		Wall:         d.Wall,
		Workload:     runs.DefaultWorkload,
		Nemesis:      "none",
		Seed:         d.Seed,
		Duration:     time.Millisecond,
		Clients:      1,
		Reads:        c.promisedReads(),
		Checks:       d.Checks,
		Schedule:     plan,
		StartTimeout: startLimit,
		Files:        runs.Files{FailedOnly: true, KeepsFailure: true},
		Options:      maps.Clone(d.Options),
		Observers:    runs.Observers{Known: d.Known},
	}
	if c.simulated {
		run.Options["simulated"] = "true"
	}
	if len(c.without) > 0 {
		run.Options[simrun.WithoutOption] = c.without.String()
	}
	return run
}

// runFor returns the run that checks the setup for runs like the given one, which belongs to a case.
// It leaves the guarantee of reads to those runs.
func (c layerCheck) runFor(like runs.Config) runs.Config {
	run := c.runOf(setup.Plan(like), like.StartLimit())
	run.Options = like.Options
	run.Settings = like.Settings
	run.Reads = checker.StaleReads
	return run
}

// printWarnings prints the warnings of a check, and why the server has cut it short.
func (c layerCheck) printWarnings(s *runs.Summary, facts setup.Facts) {
	if cause := s.Cause(); isServerFailure(s, facts) && (facts.Incomplete || !facts.Passed) {
		fmt.Fprintf(c.status, "warning: the check is incomplete, because of the %s failure %q\n",
			cause.Status, cause.Name)
		return
	}
	for _, warning := range s.Warnings {
		fmt.Fprintln(c.status, "warning:", warning)
	}
	for _, due := range s.Due {
		if due.State == checker.NotExercised && facts.Incomplete {
			fmt.Fprintln(c.status, "warning: the check is incomplete, and leaves the verdict to the runs:", due.Reason)
		}
	}
}

// isServerFailure reports whether a check has a failure that needs no further attempts, because the
// layers evidently let the server run, or it has panicked by itself.
// An orderly exit may still be the response to a mistake in the setup,
// unless the check has passed.
func isServerFailure(s *runs.Summary, facts setup.Facts) bool {
	if s.Verdict != checker.FAIL {
		return false
	}
	return facts.Passed || (facts.Served && !strings.HasPrefix(s.Kind, known.KindExit)) ||
		(!facts.Mistake && s.HasNewFailure() && isOwnPanic(s.Stack))
}

// errnoMax is the highest error number of Linux.
const errnoMax = 133

// isOwnPanic reports whether a stack is that of a panic in the server's own code. A panic that
// quotes the error of a system call does not count, because a layer may have caused that error.
func isOwnPanic(stack string) bool {
	message, _, _ := strings.Cut(stack, "\n")
	for errno := range syscall.Errno(errnoMax + 1) {
		if strings.Contains(message, errno.Error()) {
			return false
		}
	}
	return strings.HasPrefix(message, "panic: ") && runs.PanicSite(stack) != ""
}

// factsOf returns the facts in the summary of a check.
func factsOf(s *runs.Summary) (facts setup.Facts) {
	_ = json.Unmarshal(s.Details, &facts) // missing if the run did not finish
	return facts
}

// checkError returns the error for the summary of a check, or nil if the check has passed.
func checkError(s *runs.Summary) error {
	if s.Err() == nil {
		return nil
	}
	if s.Kind == known.KindInternal {
		return &checkFailure{err: describeInternal(s), crashed: true, summary: s}
	}
	if s.Kind == known.KindUnsupported {
		return &checkFailure{err: errors.New(s.Reasons[0]), crashed: true, summary: s}
	}
	facts := factsOf(s)
	text := "the check failed: " + strings.Join(s.Reasons, "; ") + facts.Advice
	if facts.Advice == "" && s.Kind != known.KindNotStarted {
		text += "; -check=false skips it"
	}
	if s.RunDir != "" {
		text += "\nthe logs of the nodes are in " + s.RunDir
	}
	err := errors.New(text)
	if facts.Mistake {
		return err // removing a layer cannot help
	}
	if facts.Served && !facts.Exited && s.Verdict != checker.FAIL {
		return err // the server works, so the errors are those of the client
	}
	return &checkFailure{err: err, crashed: facts.Exited || s.Verdict == checker.FAIL, summary: s}
}

// describeInternal returns the error for a check that has ended with an internal error.
func describeInternal(s *runs.Summary) error {
	text := strings.TrimSpace(phrase.FirstLines(cmp.Or(s.Stack, s.Reasons[0]), errorLinesShown))
	if s.RunDir != "" {
		text += "\nthe details are in " + filepath.Join(s.RunDir, runs.CrashFile)
	}
	// In simulated time, the usual cause is a feature that is not simulated, and real time comes
	// next.
	if s.Config.Wall {
		text += "\n" + runs.InternalAdvice
	}
	return errors.New(text)
}
