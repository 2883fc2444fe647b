package search

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/cases"
	"ordeal/harness/runs"
)

// replayTries is the default number of attempts to reproduce a failure in real time, where the
// seed determines the faults and the operations, but not their timing.
const replayTries = 5

// A Replayer repeats the run or the case in its searcher's ReplayPath.
type Replayer struct {
	*Searcher
	// recorded is the run in ReplayPath.
	recorded *runs.Summary
	// recordedCase is the case in ReplayPath if that is a file. recorded then describes its timeline.
	recordedCase *cases.Case
	// inspect selects what the replay observes.
	inspect InspectFlags
	// stop is where that observation begins.
	stop report.StopPoint
	// dlv is the path of Delve, if inspect needs it.
	dlv string
}

// LoadReplay replaces the configuration with that of the run in ReplayPath, and returns the
// Replayer of that run. given holds the options that the user has given, such as the path of a
// fixed server, which override the recorded ones. The caller must apply the other Options to the
// system.
//
// It returns a usage error if a different program recorded the run, if the run has an option that
// this program lacks, or if it cannot be observed as inspect requests.
func (sr *Searcher) LoadReplay(given map[string]string, inspect InspectFlags) (*Replayer, error) {
	r := &Replayer{Searcher: sr, inspect: inspect}
	if err := r.loadRecorded(given); err != nil {
		return nil, err
	}
	return r, r.checkInspectFlags()
}

// loadRecorded reads the recorded run, and sets Config and overrides.
func (rp *Replayer) loadRecorded(given map[string]string) (err error) {
	rp.recorded, rp.recordedCase, err = ReadRecorded(rp.ReplayPath)
	if err != nil {
		return err
	}
	if builtinSystem(rp.recorded.Program) != builtinSystem(rp.Name) {
		return runs.Usagef("%s was recorded by %q; replay it with: %s",
			rp.ReplayPath, rp.recorded.Program, rp.recorded.Replay)
	}

	c := rp.recorded.Config
	rp.given = slices.Sorted(maps.Keys(given))
	for _, name := range rp.given {
		value, isRecorded := c.Options[name]
		if !isRecorded {
			value = rp.Defaults[name]
		}
		if given[name] != value && !completes(name, given[name], value) {
			rp.overrides = append(rp.overrides, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Options)) {
		if isWithheld(c.Options[name]) && !slices.Contains(rp.given, name) {
			rp.overrides = append(rp.overrides, name) // the placeholders replace the recorded values
		}
		if _, isKnown := rp.Defaults[name]; !isKnown {
			return runs.Usagef("%s uses the unknown option -%s; it was recorded by %q",
				rp.ReplayPath, name, rp.recorded.Program)
		}
	}

	c = rp.withUnrecorded(c)
	c.Trace = rp.Trace
	c.Out = rp.ReplayPath
	if rp.recordedCase != nil {
		c.Out = rp.Out
	}
	rp.Config = c
	return nil
}

// ReadRecorded reads what a replay repeats: the summary of the run in a directory, or else the case in a
// file, for which it returns a summary with only a verdict, a program and a configuration. Every error is
// a usage error.
func ReadRecorded(path string) (*runs.Summary, *cases.Case, error) {
	if info, err := os.Stat(path); err != nil || info.IsDir() {
		s, err := runs.ReadSummary(path)
		return s, nil, err
	}
	c, err := cases.Read(path)
	if err != nil {
		return nil, nil, err
	}
	replay := "ordeal replay " + runs.ShellQuote(path)
	return &runs.Summary{Verdict: checker.FAIL, Program: c.Program, Config: c.Run(), Replay: replay}, c, nil
}

// withUnrecorded returns the configuration of a recorded run with the fields that no file has.
func (sr *Searcher) withUnrecorded(c runs.Config) runs.Config {
	c.Subject = sr.Subject
	if len(c.Known) == 0 {
		c.Known = sr.Known
	}
	c.Wall = sr.Wall
	return c
}

// builtinSystem returns the name of an ordeal command without the version of its system, so that a
// run can be repeated with a newer server. It returns "" for a user's program, which has many
// names.
func builtinSystem(program string) string {
	name, _, _ := strings.Cut(program, "@")
	if !strings.HasPrefix(name, "ordeal ") || strings.ContainsAny(name, "./") {
		return ""
	}
	return name
}

// Perform repeats the recorded run, compares the two, and shrinks the run if -shrink is set. The
// verdict is that of the new run, or INCONCLUSIVE if it has diverged. A failure that cannot be repeated exactly
// gets an answer instead; see answerReplay.
func (rp *Replayer) Perform(ctx context.Context) (checker.Verdict, error) {
	release, err := rp.claim()
	if err != nil {
		return "", err
	}
	defer release()
	if advice := describeWithheld(rp.Options); advice != "" {
		rp.Console.Line("warning: %s", advice)
	}
	if rp.inspect.IsRequested() {
		return rp.replayObserved(ctx)
	}
	recorded := rp.recorded
	if rp.ShrinkBudget > 0 && recorded.Verdict != checker.FAIL {
		return "", runs.Usagef("-shrink: only failed runs can be shrunk, but the verdict was %s", recorded.Verdict)
	}
	// A user who edits the plan wants to see that very run.
	isFailure := recorded.Verdict == checker.FAIL && !recorded.Edited
	hasCase := runs.Exists(filepath.Join(rp.ReplayPath, runs.CaseFile))
	// In real time, the system may have changed in a script or a file that its build does not list.
	mayHaveChanged := func() bool { return rp.verifier().hasChanged(recorded) || (rp.Wall && hasCase) }
	if rp.recordedCase != nil || (isFailure && mayHaveChanged()) {
		a, err := rp.answerReplay(ctx)
		if err != nil {
			return "", err
		}
		// Another executable may have the same code, as those of `go test` and `go run` do.
		if !a.IsExact || !a.Run.Reproduces(recorded) || len(rp.overrides) > 0 {
			return rp.reportAnswer(ctx, a)
		}
	}
	s, err := rp.repeatRecorded(ctx)
	if err != nil {
		return "", err
	}
	if isFailure && s.Verdict != checker.FAIL && rp.Wall {
		return rp.reportAnswer(ctx, cannotTell("the failure did not recur, but timing varies in real time; "+
			"-repeat=20 allows more attempts. To check a fix in a script, undo it, create the failure's case with "+
			"-shrink=1m, and then replay with the fix"))
	}
	if isFailure && s.Verdict != checker.FAIL && hasCase {
		rp.Console.Line("the replay diverged although the build seems unchanged")
		a, err := rp.answerReplay(ctx)
		if err != nil {
			return "", err
		}
		return rp.reportAnswer(ctx, a)
	}
	return rp.reportReplay(ctx, s)
}

// answerReplay tells whether the build under test still has the recorded failure.
func (rp *Replayer) answerReplay(ctx context.Context) (cases.Answer, error) {
	if rp.For > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, rp.For, errTimeIsUp)
		defer cancel()
	}
	if rp.recordedCase != nil {
		return rp.verifier().ask(ctx, rp.recordedCase, rp.verifier().caseDir(rp.ReplayPath))
	}
	return rp.verifier().answerFor(ctx, rp.ReplayPath, rp.recorded)
}

// repeatRecorded performs the recorded run until it fails or the attempts are used up, and returns
// the summary of the last attempt. The number of attempts is -repeat. If that flag is not set, a
// failure in real time gets replayTries.
func (rp *Replayer) repeatRecorded(ctx context.Context) (s *runs.Summary, err error) {
	recorded := rp.recorded
	c := rp.Config
	c.Out = filepath.Join(rp.ReplayPath, runs.ReplayDir)
	c.KeepsFailure = true
	c.ConfirmExcuses = true // the run may have been recorded without its rules
	tries := rp.Repetitions
	switch {
	case !c.Wall:
		tries = 1
	case recorded.Verdict == checker.FAIL && !rp.RepeatGiven:
		tries = replayTries
	}
	if !c.Wall {
		c.Inspection = runs.NewInspection(recorded)
	}

	for try := 1; try <= tries; try++ {
		c.OnProgress = func(p runs.Progress) {
			rp.Console.Status(fmt.Sprintf("replay %d of %d, %.0f s", try, tries, p.VirtualS))
		}
		s, err = rp.Run(ctx, c)
		if err != nil {
			return nil, err
		}
		// A change of the generator must not make old runs unrepeatable, so fall back to the
		// recorded schedule.
		generated := c.Schedule == "" && recorded.Schedule != ""
		if generated && s.Schedule != recorded.Schedule {
			rp.Console.Line("the seed now generates a different plan; replaying the recorded one")
			c.Schedule = recorded.Schedule
			try-- // the attempt does not count
			continue
		}

		rp.Console.Done()
		if rp.Verbose {
			fmt.Fprintln(rp.Stdout, s)
		} else if !rp.JSON {
			fmt.Fprintf(rp.Stdout, "replayed %s in %.1fs: %s\n", s.Title(), s.WallS, s.Outcome())
		}
		if s.Verdict == checker.FAIL {
			break
		}
	}
	return s, nil
}
