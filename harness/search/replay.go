package search

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/cases"
	"ordeal/harness/known"
)

// replayTries is the default number of attempts to reproduce a failure in real time, where the
// seed determines the faults and the operations, but not their timing.
const replayTries = 5

// A Replayer repeats the run or the case in its searcher's ReplayPath.
type Replayer struct {
	*Searcher
	// recorded is the run in ReplayPath.
	recorded *harness.Summary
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
func (d *Searcher) LoadReplay(given map[string]string, inspect InspectFlags) (*Replayer, error) {
	r := &Replayer{Searcher: d, inspect: inspect}
	if err := r.loadRecorded(given); err != nil {
		return nil, err
	}
	return r, r.checkInspectFlags()
}

// loadRecorded reads the recorded run, and sets Config and overrides.
func (d *Replayer) loadRecorded(given map[string]string) (err error) {
	d.recorded, d.recordedCase, err = ReadRecorded(d.ReplayPath)
	if err != nil {
		return err
	}
	if builtinSystem(d.recorded.Program) != builtinSystem(d.Name) {
		return harness.Usagef("%s was recorded by %q; replay it with: %s",
			d.ReplayPath, d.recorded.Program, d.recorded.Replay)
	}

	c := d.recorded.Config
	d.given = slices.Sorted(maps.Keys(given))
	for _, name := range d.given {
		value, isRecorded := c.Options[name]
		if !isRecorded {
			value = d.Defaults[name]
		}
		if given[name] != value && !completes(name, given[name], value) {
			d.overrides = append(d.overrides, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Options)) {
		if isWithheld(c.Options[name]) && !slices.Contains(d.given, name) {
			d.overrides = append(d.overrides, name) // the placeholders replace the recorded values
		}
		if _, isKnown := d.Defaults[name]; !isKnown {
			return harness.Usagef("%s uses the unknown option -%s; it was recorded by %q",
				d.ReplayPath, name, d.recorded.Program)
		}
	}

	c = d.withUnrecorded(c)
	c.Trace = d.Trace
	c.Out = d.ReplayPath
	if d.recordedCase != nil {
		c.Out = d.Out
	}
	d.Config = c
	return nil
}

// ReadRecorded reads what a replay repeats: the summary of the run in a directory, or else the case in a
// file, for which it returns a summary with only a verdict, a program and a configuration. Every error is
// a usage error.
func ReadRecorded(path string) (*harness.Summary, *cases.Case, error) {
	if info, err := os.Stat(path); err != nil || info.IsDir() {
		s, err := harness.ReadSummary(path)
		return s, nil, err
	}
	c, err := cases.Read(path)
	if err != nil {
		return nil, nil, err
	}
	replay := "ordeal replay " + harness.ShellQuote(path)
	return &harness.Summary{Verdict: checker.FAIL, Program: c.Program, Config: c.Run(), Replay: replay}, c, nil
}

// withUnrecorded returns the configuration of a recorded run with the fields that no file has.
func (d *Searcher) withUnrecorded(c harness.Config) harness.Config {
	c.System = d.System
	c.Subject = d.Subject
	if len(c.Known) == 0 {
		c.Known = d.Known
	}
	c.Wall = d.Wall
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

// checkReplay repeats the simulated run s, which Run must have returned, and inspects it. If the replay
// reproduces s, checkReplay adds what it has observed to s and its files. Otherwise it sets s.Divergence, adds
// that to the run's summary and report, and keeps the files of the replay in the subdirectory ReplayDir.
//
// It does nothing for a run in real time or if ctx ends first. It returns an error only if it cannot update the
// files.
func (d *Searcher) checkReplay(ctx context.Context, s *harness.Summary) (err error) {
	defer harness.RecoverInternal(&err)
	c := s.Config
	if c.Wall {
		return nil
	}
	c.Trace = ""
	c.OnProgress = nil
	if c.Out != "" {
		c.Inspection = harness.NewInspection(s)
		c.Out = filepath.Join(c.Out, harness.ReplayDir)
		c.DeferReport = true // the directory is removed unless the replay diverges
	}

	d.Console.Status("replaying " + s.Title())
	again, err := d.Run(ctx, c)
	switch {
	case err != nil && ctx.Err() != nil: // an interrupted replay shows nothing
	case err != nil:
		s.Divergence = err.Error()
	case again.Kind == known.KindInternal:
		s.Divergence = again.Reasons[0]
	case !again.Reproduces(s):
		s.Divergence = fmt.Sprintf("recorded trace %q (%s), replayed trace %q (%s)",
			s.TraceHash, s.Verdict, again.TraceHash, again.Verdict)
	}

	if c.Out == "" {
		return nil
	}
	if s.Divergence == "" {
		adoptErr := harness.AdoptInspection(s, s.RunDir, c.Out)
		return errors.Join(adoptErr, harness.WriteSummary(s.RunDir, s), harness.RemoveRun(c.Out))
	}
	summaryErr := harness.WriteSummary(s.RunDir, s)
	reportErr := harness.UpdateReport(s.RunDir, func(page *report.Data) {
		page.Divergence = harness.DivergenceWarning(s.Divergence)
	})
	deferredErr := harness.UpdateReport(c.Out, func(*report.Data) {})
	return errors.Join(summaryErr, reportErr, deferredErr)
}

// Comparison is the output of a replay with -json.
type Comparison struct {
	// Recorded is the summary that was read from the directory.
	Recorded *harness.Summary `json:"recorded"`
	// Replayed is the summary of the last attempt to repeat the run. With an Answer, it is Answer.Run.
	Replayed *harness.Summary `json:"replayed"`
	// Agree reports whether the trace hashes are equal, or else whether Replayed reproduces the history
	// and the failure. If the recorded run has no trace, because it ran in real time or its process
	// died, Agree reports whether the verdicts are equal.
	Agree bool `json:"agree"`
	// Answer is nil unless the recorded run has failed, and was not repeated exactly.
	Answer *cases.Answer `json:"answer,omitempty"`
}

// Perform repeats the recorded run, compares the two, and shrinks the run if -shrink is set. The
// verdict is that of the new run, or INCONCLUSIVE if it has diverged. A failure that cannot be repeated exactly
// gets an answer instead; see answerReplay.
func (d *Replayer) Perform(ctx context.Context) (checker.Verdict, error) {
	if advice := describeWithheld(d.Options); advice != "" {
		d.Console.Line("warning: %s", advice)
	}
	if d.inspect.IsRequested() {
		return d.replayObserved(ctx)
	}
	recorded := d.recorded
	if d.ShrinkBudget > 0 && recorded.Verdict != checker.FAIL {
		return "", harness.Usagef("-shrink: only failed runs can be shrunk, but the verdict was %s", recorded.Verdict)
	}
	// A user who edits the plan wants to see that very run.
	isFailure := recorded.Verdict == checker.FAIL && !recorded.Edited
	hasCase := exists(filepath.Join(d.ReplayPath, harness.CaseFile))
	// In real time, the system may have changed in a script or a file that its build does not list.
	if d.recordedCase != nil || (isFailure && (d.verifier().hasChanged(recorded) || (d.Wall && hasCase))) {
		a, err := d.answerReplay(ctx)
		if err != nil {
			return "", err
		}
		// Another executable may have the same code, as those of `go test` and `go run` do.
		if !a.IsExact || !a.Run.Reproduces(recorded) || len(d.overrides) > 0 {
			return d.reportAnswer(ctx, a)
		}
	}
	s, err := d.repeatRecorded(ctx)
	if err != nil {
		return "", err
	}
	if isFailure && s.Verdict != checker.FAIL && d.Wall {
		return d.reportAnswer(ctx, cannotTell("the failure did not recur, but the build is unchanged, and timing "+
			"varies in real time; -repeat=20 allows more attempts"))
	}
	if isFailure && s.Verdict != checker.FAIL && hasCase {
		d.Console.Line("the replay diverged although the build seems unchanged")
		a, err := d.answerReplay(ctx)
		if err != nil {
			return "", err
		}
		return d.reportAnswer(ctx, a)
	}
	return d.reportReplay(ctx, s)
}

// reportReplay prints how the run s compares with the recorded one, and shrinks s if -shrink is set.
func (d *Replayer) reportReplay(ctx context.Context, s *harness.Summary) (checker.Verdict, error) {
	result, verdict := d.compare(s)
	if result.Agree && !d.Wall && !exists(filepath.Join(d.ReplayPath, harness.MessagesFile)) {
		if err := harness.AdoptInspection(s, d.ReplayPath, s.RunDir); err != nil {
			return "", err
		}
	}
	if d.JSON {
		return verdict, harness.WriteJSON(d.Stdout, result)
	}
	if err := d.printComparison(result); err != nil {
		return "", err
	}

	f := new(Findings).Add(s)
	if f == nil {
		d.printer().printVerdict(s.Verdict)
		d.printer().printPage(exampleOf(s))
		return verdict, nil
	}
	f.Example.Replay = d.ReplayCommand(d.ReplayPath) // not a replay of the replay
	isSameRun := result.Agree && d.recorded.TraceHash != "" && !d.recorded.Edited
	if isSameRun && exists(filepath.Join(d.ReplayPath, harness.ReportFile)) {
		// Only the recorded report knows what shrinking has shown, and a debugger uses its steps.
		f.Example.Dir = d.ReplayPath
	}
	s.RunDir = d.ReplayPath // store the shrunk run under the recorded one
	shrunk := d.shrinkExample(ctx, *f, s)
	d.printer().printVerdict(checker.Verdict(s.Outcome()))
	d.printer().printEnding(shrunk)
	return verdict, nil
}

// compare compares the run s with the recorded one. The verdict is that of s, or INCONCLUSIVE if it has diverged.
func (d *Replayer) compare(s *harness.Summary) (Comparison, checker.Verdict) {
	recorded := d.recorded
	result := Comparison{Recorded: recorded, Replayed: s}
	result.Agree = recorded.TraceHash == s.TraceHash || s.Reproduces(recorded)
	if recorded.TraceHash == "" {
		result.Agree = recorded.Verdict == s.Verdict
	} else if !result.Agree {
		return result, checker.INCONCLUSIVE
	}
	return result, s.Verdict
}

// answerReplay tells whether the build under test still has the recorded failure.
func (d *Replayer) answerReplay(ctx context.Context) (cases.Answer, error) {
	if d.recordedCase != nil {
		return d.verifier().ask(ctx, d.recordedCase, d.verifier().caseDir(d.ReplayPath))
	}
	return d.verifier().answerFor(ctx, d.ReplayPath, d.recorded)
}

// reportAnswer prints an answer and its run, and shrinks that run if -shrink is set.
func (d *Replayer) reportAnswer(ctx context.Context, a cases.Answer) (checker.Verdict, error) {
	verdict := a.Outcome.Verdict()
	if d.JSON {
		return verdict, harness.WriteJSON(d.Stdout, Comparison{Recorded: d.recorded, Replayed: a.Run, Answer: &a})
	}
	if len(a.Changed) > 0 {
		fmt.Fprintln(d.Stdout, paragraph("changed since the failure: "+strings.Join(a.Changed, ", ")))
	}
	fmt.Fprintln(d.Stdout, paragraph(a.String()))
	if a.Run == nil {
		return verdict, nil
	}
	if err := d.printLogs(a.Run); err != nil {
		return "", err
	}
	if f := new(Findings).Add(a.Run); f != nil {
		d.printer().printEnding(d.shrinkExample(ctx, *f, a.Run))
	} else {
		d.printer().printReplay(exampleOf(a.Run))
		d.printer().printPage(exampleOf(a.Run))
	}
	if a.Outcome == cases.StillFails && d.recordedCase == nil && d.ShrinkBudget > 0 {
		return verdict, copyCase(a.Run.RunDir, lineageOf(d.ReplayPath)...) // the next replay removes the new run
	}
	return verdict, nil
}

// printLogs prints the logs of a run's nodes if -v is set.
func (d *Replayer) printLogs(s *harness.Summary) error {
	if !d.Verbose {
		return nil
	}
	lines, err := harness.ReadLogs(os.DirFS(s.RunDir))
	for _, line := range lines {
		fmt.Fprintln(d.Stdout, line)
	}
	return err
}

// repeatRecorded performs the recorded run until it fails or the attempts are used up, and returns
// the summary of the last attempt. The number of attempts is -repeat. If that flag is not set, a
// failure in real time gets replayTries.
func (d *Replayer) repeatRecorded(ctx context.Context) (s *harness.Summary, err error) {
	recorded := d.recorded
	c := d.Config
	c.Out = filepath.Join(d.ReplayPath, harness.ReplayDir)
	tries := d.Repetitions
	switch {
	case !c.Wall:
		tries = 1
	case recorded.Verdict == checker.FAIL && !d.RepeatGiven:
		tries = replayTries
	}
	if !c.Wall {
		c.Inspection = harness.NewInspection(recorded)
	}

	for try := 1; try <= tries; try++ {
		c.OnProgress = func(p harness.Progress) {
			d.Console.Status(fmt.Sprintf("replay %d of %d, %.0f s", try, tries, p.VirtualS))
		}
		s, err = d.Run(ctx, c)
		if err != nil {
			return nil, err
		}
		// A change of the generator must not make old runs unrepeatable, so fall back to the
		// recorded schedule.
		generated := c.Schedule == "" && recorded.Schedule != ""
		if generated && s.Schedule != recorded.Schedule {
			d.Console.Line("the seed now generates a different plan; replaying the recorded one")
			c.Schedule = recorded.Schedule
			try-- // the attempt does not count
			continue
		}

		d.Console.Done()
		if d.Verbose {
			fmt.Fprintln(d.Stdout, s)
		} else if !d.JSON {
			fmt.Fprintf(d.Stdout, "replayed %s in %.1fs: %s\n", s.Title(), s.WallS, s.Outcome())
		}
		if s.Verdict == checker.FAIL {
			break
		}
	}
	return s, nil
}

// printComparison prints the result of a replay and whether it agrees with the recorded run. With
// -v, the logs of the nodes come first.
func (d *Replayer) printComparison(c Comparison) error {
	w := d.Stdout
	s := c.Replayed
	if err := d.printLogs(s); err != nil {
		return err
	}
	var tally Tally
	tally.Add(s)
	// No single run is expected to have all families.
	maps.DeleteFunc(tally.Faults, func(_ string, n FaultCount) bool { return n.Applied == 0 })
	for _, line := range d.suite().Describe(&tally) {
		fmt.Fprintln(w, paragraph(line))
	}
	d.printAgreement(c)
	return nil
}

// printAgreement prints whether a replay agrees with the recorded run, and otherwise their first difference.
func (d *Replayer) printAgreement(c Comparison) {
	w := d.Stdout
	recorded := c.Recorded
	s := c.Replayed
	switch {
	case recorded.TraceHash == "":
		fmt.Fprintf(w,
			"the recorded verdict was %s; there is no trace to compare, because the run used real time or "+
				"did not finish\n", recorded.Verdict)
	case c.Agree && recorded.TraceHash != s.TraceHash:
		fmt.Fprintln(w, "the histories agree: the replay has the operations, faults and verdict of the recorded run\n"+
			"The traces differ in details that clients do not observe, such as addresses or the shutdown.")
	case c.Agree:
		fmt.Fprintln(w, "the traces agree: the replay is identical to the recorded run")
	default:
		if d.inspect.Debugs {
			fmt.Fprintln(w, "a session that kills the process or changes a variable makes the replay diverge")
		}
		fmt.Fprintf(w, "replay diverged: the recorded run had verdict %s and trace %s\n"+
			"The code, Go version or schedule has changed, or the simulation is not deterministic.\n",
			recorded.Verdict, recorded.TraceHash)
		if err := printDifference(w, os.DirFS(d.ReplayPath), os.DirFS(s.RunDir)); err != nil {
			fmt.Fprintf(w, "cannot find the first difference: %v\n", err)
		}
	}
}
