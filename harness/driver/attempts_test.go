package driver

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/cases"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
)

// failsInAttempt returns a build whose nth run has a failure, as have the next repetitions of that run.
func failsInAttempt(n, repetitions int, failure string) *scriptedBuild {
	b := &scriptedBuild{name: "new"}
	b.failures = func(c harness.Config) []string {
		if len(b.runs) < n || c.SecondSeed != b.runs[n-1].SecondSeed || repetitions < 0 {
			return nil
		}
		repetitions--
		return []string{failure}
	}
	return b
}

func TestFailedAttemptIsSaved(t *testing.T) {
	t.Parallel()
	const late = serialAttempts + 3
	for name, c := range map[string]struct {
		build *scriptedBuild
		wall  bool
		// runs counts all runs, and written those that have written files.
		runs, written int
		diverges      bool
	}{
		"early":                   {build: failsInAttempt(2, 1, "loss"), runs: 2, written: 2},
		"late":                    {build: failsInAttempt(late, 1, "loss"), runs: late + 1, written: serialAttempts + 1},
		"not repeatable":          {failsInAttempt(late, 0, "loss"), false, late + 1, serialAttempts + 1, true},
		"another, not repeatable": {failsInAttempt(2, 0, "panic"), false, 22, serialAttempts + 1, true},
		"late in real time":       {build: failsInAttempt(late, 1, "loss"), wall: true, runs: late, written: late},
		"another in real time":    {build: failsInAttempt(2, 1, "panic"), wall: true, runs: 21, written: 21},
	} {
		d := driverOf(c.build)
		d.Wall = c.wall
		asked := lossCase(40)
		asked.Wall = c.wall
		out := filepath.Join(t.TempDir(), "replay")
		a, err := d.verifier().ask(t.Context(), asked, out)
		require.NoError(t, err)
		require.Len(t, c.build.runs, c.runs, name)
		require.Len(t, xslices.Filter(c.build.runs, func(c harness.Config) bool { return c.Out == out }), c.written, name)
		require.True(t, c.build.runs[0].FailedOnly)

		saved, err := harness.ReadSummary(out)
		require.NoError(t, err, name)
		require.Equal(t, checker.FAIL, saved.Verdict, name)
		require.Equal(t, a.Run.Config.SecondSeed, saved.Config.SecondSeed, name)
		require.Equal(t, out, a.Run.RunDir, name)
		require.Equal(t, c.diverges, saved.Divergence != "", name)
	}
}

func TestEarlierFailureDoesNotStandForALaterOne(t *testing.T) {
	t.Parallel()
	b := new(scriptedBuild)
	b.failures = func(harness.Config) []string {
		if len(b.runs) <= serialAttempts {
			return []string{"(old)"}
		}
		return []string{"loss"}
	}
	out := t.TempDir()
	_, err := driverOf(b).verifier().ask(t.Context(), lossCase(40), out)
	require.NoError(t, err)
	saved, err := harness.ReadSummary(out)
	require.NoError(t, err)
	require.Equal(t, "loss", saved.Kind)

	b = failsInAttempt(1, 1, "loss")
	a, err := driverOf(b).verifier().ask(t.Context(), lossCase(40), "" /* out */)
	require.NoError(t, err)
	require.Equal(t, StillFails, a.Outcome)
	require.Len(t, b.runs, 1, "no files are needed")
	require.Equal(t, "3 attempts (not counted: 2 that tested nothing)", Answer{Attempts: 5, Passes: 3}.describePasses())
	require.Equal(t, "3 attempts", Answer{Attempts: 3, Passes: 3}.describePasses())
}

func TestOptionsOfACase(t *testing.T) {
	t.Parallel()
	type options = map[string]string
	never := options{"sync": "never"}
	for name, c := range map[string]struct {
		inCase, inDriver options
		perRun           bool
		overrides        []string
		want             options
		unusable         string
	}{
		"equal":             {inCase: never, inDriver: never, want: never},
		"another build":     {inDriver: options{"bin": "new"}, want: options{"bin": "new"}},
		"unknown":           {inCase: options{"color": "red"}, unusable: "unknown option -color"},
		"only in the case":  {inCase: never, unusable: "needs -sync=never"},
		"another value":     {inCase: never, inDriver: options{"sync": "2s"}, unusable: "needs -sync=never"},
		"empty in driver":   {inDriver: options{"sync": ""}, unusable: "needs -sync=always"},
		"for each run":      {inCase: never, perRun: true, want: never},
		"default, each run": {inDriver: never, perRun: true, want: options{"sync": "always"}},
		"not for each run":  {inCase: options{"size": "big"}, perRun: true, unusable: "needs -size=big"},
		"overridden":        {inCase: options{"sync": "2s"}, inDriver: never, overrides: []string{"sync"}, want: never},
		"back to default":   {inCase: never, overrides: []string{"sync"}, want: options{}},
	} {
		d := driverOf(fixedBuild())
		d.Options = c.inDriver
		d.overrides = c.overrides
		if c.perRun {
			d.RunOptions = []string{"sync"}
		}
		asked := lossCase(40)
		asked.Options = c.inCase
		timeline, unusable := d.verifier().timelineFor(asked)
		require.Equal(t, c.unusable == "", unusable == "", "%s: %s", name, unusable)
		require.Contains(t, unusable, c.unusable, name)
		if unusable == "" {
			require.Equal(t, c.want, timeline.Options, name)
		}
	}
}

func TestCaseRunsAsTheDriverDemands(t *testing.T) {
	t.Parallel()
	d := driverOf(fixedBuild())
	d.Known = []known.Rule{{Pattern: "current"}}
	d.Subject.Version = "v2"
	c := lossCase(40)
	c.Known = []known.Rule{{Pattern: "recorded"}}
	timeline, _ := d.verifier().timelineFor(c)
	require.Equal(t, d.Known, timeline.Known)
	require.Equal(t, d.Subject, timeline.Subject)

	c.Options = map[string]string{"bin": "old", "sync": "never"}
	require.Equal(t, map[string]string{"sync": "never"}, d.verifier().caseOptions(c.Options))
	require.Len(t, c.Options, 2)
	d.RunOptions = []string{"sync"}
	d.Executor = nil
	_, unusable := d.verifier().timelineFor(c)
	require.Contains(t, unusable, "needs -sync=never", "this process has only one system")

	c.Wall = true
	a, err := d.verifier().ask(t.Context(), c, "" /* out */)
	require.NoError(t, err)
	require.Contains(t, a.String(), "cannot tell: the case needs real time")
}

// corpusSearch returns a search of a build, whose corpus has the cases "a" and "b".
func corpusSearch(t *testing.T, b *scriptedBuild) *search {
	d := driverOf(b)
	d.Out = t.TempDir()
	d.Seeds = 5
	d.corpus = []corpusCase{{Case: lossCase(40), path: "a.yaml"}, {Case: lossCase(40), path: "b.yaml"}}
	return newSearch(d, new(Results), noSeries{})
}

func TestResultsOfTheCorpus(t *testing.T) {
	t.Parallel()
	untilFail := func(s *search) { s.untilFail = true }
	for name, c := range map[string]struct {
		failure string
		change  func(*search)
		// kind is that of the run of the first case.
		kind          string
		ends          bool
		runs, planned int
	}{
		"recurs":             {failure: "loss", kind: "loss", runs: 2, planned: 7},
		"ends the search":    {failure: "loss", change: untilFail, kind: "loss", ends: true, runs: 1, planned: 1},
		"new failure":        {failure: "panic", kind: "panic", runs: 2, planned: 7},
		"now known":          {failure: "(loss)", change: untilFail, kind: "case a has no answer", runs: 2, planned: 7},
		"another known":      {failure: "(old)", kind: "case a has no answer", runs: 2, planned: 7},
		"of another system":  {"loss", func(s *search) { s.corpus[1].Program = "ordeal test etcd" }, "loss", false, 1, 6},
		"known, as expected": {"(loss)", func(s *search) { s.corpus[0].Failure.Known = "(loss)" }, "loss", false, 2, 7},
		"on the base": {
			failure: "loss", kind: "loss", runs: 2, planned: 7,
			change: func(s *search) { untilFail(s); s.Base = failsWhen("base", anyRun, "loss") },
		},
	} {
		s := corpusSearch(t, failsWhen("new", anyRun, c.failure))
		if c.change != nil {
			c.change(s)
		}
		ends, err := s.runCorpus(t.Context())
		require.NoError(t, err)
		require.Equal(t, c.ends, ends, name)
		require.Equal(t, []int{c.runs, c.runs, c.planned}, []int{s.verdicts.Count(), len(s.caseNotes), s.planned}, name)
		saved, err := harness.ReadSummary(s.verifier().caseDir("a.yaml"))
		require.NoError(t, err, name)
		require.Equal(t, c.kind, saved.Kind, name)
		require.Equal(t, c.kind == "loss", exists(filepath.Join(s.verifier().caseDir("a.yaml"), harness.CaseFile)), name)
	}
}

func TestCorpusWithoutDirectories(t *testing.T) {
	t.Parallel()
	for _, failure := range []string{"loss", "(old)"} {
		b := failsWhen("new", anyRun, failure)
		s := corpusSearch(t, b)
		s.Out = ""
		_, err := s.runCorpus(t.Context())
		require.NoError(t, err)
		require.Empty(t, b.runs[0].Out)
		require.NoFileExists(t, harness.CaseFile)
	}
}

func TestCorpusEndsAtAnErrorOrASignal(t *testing.T) {
	t.Parallel()
	b := failsWhen("new", anyRun, "error")
	_, err := corpusSearch(t, b).runCorpus(t.Context())
	require.ErrorContains(t, err, "case a.yaml")

	ctx, cancel := context.WithCancel(t.Context())
	ends, err := corpusSearch(t, failsWhen("new", func(harness.Config) bool { cancel(); return false })).runCorpus(ctx)
	require.NoError(t, err)
	require.True(t, ends)
}

func TestFilesOfTheCorpus(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "loss.yaml")
	require.NoError(t, lossCase(40).Write(file))
	for _, name := range []string{".gitkeep", "README.md"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o644))
	}
	load := func(defaultPath string, args ...string) (int, error) {
		d := driverOf(fixedBuild())
		d.SetDefault("cases", defaultPath)
		require.NoError(t, d.FlagSet.Parse(args))
		if strings.HasSuffix(defaultPath, "replay") {
			d.ReplayPath = dir
		}
		d.corpus = []corpusCase{{Case: new(cases.Case)}}
		err := d.verifier().loadCorpus()
		return len(d.corpus), err
	}
	missing := filepath.Join(dir, "missing")
	for _, c := range []struct {
		defaultPath string
		args        []string
		want        int
	}{
		{defaultPath: dir, want: 1},
		{defaultPath: missing, args: []string{"-cases=" + file}, want: 1},
		{defaultPath: missing, args: []string{"-cases=" + missing}},
		{defaultPath: "replay", args: []string{"-cases=" + dir}},
	} {
		n, err := load(c.defaultPath, c.args...)
		require.NoError(t, err, c)
		require.Equal(t, c.want, n, c)
	}
	_, err := load(filepath.Join(file, "cases"))
	require.ErrorContains(t, err, "not a directory")
}

// waitingBuild is an Executor whose first late attempt lasts until it is canceled. The next one calls second.
type waitingBuild struct {
	runs   *atomic.Int64
	second func() checker.Verdict
}

// Run implements harness.Executor.
func (b waitingBuild) Run(ctx context.Context, _ harness.Config) (*harness.Summary, error) {
	switch b.runs.Add(1) {
	case serialAttempts + 1:
		<-ctx.Done()
		return nil, ctx.Err()
	case serialAttempts + 2:
		return &harness.Summary{Verdict: b.second(), Kind: "loss"}, nil
	}
	return &harness.Summary{Verdict: checker.OK}, nil
}

func TestFailureOrSignalCancelsOtherAttempts(t *testing.T) {
	t.Parallel()
	d := driverOf(fixedBuild())
	d.Workers = 2
	d.Executor = waitingBuild{new(atomic.Int64), func() checker.Verdict { return checker.FAIL }}
	a, err := d.verifier().ask(t.Context(), lossCase(40), "" /* out */)
	require.NoError(t, err)
	require.Equal(t, StillFails, a.Outcome)

	ctx, cancel := context.WithCancel(t.Context())
	d.Executor = waitingBuild{new(atomic.Int64), func() checker.Verdict {
		cancel()
		return checker.OK
	}}
	_, err = d.verifier().ask(ctx, lossCase(40), "" /* out */)
	require.ErrorIs(t, err, context.Canceled)
}

func TestRepeatLiftsTheBudget(t *testing.T) {
	t.Parallel()
	d := driverOf(fixedBuild())
	d.ReplayPath = "run"
	require.NoError(t, d.FlagSet.Parse([]string{"-repeat=500"}))
	require.Greater(t, d.verifier().newInquiry(lossCase(40)).budget, answerBudget)
}
