package search

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/cases"
	"ordeal/harness/known"
	"ordeal/harness/runs"
)

// scriptedBuild is an Executor whose runs have the failures that a function names. A name in parentheses is
// that of a known failure, whose rule has the name "rule". "error" makes the run return an error.
type scriptedBuild struct {
	// name serves as the hash of the build.
	name     string
	failures func(c runs.Config) []string
	// trace is the hash of the trace of all runs.
	trace string
	// runs lists the runs so far.
	runs   []runs.Config
	closed bool
}

// errScripted is the error of a run with the failure "error".
var errScripted = runs.Usagef("no executable")

// Run implements runs.Executor.
func (b *scriptedBuild) Run(_ context.Context, c runs.Config) (*runs.Summary, error) {
	b.runs = append(b.runs, c)
	s := &runs.Summary{Verdict: checker.OK, VirtualS: 10, ProcessorS: 2, WallS: 2, TraceHash: b.trace}
	for _, name := range b.failures(c) {
		if name == "error" {
			return nil, errScripted
		}
		f := known.Failure{Symptom: strings.Trim(name, "()"), Follows: strings.HasPrefix(name, "no ")}
		f.Name = name
		f.Status = known.StatusNew
		if name != f.Symptom {
			f.Status = known.StatusKnown
			f.Rules = []string{"rule"}
		}
		s.Verdict = checker.FAIL
		s.Failures = append(s.Failures, f)
		s.Kind = s.Failures[0].Symptom
	}
	return s, nil
}

// Close implements io.Closer.
func (b *scriptedBuild) Close() error {
	b.closed = true
	return nil
}

// failsWhen returns a build whose runs have the failures if they satisfy a condition.
func failsWhen(name string, condition func(runs.Config) bool, failures ...string) *scriptedBuild {
	return &scriptedBuild{name: name, failures: func(c runs.Config) []string {
		if condition(c) {
			return failures
		}
		return nil
	}}
}

// Conditions of failsWhen.
func anyRun(runs.Config) bool      { return true }
func isAttempt(c runs.Config) bool { return c.SecondSeed != 0 }
func isWhole(c runs.Config) bool   { return !isAttempt(c) && c.Clients > 1 }
func isShrunk(c runs.Config) bool  { return !isAttempt(c) && c.Clients == 1 }

// fixedBuild returns a build without failures.
func fixedBuild() *scriptedBuild { return failsWhen("fixed", anyRun) }

// searcherOf returns a searcher for a build. Its system has the options -bin, -sync and -size.
func searcherOf(b *scriptedBuild) *Searcher {
	d := New("scripted", runs.Config{})
	d.Defaults = map[string]string{"bin": "", "size": "small", "sync": "always"}
	d.ShrinkBudget = DefaultShrink
	d.Console = NewConsole(io.Discard)
	d.Stdout = io.Discard
	d.Out = ""
	d.Executor = b
	d.Workers = 1
	d.BuildOptions = []string{"bin"}
	d.Build.Files = []runs.BuildFile{{Path: b.name, Hash: b.name}}
	return d
}

// failedDir is the directory of a failed run.
type failedDir struct {
	t    *testing.T
	path string
	// config is that of the run.
	config runs.Config
}

// recordFailure returns the directory of a run of a build named "old". change may be nil.
func recordFailure(t *testing.T, change func(*runs.Config), failures ...string) failedDir {
	c := runs.Config{Seed: 1, Options: map[string]string{"bin": "old"}}.WithDefaults()
	if change != nil {
		change(&c)
	}
	dir := failedDir{t: t, path: filepath.Join(t.TempDir(), "run"), config: c}
	dir.record(c, "" /* subdirectory */, "old", failures)
	return dir
}

// record writes a run of the named build to a subdirectory.
func (dir failedDir) record(c runs.Config, subdirectory, build string, failures []string) {
	b := failsWhen(build, anyRun, failures...)
	b.trace = "recorded"
	c.Out = filepath.Join(dir.path, subdirectory)
	_, err := searcherOf(b).Run(dir.t.Context(), c)
	require.NoError(dir.t, err)
}

// shrunkTo adds a shrunk run of the named build.
func (dir failedDir) shrunkTo(build string, failures ...string) failedDir {
	c := dir.config
	c.Clients = 1
	dir.record(c, runs.ShrunkDir, build, failures)
	return dir
}

// lossCase returns a case of the failure "loss", with the given failures in 40 attempts.
func lossCase(failures int) *cases.Case {
	c := &cases.Case{Failure: cases.FailureID{Symptom: "loss"}, Rate: cases.Rate{Failures: failures, Attempts: 40}}
	c.Config = runs.Config{Seed: 1}.WithDefaults()
	return c
}

// withCase adds a case, with the terms and the untested failures of the runs so far.
func (dir failedDir) withCase(c *cases.Case) failedDir {
	recorded, err := runs.ReadSummary(dir.path)
	require.NoError(dir.t, err)
	failed := failedRunsOf(dir.path, recorded)
	unmeasured, err := cases.Unmeasured(failed[0], failed[len(failed)-1])
	require.NoError(dir.t, err)
	c.Terms, c.Untested = unmeasured.Terms, unmeasured.Untested
	c.Wall = dir.config.Wall
	require.NoError(dir.t, c.Write(filepath.Join(dir.path, runs.CaseFile)))
	return dir
}

// readCase returns the case in a subdirectory.
func (dir failedDir) readCase(subdirectory string) *cases.Case {
	c, err := cases.Read(filepath.Join(dir.path, subdirectory, runs.CaseFile))
	require.NoError(dir.t, err)
	return c
}

// searcher returns a searcher for a build, in the kind of time of the run. old is the kept build, or nil.
func (dir failedDir) searcher(b, old *scriptedBuild) *Searcher {
	d := searcherOf(b)
	d.Wall = dir.config.Wall
	if old != nil {
		d.OpenBuild = func(runs.Build, map[string]string) (runs.Executor, error) { return old, nil }
	}
	return d
}

// verify returns the answer for a build.
func (dir failedDir) verify(b, old *scriptedBuild) cases.Answer {
	a, err := dir.searcher(b, old).Verify(dir.t.Context(), dir.path)
	require.NoError(dir.t, err)
	return a
}

func inRealTime(c *runs.Config) { c.Wall = true }

func TestWhichRunsShowThatAFailureRemains(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		build *scriptedBuild
		want  string
		runs  int
	}{
		"shrunk run":                {failsWhen("new", isShrunk, "loss"), "still fails: the recorded seed", 2},
		"attempt":                   {failsWhen("new", isAttempt, "loss"), "still fails: attempt 1", 3},
		"whole run":                 {failsWhen("new", isWhole, "loss"), "still fails: the recorded seed", 2},
		"none":                      {fixedBuild(), "fixed: 20 attempts passed", 22},
		"another":                   {failsWhen("new", isShrunk, "panic"), "had another: panic", 23},
		"another, in the whole run": {failsWhen("new", isWhole, "panic"), "had another: panic", 23},
		"another, same build":       {failsWhen("old", isAttempt, "panic"), "cannot tell: the failure did not recur, but", 0},
		"same build":                {failsWhen("old", anyRun), "executables and settings are unchanged", 22},
	} {
		dir := recordFailure(t, nil, "loss").shrunkTo("old", "loss").withCase(lossCase(40))
		a := dir.verify(c.build, nil /* old */)
		require.Contains(t, a.String(), c.want, name)
		require.NotContains(t, a.Reason, "other failures", name)
		require.Empty(t, a.NowKnown, name)
		if c.runs > 0 {
			require.Len(t, c.build.runs, c.runs, name)
		}
		require.Equal(t, name == "none", a.Outcome == cases.Fixed, name)
		require.True(t, c.build.runs[0].FailedOnly)
		require.Equal(t, a.Run != nil, runs.Exists(filepath.Join(dir.path, runs.ReplayDir)), name)
		require.NotEqual(t, "old", c.build.runs[0].Options["bin"], "the recorded build is not selected")
		_, err := os.Stat(filepath.Join(dir.path, runs.ReplayDir, runs.CaseFile))
		require.Equal(t, a.Outcome == cases.StillFails, err == nil, name)
	}
}

func TestWhenABuildCountsAsChanged(t *testing.T) {
	t.Parallel()
	dir := recordFailure(t, nil, "loss").withCase(lossCase(40))
	same := failsWhen("old", anyRun)
	d := dir.searcher(same, nil /* old */)
	d.given = []string{"sync"}
	d.Options = map[string]string{"sync": "never"}
	a, err := d.Verify(t.Context(), dir.path)
	require.NoError(t, err)
	require.Equal(t, cases.Fixed, a.Outcome)
	require.Len(t, same.runs, 21)

	same = failsWhen("old", anyRun)
	wall := recordFailure(t, inRealTime, "loss").shrunkTo("old", "loss").withCase(lossCase(40))
	require.Regexp(t, "^fixed: .*has seen no change", wall.verify(same, nil /* old */).String())
	require.Len(t, same.runs, 21, "a shrunk seed means little in real time")
	d = wall.searcher(same, nil /* old */)
	d.Build.Terms = new(runs.Terms) // the system depends on nothing else
	a, err = d.Verify(t.Context(), wall.path)
	require.NoError(t, err)
	require.Equal(t, cases.CannotTell, a.Outcome)
	require.Equal(t, cases.StillFails, dir.verify(failsWhen("old", isAttempt, "loss"), nil /* old */).Outcome)
}

func TestOnlyAFailedRunCanBeVerified(t *testing.T) {
	t.Parallel()
	_, err := searcherOf(fixedBuild()).Verify(t.Context(), recordFailure(t, nil).path)
	require.ErrorContains(t, err, "holds no failure")
}

func TestErrorsAreNoAnswer(t *testing.T) {
	t.Parallel()
	dir := recordFailure(t, nil, "loss").shrunkTo("old", "loss").withCase(lossCase(40))
	for _, condition := range []func(runs.Config) bool{isShrunk, isAttempt, isWhole} {
		b := failsWhen("new", condition, "error")
		_, err := dir.searcher(b, nil /* old */).Verify(t.Context(), dir.path)
		require.ErrorIs(t, err, errScripted)
		require.True(t, condition(b.runs[len(b.runs)-1]), "no run follows the error")
	}
}

func TestFailuresThatShrinkingHasLostAreNotFixed(t *testing.T) {
	t.Parallel()
	dir := recordFailure(t, nil, "loss", "gap", "(old)", "no reads").withCase(lossCase(40))
	require.NotContains(t, dir.verify(fixedBuild(), nil /* old */).Reason, "other failures")
	dir.shrunkTo("old", "loss").withCase(lossCase(40))
	require.Regexp(t, "^fixed: .*other failures: gap$", dir.verify(fixedBuild(), nil /* old */).String())
	require.NotContains(t, dir.verify(failsWhen("new", isAttempt, "panic"), nil /* old */).Reason, "other failures")

	dir = recordFailure(t, nil, "gap", "loss").shrunkTo("old", "loss").withCase(lossCase(40))
	require.Contains(t, dir.verify(fixedBuild(), nil /* old */).String(), "cannot tell: its case tests only another")
}

func TestFailureThatARuleNowExplains(t *testing.T) {
	t.Parallel()
	withRule := func(name string) func(*runs.Config) {
		return func(c *runs.Config) { c.Known = []known.Rule{{Name: name, Pattern: "unused"}} }
	}
	inAttempts := func(failure string) *scriptedBuild { return failsWhen("new", isAttempt, failure) }
	exact := func(failure string) *scriptedBuild {
		b := failsWhen("new", anyRun, failure)
		b.trace = "recorded"
		return b
	}
	for name, c := range map[string]struct {
		dir   failedDir
		build *scriptedBuild
		want  known.Status
	}{
		"same trace":   {recordFailure(t, withRule("rule"), "loss"), exact("(loss)"), known.StatusKnown},
		"added rule":   {recordFailure(t, withRule("other"), "loss"), inAttempts("(loss)"), known.StatusKnown},
		"old rule":     {recordFailure(t, withRule("rule"), "loss"), inAttempts("(loss)"), ""},
		"still new":    {recordFailure(t, nil, "loss"), exact("loss"), ""},
		"known before": {recordFailure(t, nil, "(loss)"), exact("(loss)"), ""},
	} {
		a := c.dir.withCase(lossCase(40)).verify(c.build, nil /* old */)
		require.NotNil(t, a.Run, name)
		require.Equal(t, c.want, a.NowKnown, name)
	}
}

func TestRunWithoutACase(t *testing.T) {
	t.Parallel()
	for _, change := range []func(*runs.Config){nil, inRealTime} {
		dir := recordFailure(t, change, "loss")
		require.Contains(t, dir.verify(fixedBuild(), nil /* old */).Reason, "but the run has no case, and the build")
		require.Contains(t, dir.verify(failsWhen("new", isAttempt, "panic"), nil /* old */).Reason, "had another")
		b := failsWhen("new", isAttempt, "loss")
		require.Equal(t, cases.StillFails, dir.verify(b, nil /* old */).Outcome)
	}

	dir := recordFailure(t, nil, "loss")
	require.Contains(t, dir.verify(fixedBuild(), failsWhen("old", anyRun)).Reason, "no longer repeats the run")
	ctx, cancel := context.WithCancel(t.Context())
	old := failsWhen("old", func(runs.Config) bool { cancel(); return true }, "loss")
	b := fixedBuild()
	a, err := dir.searcher(b, old).Verify(ctx, dir.path)
	require.NoError(t, err)
	require.Contains(t, a.String(), "cannot tell: it was interrupted before the run had a case")
	require.Len(t, b.runs, 1)
}

func TestWhichCasesAreMadeAgain(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change   func(*runs.Config)
		failures int
		effort   time.Duration
		want     bool
	}{
		"good":              {failures: 10},
		"weak":              {failures: 2, want: true},
		"weak despite time": {failures: 2, effort: lateCaseBudget},
		"good in real time": {change: inRealTime, failures: 40},
		"weak in real time": {change: inRealTime, failures: 10, want: true},
	} {
		existing := lossCase(c.failures)
		existing.Effort = c.effort
		dir := recordFailure(t, c.change, "loss").withCase(existing)
		old := failsWhen("old", anyRun, "loss")
		dir.verify(failsWhen("new", isAttempt, "loss"), old)
		require.Equal(t, c.want, old.closed, name)
		require.Equal(t, c.want, dir.readCase("").Rate != existing.Rate, name)
	}

	dir := recordFailure(t, nil, "loss").withCase(lossCase(3))
	require.Equal(t, cases.Fixed, dir.verify(fixedBuild(), nil /* old */).Outcome, "a weak case is better than none")
}

func TestCaseIsMadeOnTheBuildThatFailed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		dir    failedDir
		effort time.Duration
		// repeated counts the runs before the first attempt of the case. -1 stands for shrinking.
		repeated int
	}{
		"shrunk":                  {recordFailure(t, nil, "loss").shrunkTo("old", "loss"), ensuredCaseBudget, 2},
		"not shrunk":              {recordFailure(t, nil, "loss"), ensuredCaseBudget, -1},
		"shrunk on another build": {recordFailure(t, nil, "loss").shrunkTo("older", "loss"), ensuredCaseBudget, -1},
		"real time":               {recordFailure(t, inRealTime, "loss"), lateCaseBudget, 0},
	} {
		b := failsWhen("old", anyRun, "loss")
		d := c.dir.searcher(b, nil /* old */)
		d.Subject.Name = "server"
		require.NoError(t, d.EnsureCase(t.Context(), c.dir.path), name)
		require.Equal(t, c.effort, c.dir.readCase("").Effort, name)
		require.Equal(t, d.Subject, b.runs[0].Subject, "no file has this field")
		if repeated := slices.IndexFunc(b.runs, isAttempt); c.repeated >= 0 {
			require.Equal(t, c.repeated, repeated, name)
		} else {
			require.Greater(t, repeated, 2, name)
		}
		if !d.Wall {
			require.Equal(t, c.dir.readCase(""), c.dir.readCase(runs.ShrunkDir), name)
		}

		b.runs = nil
		require.NoError(t, d.EnsureCase(t.Context(), c.dir.path))
		require.Empty(t, b.runs, "it has a case")
	}

	dir := recordFailure(t, nil, "loss").shrunkTo("old", "loss")
	err := dir.searcher(failsWhen("old", isWhole, "loss"), nil /* old */).EnsureCase(t.Context(), dir.path)
	require.ErrorContains(t, err, "no longer repeats")
}

// TestLateCaseHasTheRecordedFaults uses a build whose runs return no schedule, like those that have died.
func TestLateCaseHasTheRecordedFaults(t *testing.T) {
	t.Parallel()
	const schedule = "+0.000s for 1.000s kill all\n"
	dir := recordFailure(t, nil, "loss").shrunkTo("old", "loss")
	for _, path := range []string{dir.path, filepath.Join(dir.path, runs.ShrunkDir)} {
		s, err := runs.ReadSummary(path)
		require.NoError(t, err)
		s.Schedule = schedule
		require.NoError(t, runs.WriteSummary(path, s))
		require.NoError(t, os.WriteFile(filepath.Join(path, runs.ScheduleFile), []byte(schedule), 0o644))
	}
	require.NoError(t, dir.searcher(failsWhen("old", anyRun, "loss"), nil /* old */).EnsureCase(t.Context(), dir.path))
	require.Equal(t, schedule, dir.readCase("").Plan.String())
}

func TestBetterCaseIsKept(t *testing.T) {
	t.Parallel()
	dir := recordFailure(t, nil, "loss").withCase(lossCase(10))
	worse := lossCase(5)
	worse.Effort = time.Hour
	for _, c := range []struct {
		saved    *cases.Case
		failures int
		effort   time.Duration
	}{{worse, 10, time.Hour}, {lossCase(30), 30, 0}} {
		kept, err := saveCase(c.saved, dir.path)
		require.NoError(t, err)
		require.Equal(t, c.failures, kept.Rate.Failures)
		require.Equal(t, c.effort, dir.readCase("").Effort)
	}
	require.NoError(t, copyCase(dir.path, filepath.Join(dir.path, "missing")))
	require.NoError(t, copyCase(t.TempDir(), dir.path))
}

func TestEditedShrunkRunIsNotRepeated(t *testing.T) {
	t.Parallel()
	dir := recordFailure(t, nil, "loss").shrunkTo("old", "loss").withCase(lossCase(40))
	shrunk, err := runs.ReadSummary(filepath.Join(dir.path, runs.ShrunkDir))
	require.NoError(t, err)
	shrunk.Schedule = "+2s for 1s kill all\n"
	require.NoError(t, runs.WriteSummary(filepath.Join(dir.path, runs.ShrunkDir), shrunk))
	schedule := filepath.Join(dir.path, runs.ShrunkDir, runs.ScheduleFile)
	require.NoError(t, os.WriteFile(schedule, []byte("+1s for 1s kill all\n"), 0o644))
	require.Equal(t, cases.Fixed, dir.verify(failsWhen("new", isShrunk, "loss"), nil /* old */).Outcome)
}

func TestRunWithOtherOptionsIsNotRepeated(t *testing.T) {
	t.Parallel()
	dir := recordFailure(t, func(c *runs.Config) { c.Options["sync"] = "never" }, "loss")
	recorded, err := runs.ReadSummary(dir.path)
	require.NoError(t, err)
	b := failsWhen("new", anyRun, "loss")
	s, err := searcherOf(b).verifier().runSeedOf(t.Context(), recorded, "" /* out */)
	require.NoError(t, err)
	require.Nil(t, s)
}

func TestSeedProvesNothingWithoutATrace(t *testing.T) {
	t.Parallel()
	recorded, err := runs.ReadSummary(recordFailure(t, nil, "loss").path)
	require.NoError(t, err)
	recorded.TraceHash = "" // the process has died
	d := searcherOf(failsWhen("new", anyRun, "panic"))
	a, err := d.verifier().answerFor(t.Context(), recorded.RunDir, recorded)
	require.NoError(t, err)
	require.Equal(t, cases.CannotTell, a.Outcome)

	d.Wall = true
	recorded.Config.Wall = true
	s, err := d.verifier().runSeedOf(t.Context(), recorded, "" /* out */)
	require.NoError(t, err)
	require.Nil(t, s)
}

func TestCaseHasTheRecordedPlanAndIsInTheReport(t *testing.T) {
	t.Parallel()
	dir := recordFailure(t, nil, "loss")
	require.NoError(t, os.WriteFile(filepath.Join(dir.path, runs.ScheduleFile), []byte("+0s for 1s kill all\n"), 0o644))
	var data bytes.Buffer
	require.NoError(t, report.Encode(&data, report.Data{Verdict: checker.FAIL, History: new(checker.History)}))
	require.NoError(t, os.WriteFile(filepath.Join(dir.path, runs.ReportDataFile), data.Bytes(), 0o644))

	// Like a process that has died, this build returns no plan.
	b := failsWhen("old", func(c runs.Config) bool { return strings.Contains(c.Schedule, "kill") }, "loss")
	require.NoError(t, dir.searcher(b, nil /* old */).EnsureCase(t.Context(), dir.path))
	made := dir.readCase("")
	require.Len(t, made.Plan.Schedule, 1)
	page, err := os.ReadFile(filepath.Join(dir.path, runs.ReportFile))
	require.NoError(t, err)
	require.Contains(t, string(page), made.Rate.String())
}

func TestAllPathsGiveOneAnswer(t *testing.T) {
	t.Parallel()
	dir := recordFailure(t, nil, "loss").shrunkTo("old", "loss")
	shrunk := filepath.Join(dir.path, runs.ShrunkDir)
	// The case has the original run even if it is made of the shrunk one.
	require.NoError(t, searcherOf(failsWhen("old", anyRun, "loss")).EnsureCase(t.Context(), shrunk))
	alone := t.TempDir()
	require.NoError(t, os.CopyFS(alone, os.DirFS(shrunk)))
	isNewSeed := func(c runs.Config) bool { return c.Seed > 1 && c.Clients > 1 }
	for _, c := range []struct {
		build *scriptedBuild
		// option is overridden, unless it is "".
		option string
		want   string
	}{
		{fixedBuild(), "", "^fixed"},
		{failsWhen("new", isWhole, "loss"), "", "^still fails"},
		{failsWhen("new", isShrunk, "loss"), "", "^still fails"},
		{failsWhen("new", isNewSeed, "loss"), "", "^still fails"},
		{failsWhen("old", anyRun), "", "^cannot tell.* unchanged"},
		{failsWhen("old", anyRun), "bin", "^cannot tell.* unchanged"},
		{failsWhen("old", anyRun), "sync", "^fixed"},
		{fixedBuild(), "size", "^cannot tell.* -size differs"},
	} {
		d := searcherOf(c.build)
		d.TestOptions = []string{"size"}
		if c.option != "" {
			d.given = []string{c.option}
			d.Options = map[string]string{c.option: "other"}
		}
		ofFile, err := d.verifier().ask(t.Context(), dir.readCase(""), "" /* out */)
		require.NoError(t, err)
		require.Regexp(t, c.want, ofFile.String())
		for _, path := range []string{dir.path, shrunk, alone} {
			a, err := d.Verify(t.Context(), path)
			require.NoError(t, err)
			require.Equal(t, ofFile.String(), a.String(), path)
			require.True(t, path == alone || ofFile.ProcessorS == a.ProcessorS, "no run is repeated twice")
		}
	}
}

func TestOtherFailureIsSoughtOnTheUnfixedBuild(t *testing.T) {
	t.Parallel()
	c := lossCase(40)
	c.Search.Nemesis = "kill"
	dir := recordFailure(t, nil, "loss").withCase(c)
	isOneNewSeed := func(c runs.Config) bool { return c.Seed%1000 == 3 }
	isRare := func(c runs.Config) bool { return c.Options["bin"] == "old" && c.SecondSeed == 5 }
	verify := func(old *scriptedBuild) string {
		return dir.verify(failsWhen("new", isOneNewSeed, "panic"), old).String()
	}
	require.Regexp(t, "^fixed: .*both builds have other failures: panic", verify(failsWhen("old", isRare, "panic")))
	require.Regexp(t, "^cannot tell: .*another: panic", verify(failsWhen("old", anyRun, "loss")))
	require.Regexp(t, "^cannot tell: .*another: panic", verify(nil /* old */))
}
