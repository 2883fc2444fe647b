package search_test

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/internal/toytest"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	_ "ordeal/internal/testutil" // tunes the heap
	"ordeal/internal/turnlog"
	"ordeal/world"
)

type toy = toytest.System

// newSearcher returns a searcher whose output and status go to one buffer.
func newSearcher(c harness.Config) (*cli.Command, *bytes.Buffer) {
	d := cli.New("toy", flag.NewFlagSet("toy", flag.ContinueOnError), c)
	out := &bytes.Buffer{}
	d.Stdout = out
	d.Console = search.NewConsole(out)
	return d, out
}

// runMain returns the exit code and the output of a program that tests c.System.
func runMain(c harness.Config, args ...string) (int, string) {
	d, out := newSearcher(c)
	return d.Main(args), out.String()
}

// fakeExecutor is an executor whose runs are OK unless the function changes the summary.
type fakeExecutor func(context.Context, runs.Config, *runs.Summary) error

// Run returns the summary of a passing run, after f has modified it.
func (f fakeExecutor) Run(ctx context.Context, c runs.Config) (*runs.Summary, error) {
	s := &runs.Summary{
		Verdict: checker.OK, TraceHash: "c0ffee", VirtualS: 20, Ops: checker.Counts{Ok: 7, Failed: 2, Unknown: 1},
		UnderLoad: runs.UnderLoad{
			Changes:  map[world.ChangeKind]int{world.LeaderTransfer: 3, world.RegionSplit: 0},
			Overlaps: map[string]runs.Overlap{runs.AnyFamily: {Faults: 4}, "crash": {Faults: 3}, "disk": {Faults: 1}},
		},
		Histories: []runs.CheckedHistory{{Guarantee: "linearizable", Holds: true}},
		Reached:   map[string]uint64{"split": 2, "merging": 0},
		Faults: []world.FaultRecord{
			{Kind: "split", Skipped: "too little data"},
			{Kind: "kill", Fault: "kill all", TookEffect: true, Evidence: strings.Repeat("cut ", 50)},
			{Kind: "kill", Fault: "kill store(1)"},
			{Kind: "split", Description: "requests a stale split"},
		},
	}
	if err := f(ctx, c, s); err != nil {
		return nil, err
	}
	return s, nil
}

// main runs a program with one worker in a new directory, which appears as "out" in the output.
func (f fakeExecutor) main(t *testing.T, args ...string) (code int, text, dir string) {
	d, out := newSearcher(harness.Config{Files: runs.Files{Out: t.TempDir()}})
	d.Executor = f
	d.Workers = 1
	d.States = map[string]string{"merging": "a region is frozen"}
	d.Console = search.NewConsole(io.Discard)
	code = d.Main(args)
	text = strings.ReplaceAll(out.String(), d.Out, "out")
	text = regexp.MustCompile(` in \d+s:`).ReplaceAllString(text, " in 0s:")
	return code, text, d.Out
}

var passingExecutor fakeExecutor = func(context.Context, runs.Config, *runs.Summary) error { return nil }

// failingExecutor fails seed 2 with one kind of failure and seeds 4 and above with another. Seed 3
// is INCONCLUSIVE.
var failingExecutor fakeExecutor = func(_ context.Context, c runs.Config, s *runs.Summary) error {
	switch {
	case c.Seed == 2:
		s.Verdict = checker.FAIL
		s.Reasons = []string{`c4 read "x" < y`, "two", "three", "four", "five"}
	case c.Seed == 3:
		s.Verdict = checker.INCONCLUSIVE
		s.Reasons = []string{"too long"}
	case c.Seed >= 4:
		s.Verdict = checker.FAIL
		s.Kind = "linearizability"
		s.Headline = strings.Repeat("c4 read an old value ", 50)
	}
	return nil
}

func TestPageBeginsWithFailures(t *testing.T) {
	t.Parallel()
	_, _, dir := failingExecutor.main(t, "-seeds=4", "-keep=4", "-shrink=0")
	page, err := os.ReadFile(filepath.Join(dir, "runs.html"))
	require.NoError(t, err)
	_, list, _ := strings.Cut(string(page), "<h2>Runs</h2>")
	require.Regexp(t, `(?s)>FAIL<.*>FAIL<.*>INCONCLUSIVE<.*>OK<.*id="overlaps".*<h2>Totals</h2>`, list)
}

func TestOutputOfPassingRuns(t *testing.T) {
	t.Parallel()
	code, text, dir := passingExecutor.main(t, "-seeds=200", "-keep=2")
	require.Equal(t, cli.ExitOK, code)
	require.Equal(t, `200 runs in 0s: 200 OK
workloads: register
operations: 1400 ok, 400 without effect, 200 with unknown outcome (normal under faults)
faults under load: 0 partitions, 600 crashes, 200 other faults (disk)
changes under load: 600 leader transfers, 0 splits
histories checked: 200 of 200 linearizable
verdict: OK
report: out/runs.html
`, text)
	page, err := os.ReadFile(filepath.Join(dir, "runs.html"))
	require.NoError(t, err)
	for _, line := range strings.Split(text, "\n")[1:6] {
		require.Contains(t, string(page), line)
	}
	links := regexp.MustCompile(`href="(.*?)"`).FindAllStringSubmatch(string(page), -1)
	require.Len(t, links, 2)
	for _, link := range links {
		require.FileExists(t, filepath.Join(dir, link[1]))
	}

	_, text, _ = passingExecutor.main(t, "-seeds=2", "-v")
	require.Contains(t, text, "\nno effect from split\n")
	require.Contains(t, text, "\nobserved by clients: 6 leader transfers, 0 splits\n")
	require.Contains(t, text, "states: 1 of 2 reached; never: merging\n")
	require.Contains(t, text, "register seed 2: OK, 10 operations (1 unknown), 1 of 2 faults took effect")
	require.Regexp(t, `\nkill +2 +4 +0 +cut cut .*…\nsplit +0 +0 +2 *\n`, text)
	require.Regexp(t, `\nmerging +0 +a region is frozen\nsplit +2 *\n`, text, "the rarest state comes first")
}

func TestOutputOfFailures(t *testing.T) {
	t.Parallel()
	code, text, _ := failingExecutor.main(t, "-seeds=6", "-shrink=0")
	require.Equal(t, cli.ExitFail, code)
	require.Contains(t, text, "6 runs in 0s: 1 OK, 4 FAIL, 1 INCONCLUSIVE\n")
	require.Regexp(t, `(?s)
 runs  verdict       status  example     finding
    3  FAIL          new     register-4  linearizability
    1  FAIL          new     register-2  the run has not finished
    1  INCONCLUSIVE  new     register-3  the run has not finished

INCONCLUSIVE in register seed 3:
  too long

replay: toy replay out/register-3
report: out/register-3/summary.json

FAIL in register seed 2:
  c4 read "x" < y; two; three; and 2 more
.* FAILURE: .*

replay: toy replay out/register-2
report: out/register-2/issue.md
verdict: FAIL

FAIL in register seed 4 and 2 more runs:
  c4 read an old value .*…
.* FAILURE: .*

replay: toy replay out/register-4
report: out/register-4/issue.md
$`, text)
	for line := range strings.SplitSeq(text, "\n") {
		require.LessOrEqual(t, len([]rune(line)), 100, line)
	}

	_, text, _ = failingExecutor.main(t, "-seeds=6", "-shrink=0", "-v")
	require.Contains(t, text, "  detected by: linearizability\n")
	require.Contains(t, text, "issue: out/register-4/issue.md\n")
}

func TestJSONAndJUnit(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "junit.xml")
	code, text, _ := failingExecutor.main(t, "-seeds=3", "-json", "-junit="+file)
	require.Equal(t, cli.ExitFail, code)
	var verdicts []checker.Verdict
	for line := range strings.Lines(text) {
		var s runs.Summary
		require.NoError(t, json.Unmarshal([]byte(line), &s))
		require.Equal(t, "toy", s.Program)
		verdicts = append(verdicts, s.Verdict)
	}
	require.Equal(t, []checker.Verdict{checker.OK, checker.FAIL, checker.INCONCLUSIVE}, verdicts)
	report, err := os.ReadFile(file)
	require.NoError(t, err)
	var j search.JUnit
	require.NoError(t, xml.Unmarshal(report, &j))
	require.Equal(t, []int{3, 1, 1}, []int{j.Tests, j.Failures, j.Errors})
	require.Nil(t, j.Cases[0].Failure)
	require.Contains(t, j.Cases[1].Failure.Message, `c4 read "x" < y`)
	require.Regexp(t, `^toy replay .*register-2$`, j.Cases[1].Failure.Text)
}

func TestAnnotationsAreOneLine(t *testing.T) {
	t.Setenv("GITHUB_ACTIONS", "true")
	var out strings.Builder
	s := &runs.Summary{
		Verdict: checker.FAIL,
		Kind:    "stale read: c4, c5",
		Reasons: []string{"100 %"},
		Replay:  "replay",
	}
	var findings search.Findings
	findings.Add(s)
	search.PrintFindings(findings, &out, false /* verbose */)
	require.Contains(t, out.String(), "\n::error title=stale read%3A c4%2C c5::100 %25%0Areplay\n")
}

func TestSearchStopsAtTheFirstFailure(t *testing.T) {
	t.Parallel()
	code, text, dir := failingExecutor.main(t, "-until-fail", "-shrink=0", "-keep=0")
	require.Equal(t, cli.ExitFail, code)
	require.Contains(t, text, "2 runs in 0s: 1 OK, 1 FAIL\n")
	require.NotContains(t, text, "did not finish")
	left, err := filepath.Glob(filepath.Join(dir, "register-*"))
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(dir, "register-2")}, left)

	code, text, _ = passingExecutor.main(t, "-for=1ns")
	require.Equal(t, cli.ExitOK, code)
	require.Contains(t, text, "1 run in 0s: 1 OK\n")
}

func TestSearchCancelsOtherRunsBeforeTheReplay(t *testing.T) {
	t.Parallel()
	d, out := newSearcher(harness.Config{Files: runs.Files{Out: t.TempDir()}})
	d.Workers = 2
	started := make(chan context.Context, 1)
	var other context.Context
	var errDuringReplay error
	d.Executor = fakeExecutor(func(ctx context.Context, c runs.Config, s *runs.Summary) error {
		if c.Seed == 1 {
			started <- ctx
			<-ctx.Done()
			return ctx.Err()
		}
		if other == nil {
			other = <-started
		} else {
			errDuringReplay = other.Err()
		}
		return failingExecutor(ctx, c, s)
	})
	require.Equal(t, cli.ExitFail, d.Main([]string{"-until-fail", "-shrink=0"}), out)
	require.ErrorIs(t, errDuringReplay, context.Canceled)
}

func TestErrorKeepsFinishedRuns(t *testing.T) {
	t.Parallel()
	code, text, dir := fakeExecutor(func(_ context.Context, c runs.Config, _ *runs.Summary) error {
		if c.Seed == 2 {
			return syscall.ENOSPC
		}
		return nil
	}).main(t, "-seeds=3")
	require.Equal(t, cli.ExitInconclusive, code)
	require.Contains(t, text, "2 of 3 runs did not finish")
	require.Contains(t, text, "verdict: INCONCLUSIVE")
	require.DirExists(t, filepath.Join(dir, "register-1"))
}

// TestEachCancelsRunsInProgress checks that Each cancels running runs when take returns false and
// when its context ends.
func TestEachCancelsRunsInProgress(t *testing.T) {
	t.Parallel()
	for _, interrupt := range []bool{false, true} {
		ctx, cancel := context.WithCancel(t.Context())
		d, _ := newSearcher(harness.Config{Files: runs.Files{Out: t.TempDir()}})
		started := make(chan struct{})
		d.Seeds = 2
		d.Workers = 2
		d.Executor = fakeExecutor(func(ctx context.Context, c runs.Config, _ *runs.Summary) error {
			if c.Seed == 1 {
				<-started
				return nil
			}
			close(started)
			<-ctx.Done()
			return ctx.Err()
		})
		var seeds []uint64
		require.NoError(t, d.Runner().Each(ctx, d.Configs, func(_ int, s *runs.Summary) bool {
			seeds = append(seeds, s.Seed)
			if interrupt {
				cancel()
			}
			return interrupt
		}))
		cancel()
		require.Equal(t, []uint64{1}, seeds)
		require.DirExists(t, filepath.Join(d.Out, "register-1"))
		require.NoDirExists(t, filepath.Join(d.Out, "register-2"))
	}
}

func TestNoRunIsNotOK(t *testing.T) {
	t.Parallel()
	d, out := newSearcher(harness.Config{Files: runs.Files{Out: t.TempDir()}})
	d.Prepare = func(context.Context) error {
		d.Seeds = 0
		return nil
	}
	require.Equal(t, cli.ExitInconclusive, d.Main(nil))
	require.Contains(t, out.String(), "verdict: INCONCLUSIVE")
}

func TestReplay(t *testing.T) {
	t.Parallel()
	c := harness.Config{
		System:   toy{},
		Nemesis:  "partition",
		Duration: time.Second,
		Files:    runs.Files{Out: t.TempDir()},
	}
	code, text := runMain(c, "-clients=2", "-seed=3")
	require.Equal(t, cli.ExitOK, code, text)
	dir := filepath.Join(c.Out, "register-3")
	code, text = runMain(c, "replay", dir)
	require.Equal(t, cli.ExitOK, code, text)
	require.Contains(t, text, "the traces agree")

	// If the seed now generates different faults, the recorded ones are used.
	s, err := runs.ReadSummary(dir)
	require.NoError(t, err)
	s.Config.Nemesis = "kill"
	require.NoError(t, runs.WriteSummary(dir, s))
	_, text = runMain(c, "replay", dir)
	require.Contains(t, text, "the traces agree")

	require.NoError(t, os.WriteFile(filepath.Join(dir, runs.ScheduleFile), nil, 0o644))
	code, text = runMain(c, "replay", dir)
	require.Equal(t, cli.ExitInconclusive, code, text)
	require.Contains(t, text, "faults under load: none")
	require.Contains(t, text, "replay diverged")
}

// TestReplayComparesSchedules checks that a replay falls back to the recorded schedule only
// if the seed generates other faults.
func TestReplayComparesSchedules(t *testing.T) {
	t.Parallel()
	const warning = "the seed now generates a different plan"
	run := func(state string, args ...string) string {
		d, out := newSearcher(harness.Config{})
		d.Executor = fakeExecutor(func(_ context.Context, _ runs.Config, s *runs.Summary) error {
			s.Schedule = "+1s for 1s when " + state + " region(3) within 1s: partition isolate(matched-store)\n"
			return nil
		})
		require.Equal(t, cli.ExitOK, d.Main(args), out.String())
		return out.String()
	}
	out := t.TempDir()
	run("lease-revoked", "-out="+out)
	recorded := filepath.Join(out, "register-1")
	require.NotContains(t, run("lease-revoked", "replay", recorded), warning)
	require.Contains(t, run("response-unsynced", "replay", recorded), warning)
}

// TestFailureIsReplayedOnce checks that the first failure of a kind is replayed, and that an exact
// replay leaves no trace.
func TestFailureIsReplayedOnce(t *testing.T) {
	t.Parallel()
	var seeds []uint64
	_, text, dir := fakeExecutor(func(ctx context.Context, c runs.Config, s *runs.Summary) error {
		seeds = append(seeds, c.Seed)
		return failingExecutor(ctx, c, s)
	}).main(t, "-seeds=5", "-shrink=0")
	require.Equal(t, []uint64{1, 2, 2, 3, 4, 4, 5}, seeds)
	require.NotContains(t, text, "diverged")
	require.NoDirExists(t, filepath.Join(dir, "register-2", runs.ReplayDir))
}

// TestDivergenceOfFailureIsReported checks that a failure whose replay passes remains a failure,
// and that the output, the summary and the report all show the divergence.
func TestDivergenceOfFailureIsReported(t *testing.T) {
	t.Parallel()
	count := 0
	code, text, dir := fakeExecutor(func(_ context.Context, c runs.Config, s *runs.Summary) error {
		count++
		if count == 1 {
			s.Verdict = checker.FAIL
			s.TraceHash = "bad"
		}
		c.Duration = time.Second
		c.Nemesis = "partition"
		_, err := harness.Execute(harness.Config{Config: c, System: toy{AnyReads: true}}) // writes a report
		turns := []turnlog.Turn{{Node: "n1"}, {Node: "n2", At: time.Second, Packets: uint32(count)}}
		return errors.Join(err, turnlog.Log{Turns: turns}.Write(c.Out))
	}).main(t, "-shrink=0")
	require.Equal(t, cli.ExitFail, code, text)
	const divergence = `recorded trace "bad" (FAIL), replayed trace "c0ffee" (OK); ` +
		"the first turn that differs is that of n2 at 1.000 s, in its packets"
	require.Contains(t, strings.Join(strings.Fields(text), " "), "replay diverged: "+divergence)
	dir = filepath.Join(dir, "register-1")
	s, err := runs.ReadSummary(dir)
	require.NoError(t, err)
	require.Equal(t, divergence, s.Divergence)
	require.ErrorContains(t, s.Err(), divergence)
	page, err := os.ReadFile(filepath.Join(dir, runs.ReportFile))
	require.NoError(t, err)
	require.Contains(t, string(page), "replay diverged: recorded trace &#34;bad&#34;")
	require.FileExists(t, filepath.Join(dir, runs.ReplayDir, runs.HistoryFile))
}

// TestReplayInRealTime checks that a real-time replay makes several attempts to reproduce a
// failure.
func TestReplayInRealTime(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	attempts := 0
	run := func(args ...string) (int, string) {
		d, out := newSearcher(harness.Config{Wall: true, Files: runs.Files{Out: dir}})
		d.Workers = 1
		d.Executor = fakeExecutor(func(_ context.Context, _ runs.Config, s *runs.Summary) error {
			s.TraceHash = ""
			attempts++
			if attempts%3 == 1 {
				s.Verdict = checker.FAIL
			}
			return nil
		})
		return d.Main(args), out.String()
	}
	code, text := run("-repeat=4", "-shrink=0")
	require.Equal(t, cli.ExitFail, code)
	require.Contains(t, text, ": 2 OK, 2 FAIL\n")
	code, text = run("replay", filepath.Join(dir, "register-1"))
	require.Equal(t, cli.ExitFail, code, text)
	require.Equal(t, 7, attempts)
}

// TestFamilyWithoutEffectIsNamed uses a run that is too short for a fault of each family.
func TestFamilyWithoutEffectIsNamed(t *testing.T) {
	t.Parallel()
	_, text := runMain(harness.Config{System: toytest.System{}},
		"-nemesis=partition,pause,net,disk,clock", "-duration=20ms", "-seeds=1", "-out="+t.TempDir())
	require.Regexp(t, `\nno effect from \w+, \w+`, text)
}

// TestSameHistoryIsNoDivergence gives each execution of a failed run its own trace.
func TestSameHistoryIsNoDivergence(t *testing.T) {
	t.Parallel()
	for _, sameHistory := range []bool{false, true} {
		_, text, _ := fakeExecutor(func(_ context.Context, c runs.Config, s *runs.Summary) error {
			s.Verdict = checker.FAIL
			s.TraceHash = c.Out
			s.HistoryHash = c.Out
			if sameHistory {
				s.HistoryHash = "c0ffee"
			}
			return nil
		}).main(t, "-shrink=0")
		require.Equal(t, !sameHistory, strings.Contains(text, "replay diverged"), text)
	}
}

func TestOpeningPrecedesTheSeeds(t *testing.T) {
	t.Parallel()
	const opening = "+1.000s split region(0)\n"
	for fails, want := range map[bool]string{false: "3 runs in", true: "1 run in"} {
		var schedules []string
		d, out := newSearcher(harness.Config{})
		d.Opening = opening
		d.Workers = 1
		d.Executor = buggyBuild(func(c runs.Config) []string {
			schedules = append(schedules, c.Schedule)
			if fails {
				return []string{"panic"}
			}
			return nil
		})
		d.Main([]string{"-seeds=2", "-until-fail", "-out="})
		require.Equal(t, opening, schedules[0])
		require.Contains(t, out.String(), want)
	}
}

// TestMainKeepsDirectories checks that Main keeps the directories of the first run and of all runs
// that are not OK, under Config.Out by default.
func TestMainKeepsDirectories(t *testing.T) {
	t.Parallel()
	for _, bad := range []bool{false, true} {
		out := t.TempDir()
		cfg := harness.Config{
			System:   toy{AnyReads: bad},
			Nemesis:  "partition",
			Duration: time.Second,
			Files:    runs.Files{Out: out},
		}
		code, _ := runMain(cfg, "-shrink=0", "-seeds=2", "-keep=1")
		dirs, err := filepath.Glob(filepath.Join(out, "register-*"))
		require.NoError(t, err)
		if bad {
			require.Equal(t, cli.ExitFail, code)
			require.Len(t, dirs, 2)
		} else {
			require.Equal(t, cli.ExitOK, code)
			require.Len(t, dirs, 1)
		}
	}
}

// TestFailuresAreNotOverwritten checks that a failed run is moved aside unless the next run of its seed
// repeats it, which a run without a trace hash never does. Its replay command must follow the move.
func TestFailuresAreNotOverwritten(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	run := func(v checker.Verdict, traceHash string) string {
		d, text := newSearcher(harness.Config{Files: runs.Files{Out: out}})
		d.ReplayCommand = func(dir string) string { return "replay " + dir }
		d.Executor = fakeExecutor(func(_ context.Context, c runs.Config, s *runs.Summary) error {
			s.Verdict = v
			s.TraceHash = traceHash
			return runs.ReplaceFile(filepath.Join(c.Out, runs.ReportDataFile), func(w io.Writer) error {
				return report.Encode(w, report.Data{Verdict: v, Replay: c.Replay})
			})
		})
		d.Main([]string{"-shrink=0"})
		return text.String()
	}
	require.NotContains(t, run(checker.FAIL, "c0ffee"), "moved")
	require.NotContains(t, run(checker.FAIL, "c0ffee"), "moved", "the failure was repeated")
	require.Contains(t, run(checker.OK, "decaf"), "moved")
	require.NotContains(t, run(checker.FAIL, ""), "moved", "the earlier run passed")
	for _, name := range []string{"register-1-failed-2", "register-1-failed-3"} {
		dir := filepath.Join(out, name)
		require.Contains(t, run(checker.FAIL, ""), "an earlier failure was moved to "+dir)
		s, err := runs.ReadSummary(dir)
		require.NoError(t, err)
		require.Equal(t, "replay "+dir, s.Replay)
		page, err := os.ReadFile(filepath.Join(dir, runs.ReportFile))
		require.NoError(t, err)
		require.Contains(t, string(page), dir)
	}
}
