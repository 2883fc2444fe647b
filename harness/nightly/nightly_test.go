package nightly_test

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/xml"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/nightly"
	"ordeal/harness/nightly/nightlycli"
	"ordeal/harness/results"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
)

// fixture is a directory of shards with a fake executor.
type fixture struct {
	t   testing.TB
	dir string
	// kinds maps each failing seed to its kind of failure.
	kinds map[uint64]string
	// hook, if not nil, is called during each run.
	hook func(runs.Config, *runs.Summary) error
	// prepare, if not nil, changes the searcher as a system does.
	prepare func(*cli.Command)
	wall    bool
	// performed lists the runs that had a directory.
	performed []string
}

func newFixture(t testing.TB, kinds map[uint64]string) *fixture {
	return &fixture{t: t, dir: filepath.Join(t.TempDir(), "night"), kinds: kinds}
}

// Run fakes a run, which fails if f.kinds lists its seed. Higher seeds report shorter durations.
func (f *fixture) Run(_ context.Context, c runs.Config) (*runs.Summary, error) {
	sum := &runs.Summary{
		Verdict:   checker.OK,
		TraceHash: "c0ffee",
		WallS:     1000 / float64(c.Seed),
		Reached:   map[string]uint64{"split": 2, "merging": 0},
	}
	if kind := f.kinds[c.Seed]; kind != "" {
		sum.Verdict = checker.FAIL
		sum.Kind = kind
		sum.Reasons = []string{kind + " of k1"}
	}
	if f.hook != nil {
		if err := f.hook(c, sum); err != nil {
			return nil, err
		}
	}
	if c.Out != "" {
		f.performed = append(f.performed, filepath.Base(c.Out))
	}
	return sum, nil
}

func (f *fixture) searcher() (*cli.Command, *bytes.Buffer) {
	d := cli.New("toy", flag.NewFlagSet("toy", flag.ContinueOnError), harness.Config{Wall: f.wall})
	out := &bytes.Buffer{}
	d.Stdout = out
	d.Console = search.NewConsole(out)
	d.Executor = f
	d.Workers = 1
	d.Prepare = func(context.Context) error { return nil }
	if f.prepare != nil {
		f.prepare(d)
	}
	return d, out
}

// main runs the command, requires its exit code, and returns its output.
func (f *fixture) main(code int, args string, more ...string) string {
	f.t.Helper()
	d, out := f.searcher()
	all := []string{"-out=" + f.dir}
	if !strings.Contains(args, "-merge") {
		all = append(all, "-workload=register", "-seed=100")
	}
	require.Equal(f.t, code, nightlycli.Main(d, slices.Concat(all, strings.Fields(args), more), false), out)
	return out.String()
}

func (f *fixture) report() *results.Report {
	p := results.NewPage(os.DirFS(f.dir), "", nil)
	require.Empty(f.t, p.Problems)
	return p.Nightly
}

func (f *fixture) read(name string) string {
	text, err := os.ReadFile(filepath.Join(f.dir, name))
	require.NoError(f.t, err)
	return string(text)
}

// edit changes the saved state of a shard.
func (f *fixture) edit(dir string, change func(*results.Shard)) {
	state, err := results.ReadShard(os.DirFS(f.dir), dir)
	require.NoError(f.t, err)
	change(state)
	text, err := json.Marshal(state)
	require.NoError(f.t, err)
	require.NoError(f.t, os.WriteFile(filepath.Join(f.dir, dir, results.StateFile), text, 0o644))
}

// files returns the contents of all files, by path.
func (f *fixture) files() map[string]string {
	all := map[string]string{}
	require.NoError(f.t, fs.WalkDir(os.DirFS(f.dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && e.Name() != results.LockFile {
			all[name] = f.read(name)
		}
		return err
	}))
	return all
}

func TestShardsPartitionTheSeeds(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	for shard := range 3 {
		s.main(cli.ExitOK, fmt.Sprintf("-shard=%d/3 -workload=register,set -seeds=10", shard))
	}
	var want []string
	for seed := 100; seed < 130; seed++ {
		want = append(want, fmt.Sprint("register-", seed), fmt.Sprint("set-", seed))
	}
	require.ElementsMatch(t, want, s.performed)
	require.Contains(t, s.main(cli.ExitOK, "-merge"), "nightly run 1: 60 runs; 3 of 3 shards finished\n")
}

func TestShardsWithDifferentFirstSeedsDoNotOverlap(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.main(cli.ExitOK, "-shard=0/2 -seeds=2")
	s.main(cli.ExitOK, "-shard=1/2 -seeds=2 -seed=101")
	require.Equal(t, []string{"register-100", "register-102", "register-101", "register-103"}, s.performed)
	require.Contains(t, s.main(cli.ExitOK, "-shard=1/2 -seeds=1"), "-seed is ignored")
}

// TestMergeMatchesNightlyRunsByTime checks that nightly runs are matched by time, since machines
// with separate directories may number them differently.
func TestMergeMatchesNightlyRunsByTime(t *testing.T) {
	t.Parallel()
	all := newFixture(t, nil)
	a := newFixture(t, nil)
	b := newFixture(t, nil)
	a.main(cli.ExitOK, "-shard=0/2 -seeds=1")
	a.main(cli.ExitOK, "-shard=0/2 -seeds=1")
	b.main(cli.ExitOK, "-shard=1/2 -seeds=1")
	require.NoError(t, os.CopyFS(all.dir, os.DirFS(a.dir)))
	require.NoError(t, os.Symlink(filepath.Join(b.dir, "shard-1"), filepath.Join(all.dir, "shard-1")))
	require.Contains(t, all.main(cli.ExitOK, "-merge"), "nightly run 2: 2 runs; 2 of 2 shards finished\n")

	// If no shard has started recently, old results must not be reported as current.
	a.edit("shard-0", func(state *results.Shard) { state.Updated = time.Now().Add(-26 * time.Hour) })
	require.Contains(t, a.main(cli.ExitInconclusive, "-merge"), "shard 0: stale")
}

func TestFastestRunOfEachKindIsShown(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{101: "stale read", 102: "panic", 104: "stale read"})
	text := s.main(cli.ExitFail, "-seeds=8")
	require.Contains(t, text, ": 5 OK, 3 FAIL\n")
	require.Contains(t, text,
		"verdict: FAIL\n\nFAIL in register seed 104 and 1 more run:\n  stale read of k1\n\nFAIL in register seed 102")
	for _, want := range []string{
		"stale read of k1",
		`href="shard-0/runs/register-104/report.html"`,
		"toy replay ",
		`<td>split</td><td class="num">8</td>`,
	} {
		require.Contains(t, s.read(results.IndexFile), want)
	}
}

// TestKeptRunsAreBounded uses runs that get faster, so that each replaces the example.
func TestKeptRunsAreBounded(t *testing.T) {
	t.Parallel()
	for _, wall := range []bool{false, true} {
		s := newFixture(t, map[uint64]string{})
		s.wall = wall
		s.hook = func(c runs.Config, sum *runs.Summary) error {
			sum.WallS = 2
			if c.Seed == 112 {
				sum.WallS = 1
			} else if c.Seed >= 114 {
				sum.Failures = known.Failures{sum.MainFailure(), {Name: "leak", Status: known.StatusNew, Follows: true}}
			}
			return nil
		}
		var want []string
		for seed := uint64(101); seed <= 115; seed++ {
			s.kinds[seed] = "stale read"
			if seed <= 100+nightly.FailedRunsKept || seed == 112 || seed == 114 {
				want = append(want, fmt.Sprintf("shard-0/runs/register-%d", seed))
			}
		}
		s.main(cli.ExitFail, "-seeds=16")
		kept, err := fs.Glob(os.DirFS(s.dir), "shard-0/runs/*")
		require.NoError(t, err)
		require.Equal(t, want, kept, "the first runs, the fastest, and the first with another failure")
	}
}

func TestSearchFlagsApply(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{102: "stale read"})
	junit := filepath.Join(t.TempDir(), "junit.xml")
	s.prepare = func(d *cli.Command) { d.Console = search.NewConsole(io.Discard) }
	require.Equal(t, 3, strings.Count(s.main(cli.ExitFail, "-until-fail -keep=1 -json", "-junit="+junit), "\n"))
	require.FileExists(t, junit)
	require.DirExists(t, filepath.Join(s.dir, "shard-0/runs/register-100"))
	require.NoDirExists(t, filepath.Join(s.dir, "shard-0/runs/register-101"))
}

func TestRunWhoseReplayDiffers(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "stale read"})
	s.hook = func(c runs.Config, sum *runs.Summary) error { sum.TraceHash = c.Out; return nil }
	require.Contains(t, s.main(cli.ExitFail, "-seeds=1"), "replay diverged: recorded trace")
	require.Contains(t, s.read(results.IndexFile), "replay diverged: recorded trace")
}

// TestInterruptedShardResumes checks that a resumed shard performs only its unfinished runs, and
// counts each run once.
func TestInterruptedShardResumes(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.hook = func(c runs.Config, _ *runs.Summary) error {
		if c.Seed == 103 {
			return syscall.ENOSPC
		}
		return nil
	}
	s.main(cli.ExitInconclusive, "-seeds=6")
	require.Equal(t, results.Interrupted, s.report().Shards[0].Status)
	// Runs finish out of order. Simulate that the fourth has finished and the third has not.
	s.edit("shard-0", func(state *results.Shard) {
		state.Done["register"] = results.SeedSet{Next: 2, Ahead: []uint64{3}}
	})
	s.hook = nil
	s.performed = nil
	require.Contains(t, s.main(cli.ExitOK, "-seeds=6"), "nightly run 1: 6 runs")
	require.Equal(t, []string{"register-102", "register-104", "register-105"}, s.performed)
	require.Empty(t, s.report().Shards[0].Done["register"].Ahead)

	require.Contains(t, s.main(cli.ExitOK, "-seeds=1"), "nightly run 2: 1 run;")
	require.Equal(t, "register-106", s.performed[3], "the next nightly run continues with the following seeds")
	r := s.report()
	require.Equal(t, []string{"merging", "split"}, r.Tally.RarestStates())
	require.Equal(t, 7, r.Tally.Reached["split"])
	require.Equal(t, 1, r.Latest().States)
}

// rebuild makes the following commands test a build with the given version, and keeps them from using
// earlier builds.
func (f *fixture) rebuild(version string) {
	file := filepath.Join(f.t.TempDir(), "server")
	require.NoError(f.t, os.WriteFile(file, []byte(version), 0o644))
	f.prepare = func(d *cli.Command) { d.Build.Files = []runs.BuildFile{{Path: file}} }
}

// passIf makes the runs pass for which the condition holds.
func (f *fixture) passIf(condition func(runs.Config) bool) {
	f.hook = func(c runs.Config, sum *runs.Summary) error {
		if condition(c) {
			*sum = runs.Summary{Verdict: checker.OK}
		}
		return nil
	}
}

// TestFindingsBecomeSeenBeforeAndFixed checks that a failure stays open as long as its case fails, however
// rarely it recurs, and although its saved run passes.
func TestFindingsBecomeSeenBeforeAndFixed(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "stale read", 102: "stale read"})
	night := func(code, runs int, status string) {
		t.Helper()
		s.main(code, fmt.Sprint("-seeds=", runs))
		require.Equal(t, status, s.report().Findings[0].Label())
	}
	s.rebuild("first")
	night(cli.ExitFail, 100, "new")
	require.FileExists(t, filepath.Join(s.dir, "shard-0/runs/register-102", runs.CaseFile), "the faster run")
	night(cli.ExitFail, 1, "seen before")

	s.rebuild("unrelated change")
	s.passIf(func(c runs.Config) bool { return c.SecondSeed%2 == 0 })
	night(cli.ExitFail, 1, "seen before")

	s.rebuild("fix")
	s.passIf(func(runs.Config) bool { return true })
	night(cli.ExitOK, 1, "fixed")
	require.Contains(t, s.report().Findings[0].History.Fixed, "20 attempts passed")
	require.Contains(t, s.read(results.IndexFile), `<tr class="fixed"><td><span class="badge">fixed</span>`)
	require.Regexp(t, `<p class="sentence">\w`, s.read(results.IndexFile))

	s.rebuild("fix reverted")
	s.hook = nil
	night(cli.ExitFail, 1, "regression")
	night(cli.ExitFail, 1, "regression")
}

func TestPageNamesTheTestedCommits(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{160: "stale read"})
	night := func(code int, commit string) string {
		t.Helper()
		s.main(code, "-seeds=30")
		s.edit("shard-0", func(state *results.Shard) { state.NightlyRuns[len(state.NightlyRuns)-1].Revision = commit })
		s.main(code, "-merge")
		return s.read(results.IndexFile)
	}
	night(cli.ExitOK, "aaa")
	require.Contains(t, night(cli.ExitOK, "aaa"),
		"tested <b>aaa</b>, which has had 60 runs in all. They may have missed a bug that fails fewer than 1 in 20 runs.")
	page := night(cli.ExitFail, "bbb")
	require.Contains(t, page, "tested <b>bbb</b>, which has had 30 runs in all.")
	require.Contains(t, page, "last absent at aaa, in 30 runs")
}

// TestFailureThatOnlyItsSeedShowsStaysOpen checks a failure whose case never fails. Only as many seeds as
// Fisher's test requires can show that it is gone.
func TestFailureThatOnlyItsSeedShowsStaysOpen(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{139: "stale read"})
	s.rebuild("first")
	s.passIf(func(c runs.Config) bool { return c.SecondSeed != 0 })
	s.main(cli.ExitFail, "-seeds=40")

	s.rebuild("unrelated change")
	s.kinds = nil
	require.Contains(t, s.main(cli.ExitFail, "-seeds=120"), "It may have been fixed, but")
	s.edit("shard-0", func(state *results.Shard) { state.Findings[0].History.Last -= 16000 })
	s.main(cli.ExitOK, "-seeds=1")
	require.Equal(t, "not seen in the last 16121 runs (it took 40 runs to find)", s.report().Findings[0].History.Fixed)
}

// TestFailureInRealTimeIsFixedByItsRate checks runs that cannot be replayed exactly.
func TestFailureInRealTimeIsFixedByItsRate(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{139: "stale read"})
	s.wall = true
	s.main(cli.ExitFail, "-seeds=40")
	s.main(cli.ExitFail, "-seeds=200")
	s.kinds = nil
	s.main(cli.ExitOK, "-seeds=1")
	require.Contains(t, s.report().Findings[0].History.Fixed, "the unfixed build failed 4 of 4 attempts")
}

// TestMergeCountsEachFailureOnce merges shards that were copied from separate machines.
func TestMergeCountsEachFailureOnce(t *testing.T) {
	t.Parallel()
	kinds := map[uint64]string{100: "stale read", 101: "stale read", 104: "panic"}
	all := newFixture(t, nil)
	for shard, code := range []int{cli.ExitOK, cli.ExitFail, cli.ExitFail} {
		own := newFixture(t, kinds)
		own.main(code, fmt.Sprintf("-shard=%d/3 -seeds=2", shard))
		require.NoError(t, os.CopyFS(filepath.Join(all.dir, fmt.Sprint("machine-", shard)), os.DirFS(own.dir)))
	}
	text := all.main(cli.ExitFail, "-merge")
	require.Contains(t, text, "FAIL in register seed 101 and 1 more run:\n  stale read of k1\n\nFAIL in register seed 104")
	require.Contains(t, text, "replay: toy replay "+filepath.Join(all.dir, "machine-2/shard-2/runs/register-101"))
	require.Equal(t, 2, strings.Count(all.read(results.IndexFile), `<tr class="new">`))
	var j search.JUnit
	require.NoError(t, xml.Unmarshal([]byte(all.read(results.JUnitFile)), &j))
	require.Equal(t, []int{5, 2, 0}, []int{j.Tests, j.Failures, j.Skipped})

	require.NoError(t, os.CopyFS(filepath.Join(all.dir, "twice"), os.DirFS(filepath.Join(all.dir, "machine-2"))))
	require.Contains(t, all.main(cli.ExitUsage, "-merge"), "are both shard 2 of 3")
}

// TestMergeMarksIncompleteShards checks that the merged result is inconclusive until every shard
// has finished the latest nightly run.
func TestMergeMarksIncompleteShards(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.main(cli.ExitOK, "-shard=0/3 -seeds=1")
	s.main(cli.ExitOK, "-shard=1/3 -seeds=1")
	s.edit("shard-1", func(state *results.Shard) { state.Status = results.Running })
	require.Contains(t, s.main(cli.ExitInconclusive, "-merge"),
		"1 of 3 shards finished; shard 1: died; shard 2: missing\nverdict: INCONCLUSIVE")
	require.Contains(t, s.read(results.IndexFile), "Incomplete: shard 1 (died), shard 2 (missing).")
	require.Contains(t, s.read(results.JUnitFile), `errors="2"`)
	s.main(cli.ExitOK, "-shard=1/3 -seeds=1")
	s.main(cli.ExitOK, "-shard=2/3 -seeds=1")
	s.main(cli.ExitOK, "-merge")

	// A shard that skips the second nightly run is missing, although it finished the first.
	s.main(cli.ExitOK, "-shard=0/3 -seeds=1")
	s.main(cli.ExitOK, "-shard=1/3 -seeds=1")
	require.Contains(t, s.main(cli.ExitInconclusive, "-merge"),
		"nightly run 2: 2 runs; 2 of 3 shards finished; shard 2: missing\n")

	// A day later that shard starts first, and the others join its nightly run.
	for _, dir := range []string{"shard-0", "shard-1"} {
		s.edit(dir, func(state *results.Shard) { state.Latest().Begun = time.Now().Add(-24 * time.Hour) })
	}
	for _, shard := range []int{2, 0, 1} {
		s.main(cli.ExitOK, fmt.Sprintf("-shard=%d/3 -seeds=1", shard))
	}
	require.Contains(t, s.main(cli.ExitOK, "-merge"), "nightly run 3: 3 runs; 3 of 3 shards finished\n")
}

func TestSameShardTwice(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	s.hook = func(runs.Config, *runs.Summary) error {
		before := s.files()
		require.Contains(t, s.main(cli.ExitUsage, "-seeds=1"), "shard 0 is already running")
		require.Equal(t, before, s.files())
		require.Equal(t, results.Running, s.report().Shards[0].Status)
		return nil
	}
	s.main(cli.ExitOK, "-seeds=1")
}

// TestUnusableStateChangesNothing checks that different flags, a corrupt state file and a foreign
// directory each cause a one-line usage error, and that only the JUnit file is modified.
func TestUnusableStateChangesNothing(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "stale read"})
	s.main(cli.ExitFail, "-shard=0/2 -seeds=2")
	refused := func(args, want string) {
		t.Helper()
		before := s.files()
		text := s.main(cli.ExitUsage, args)
		require.Contains(t, text, want)
		require.Equal(t, 1, strings.Count(text, "\n"), text)
		after := s.files()
		require.NotContains(t, after[results.JUnitFile], "stale read", "an earlier result")
		delete(before, results.JUnitFile)
		delete(after, results.JUnitFile)
		require.Equal(t, before, after)
	}
	refused("-shard=0/3", "belongs to a series of nightly runs with different flags")
	refused("-shard=1/2 -nemesis=kill", "belongs to a series of nightly runs with different flags")
	require.NoDirExists(t, filepath.Join(s.dir, "shard-1"))
	good := s.read("shard-0/nightly.json")
	for _, damaged := range []string{
		"", good[:len(good)/2], "{}", "null", `{"workloads":["register"]}`, good + "more",
		strings.Replace(good, `"shard":0`, `"shard":2`, 1), strings.Replace(good, `"dir":"runs/`, `"dir":"../`, 1),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(s.dir, "shard-0/nightly.json"), []byte(damaged), 0o644))
		refused("-shard=0/2", "shard-0/nightly.json is corrupt")
		refused("-merge", "shard-0/nightly.json is corrupt")
	}
	page := s.read(results.IndexFile)
	require.Contains(t, s.main(cli.ExitOK, "-shard=1/2 -seeds=1"), "shard-0/nightly.json is corrupt",
		"other shards run, with a warning")
	require.Equal(t, page, s.read(results.IndexFile))

	s = newFixture(t, nil)
	require.NoError(t, os.Mkdir(s.dir, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, results.IndexFile), []byte("mine"), 0o644))
	refused("", "refusing to replace")
	refused("-merge", "refusing to replace")
	require.NoError(t, os.Rename(filepath.Join(s.dir, results.IndexFile), filepath.Join(s.dir, "notes")))
	refused("", "refusing to use")
}

func TestStateOfLaterBuildIsRefused(t *testing.T) {
	t.Parallel()
	s := newFixture(t, nil)
	const later = `{"format":99,"program":"toy","shards":1,"shard":0,"next":3,"status":"finished","failures":[]}`
	require.NoError(t, os.MkdirAll(filepath.Join(s.dir, "shard-0"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "shard-0", results.StateFile), []byte(later), 0o644))
	before := s.files()
	for _, args := range []string{"-seeds=1", "-merge"} {
		text := s.main(cli.ExitUsage, args)
		require.Contains(t, text, "has format 99, but this version of Ordeal reads the formats")
		require.Contains(t, text, "elsewhere")
	}
	require.Equal(t, before, s.files())
}

func TestStateOfEarlierBuildContinues(t *testing.T) {
	t.Parallel()
	s := newFixture(t, map[uint64]string{100: "stale read"})
	s.main(cli.ExitFail, "-seeds=2")
	file := "shard-0/" + results.StateFile
	earlier := strings.NewReplacer(
		fmt.Sprint(`"format":`, results.Format), `"format":5`,
		`"tally":{`, `"tally":{"explained":{"exit":2},"outage":{"length_ns":1},`,
		`"FAIL"`, `"UNKNOWN"`,
		"-nemesis=all", "-nemesis=bit-rot -no-disk=true",
	).Replace(s.read(file))
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, file), []byte(earlier), 0o644))

	s.main(cli.ExitUsage, "-seeds=1 -clients=9")
	s.main(cli.ExitInconclusive, "-seeds=1")
	r := s.report()
	require.Equal(t, 3, r.Tally.Count())
	require.Equal(t, 2, r.Tally.Excused["exit"])
	require.Equal(t, "seen before", r.Findings[0].Label())
	require.Regexp(t, `<error message="INCONCLUSIVE`, s.read(results.JUnitFile))
}
