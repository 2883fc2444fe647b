package search

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/cases"
	"ordeal/harness/known"
	"ordeal/harness/runs"
)

func TestOptionsOfACase(t *testing.T) {
	t.Parallel()
	type options = map[string]string
	never := options{"sync": "never"}
	for name, c := range map[string]struct {
		inCase, inSearcher options
		perRun             bool
		overrides          []string
		want               options
		unusable           string
	}{
		"equal":             {inCase: never, inSearcher: never, want: never},
		"another build":     {inSearcher: options{"bin": "new"}, want: options{"bin": "new"}},
		"unknown":           {inCase: options{"color": "red"}, unusable: "unknown option -color"},
		"only in the case":  {inCase: never, unusable: "needs -sync=never"},
		"another value":     {inCase: never, inSearcher: options{"sync": "2s"}, unusable: "needs -sync=never"},
		"empty in searcher": {inSearcher: options{"sync": ""}, unusable: "needs -sync=always"},
		"for each run":      {inCase: never, perRun: true, want: never},
		"default, each run": {inSearcher: never, perRun: true, want: options{"sync": "always"}},
		"not for each run":  {inCase: options{"size": "big"}, perRun: true, unusable: "needs -size=big"},
		"overridden":        {inCase: options{"sync": "2s"}, inSearcher: never, overrides: []string{"sync"}, want: never},
		"back to default":   {inCase: never, overrides: []string{"sync"}, want: options{}},
	} {
		d := searcherOf(fixedBuild())
		d.Options = c.inSearcher
		d.given = c.overrides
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

func TestCaseRunsAsTheSearcherDemands(t *testing.T) {
	t.Parallel()
	d := searcherOf(fixedBuild())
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
	d := searcherOf(b)
	d.Out = t.TempDir()
	d.Seeds = 5
	d.corpus = map[string]*cases.Case{"a.yaml": lossCase(40), "b.yaml": lossCase(40)}
	return newSearch(d, new(Results), Hooks{})
}

func TestResultsOfTheCorpus(t *testing.T) {
	t.Parallel()
	untilFail := func(s *search) { s.UntilFail = true }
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
		"of another system":  {"loss", func(s *search) { s.corpus["b.yaml"].Program = "ordeal test etcd" }, "loss", false, 1, 6},
		"known, as expected": {"(loss)", func(s *search) { s.corpus["a.yaml"].Failure.Known = "(loss)" }, "loss", false, 2, 7},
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
		dir := s.verifier().caseDir("a.yaml")
		if c.kind == "panic" { // it is not the failure of the case
			require.NoDirExists(t, dir)
			dir = s.results.Findings[0].Example.Dir
			require.Regexp(t, `^case-found-panic-\d+$`, filepath.Base(dir))
		}
		saved, err := runs.ReadSummary(dir)
		require.NoError(t, err, name)
		require.Equal(t, c.kind, saved.Kind, name)
		require.Equal(t, c.kind == "loss", runs.Exists(filepath.Join(s.verifier().caseDir("a.yaml"), runs.CaseFile)), name)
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
		require.NoFileExists(t, runs.CaseFile)
	}
}

func TestCorpusEndsAtAnErrorOrASignal(t *testing.T) {
	t.Parallel()
	b := failsWhen("new", anyRun, "error")
	_, err := corpusSearch(t, b).runCorpus(t.Context())
	require.ErrorContains(t, err, "case a.yaml")

	ctx, cancel := context.WithCancel(t.Context())
	ends, err := corpusSearch(t, failsWhen("new", func(runs.Config) bool { cancel(); return false })).runCorpus(ctx)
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
	load := func(defaultPath, given string) (int, error) {
		d := searcherOf(fixedBuild())
		if strings.HasSuffix(defaultPath, "replay") {
			d.ReplayPath = dir
		}
		d.corpus = map[string]*cases.Case{"old.yaml": {}}
		err := d.LoadCases(cmp.Or(given, defaultPath), given == "" || given == defaultPath)
		return len(d.corpus), err
	}
	missing := filepath.Join(dir, "missing")
	for _, c := range []struct {
		defaultPath string
		given       string
		want        int
	}{
		{defaultPath: dir, want: 1},
		{defaultPath: missing, given: file, want: 1},
		{defaultPath: missing, given: missing},
		{defaultPath: "replay", given: dir},
	} {
		n, err := load(c.defaultPath, c.given)
		require.NoError(t, err, c)
		require.Equal(t, c.want, n, c)
	}
	_, err := load(filepath.Join(file, "cases"), "" /* given */)
	require.ErrorContains(t, err, "not a directory")
}

func TestRateExceeds(t *testing.T) {
	t.Parallel()
	rate := func(failures, attempts int) cases.Rate { return cases.Rate{Failures: failures, Attempts: attempts} }
	for _, c := range []struct {
		rate, other cases.Rate
		want        bool
	}{
		{rate(6, 6), rate(0, 6), false}, // the probability is 1 in 924
		{rate(7, 7), rate(0, 7), true},
		{rate(8, 9), rate(1, 9), false}, // 82 in 48,620
		{rate(9, 10), rate(1, 10), true},
		{rate(1000, 2000), rate(333, 999), false}, // the odds are only twice as high
		{rate(1000, 2000), rate(332, 999), true},
		{rate(30, 30), rate(18, 30), true},
		{rate(0, 50), rate(50, 50), false},
		{rate(50, 50), rate(0, 0), false},
	} {
		require.Equal(t, c.want, c.rate.Exceeds(c.other, excessErrorMax), "%v and %v", c.rate, c.other)
	}
}
