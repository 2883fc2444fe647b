package search_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/cases"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// dataLoss is a plan with which the toy loses data, whatever the seed.
const dataLoss = "+1s for 0.1s kill all\n+2s for 0.1s kill all\n"

// TestShrink shrinks a stale read, which needs no fault, and a data loss, which needs a crash.
func TestShrink(t *testing.T) {
	t.Parallel()
	for name, large := range map[string]harness.Config{
		// An early partition might cause the first stale read, whose few calls would then need it.
		"stale reads": {
			System:   toy{AnyReads: true},
			Schedule: "+2.5s for 0.01s partition isolate(store(2))",
			Duration: 3 * time.Second,
		},
		"data loss": {System: toy{}, Schedule: dataLoss, Duration: 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			large.Out = filepath.Join(t.TempDir(), "run")
			r, err := harness.Run(large)
			require.NoError(t, err)
			require.Equal(t, checker.FAIL, r.Verdict)

			searcher := search.Searcher{InProcess: harness.InProcess(large.System)}
			found, err := searcher.Shrink(t.Context(), r, time.Minute)
			require.NoError(t, err)
			t.Logf("%v\n%v\n%v", r, found, found.Err())
			require.Equal(t, checker.FAIL, found.Verdict)
			require.Equal(t, large.Schedule == dataLoss, len(found.Faults) > 0, "only the data loss requires a fault")
			require.LessOrEqual(t, len(found.Faults), 3)
			require.Less(t, found.Ops.Total(), 10)
			require.Equal(t, r.MainFailure().Symptom, found.MainFailure().Symptom)
			issue, err := os.ReadFile(filepath.Join(large.Out, runs.IssueFile))
			require.NoError(t, err)
			require.Contains(t, string(issue), "Shrinking removed all that it could")
			for _, f := range []string{runs.SummaryFile, runs.ReportFile, runs.ScheduleFile} {
				require.FileExists(t, filepath.Join(large.Out, runs.ShrunkDir, f))
			}
			page, err := os.ReadFile(filepath.Join(large.Out, runs.ReportFile))
			require.NoError(t, err)
			require.Contains(t, string(page), `Shrunk run: <a href="shrunk/report.html">`)
			again, err := harness.Run(harness.Config{Config: found.Config, System: large.System})
			require.NoError(t, err)
			require.Equal(t, found.TraceHash, again.TraceHash)
		})
	}
}

func TestShrinkRequiresFailure(t *testing.T) {
	t.Parallel()
	fine := &runs.Summary{Verdict: checker.OK}
	_, err := new(search.Searcher).Shrink(t.Context(), fine, time.Second)
	require.EqualError(t, err, "only failed runs can be shrunk, but the verdict was OK")
}

// statefulSystem keeps state across runs: it fails in its first two runs and never again.
type statefulSystem struct {
	toy
	runs *int
}

func (s statefulSystem) Start(testbed *harness.Testbed) error {
	*s.runs++
	if *s.runs > 2 {
		return s.toy.Start(testbed)
	}
	panic(io.ErrUnexpectedEOF)
}

func TestShrinkReportsNondeterminism(t *testing.T) {
	t.Parallel()
	cfg := harness.Config{System: statefulSystem{runs: new(int)}, Nemesis: "none", Duration: time.Second}
	r, err := harness.Run(cfg)
	require.NoError(t, err)
	searcher := search.Searcher{InProcess: harness.InProcess(cfg.System)}
	_, err = searcher.Shrink(t.Context(), r, time.Second)
	require.ErrorContains(t, err, "a smaller run failed, but its verdict was OK when repeated")
}

var (
	traceHashPattern = regexp.MustCompile(`trace (\w+)`)
	replayPattern    = regexp.MustCompile(`replay: (.*)`)
)

// TestMainShrinksFirstFailure checks that the printed command replays the shrunk run
// exactly.
func TestMainShrinksFirstFailure(t *testing.T) {
	t.Parallel()
	run := func(arguments ...string) string {
		code, text := runMain(harness.Config{System: toy{}, Schedule: dataLoss}, arguments...)
		require.Equal(t, cli.ExitFail, code, text)
		return text
	}
	out := t.TempDir()
	text := run("-out="+out, "-seeds=2", "-duration=3s", "-shrink=1m")
	t.Log(text)
	require.Regexp(t, `shrunk to \d operations and 1 fault, from \d+ operations and \d+ faults\n`, text)
	shrunk, err := runs.ReadSummary(filepath.Join(out, "register-1", runs.ShrunkDir))
	require.NoError(t, err)
	require.Less(t, shrunk.Times.Failure.Sub(shrunk.Times.FaultsStart), time.Second)
	clients := map[int]bool{}
	for _, call := range shrunk.Config.Script.Lines {
		clients[call.Client] = true
	}
	require.LessOrEqual(t, len(clients), 2)
	require.Equal(t, 1, strings.Count(text, "shrunk to"), "only the first failure is shrunk")
	small, err := os.ReadFile(filepath.Join(out, "register-1", runs.ShrunkDir, runs.SummaryFile))
	require.NoError(t, err)

	commands := replayPattern.FindAllStringSubmatch(text, -1)
	require.Len(t, commands, 1)
	replayed := run(append(strings.Fields(commands[0][1])[1:], "-v")...)
	require.Contains(t, string(small), traceHashPattern.FindStringSubmatch(replayed)[1])
	require.NotContains(t, replayed, "shrunk to")

	page, err := runs.ReadReportData(filepath.Join(out, "register-1", runs.ShrunkDir))
	require.NoError(t, err)
	steps := strings.Join(page.StepLines(search.LineWidth-2), "\n  ")
	_, ending, _ := strings.Cut(text, "verdict: FAIL")
	require.Contains(t, ending, steps)
	require.Contains(t, replayed, steps)
	require.Equal(t, 1, strings.Count(text, "← WRONG"))
	require.LessOrEqual(t, strings.Count(ending, "\n"), 25)
}

func TestShrinkReportsTimeout(t *testing.T) {
	t.Parallel()
	code, text := runMain(harness.Config{System: toy{}, Schedule: dataLoss},
		"-out="+t.TempDir(), "-seeds=1", "-duration=3s", "-shrink=1ns")
	require.Equal(t, cli.ExitFail, code, text)
	require.Regexp(t, `shrinking ran out of time after \d+ attempt`, text)
}

// TestUnconfirmedShrinkingKeepsTheReport checks that the original run explains the failure if the
// smallest one, in real time, does not fail again and so has no report.
func TestUnconfirmedShrinkingKeepsTheReport(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	d, text := newSearcher(harness.Config{Wall: true, Schedule: dataLoss, Files: runs.Files{Out: out}})
	d.Executor = fakeExecutor(func(_ context.Context, c runs.Config, s *runs.Summary) error {
		s.Schedule = c.Schedule
		s.Stages = []runs.Stage{{Name: "faults"}}
		if filepath.Base(c.Out) != runs.ShrunkDir {
			s.Verdict = checker.FAIL
		}
		return nil
	})
	require.Equal(t, cli.ExitFail, d.Main([]string{"-seeds=1", "-duration=3s", "-shrink=1h"}), text.String())
	require.Contains(t, text.String(), "the smaller run did not fail again")

	dir := filepath.Join(out, "register-1")
	require.FileExists(t, filepath.Join(dir, runs.ShrunkDir, runs.SummaryFile))
	require.NoFileExists(t, filepath.Join(dir, runs.ShrunkDir, runs.IssueFile), "no process has died")
	_, ending, _ := strings.Cut(text.String(), "verdict: FAIL")
	require.Contains(t, ending, dir+"\n")
	require.NotContains(t, ending, filepath.Join(dir, runs.ShrunkDir))
}

// pessimist is a toy whose clients believe that a put without a reply has had no effect. One lost reply
// suffices for a failure.
type pessimist struct{ toy }

func (s pessimist) Client(p world.Proc, i int) workloads.KV {
	return pessimistClient{s.toy.Client(p, i)}
}

type pessimistClient struct{ workloads.KV }

func (c pessimistClient) Put(ctx context.Context, key, value string) error {
	if err := c.KV.Put(ctx, key, value); err != nil {
		return workloads.NoEffect(err)
	}
	return nil
}

// TestShrinkToSingleMessage checks that a fault with percentages shrinks to the lost reply, and that the
// output, the report and the case all have it.
func TestShrinkToSingleMessage(t *testing.T) {
	t.Parallel()
	for name, plan := range map[string]string{
		"unreliable network": "+0s for 3s net unreliable loss(5) duplicate(5) reorder(20) late(0.1s)",
		"degraded links":     "+0s for 3s net all loss(10) duplicate(0) reorder(0) delay(0s)",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out := t.TempDir()
			path := filepath.Join(t.TempDir(), runs.ScheduleFile)
			require.NoError(t, os.WriteFile(path, []byte(plan), 0o644))
			code, text := runMain(harness.Config{System: pessimist{}},
				"-out="+out, "-seeds=1", "-duration=3s", "-schedule="+path, "-shrink=1m")
			t.Log(text)
			require.Equal(t, cli.ExitFail, code)
			require.Regexp(t, `shrunk to \d+ operations and 1 fault,`, text)
			require.Regexp(t, `fault: drops the next reply from first to c\d  \(needed\)\n`, text)

			dir := filepath.Join(out, "register-1")
			page, err := os.ReadFile(filepath.Join(dir, runs.ShrunkDir, runs.ReportFile))
			require.NoError(t, err)
			require.Contains(t, string(page), "drops the next reply from first to c")
			c, err := cases.Read(filepath.Join(dir, runs.CaseFile))
			require.NoError(t, err)
			require.Contains(t, c.Plan.String(), "net lose reply store(1)->client(")
			require.Greater(t, 2*c.Rate.Failures, c.Rate.Attempts)
		})
	}
}

// TestListedMessagesYieldTheSameTrace checks that listing the messages does not change a run, and that they
// are all that an unreliable network does.
func TestListedMessagesYieldTheSameTrace(t *testing.T) {
	t.Parallel()
	run := func(plan string, list bool) *runs.Summary {
		s, err := harness.Run(harness.Config{
			System:    toy{},
			Seed:      4, // with many other seeds, some listed entry selects a neighboring message
			Duration:  time.Second,
			Schedule:  plan,
			Observers: runs.Observers{ListMessages: list},
		})
		require.NoError(t, err)
		return s
	}
	const other = "+0.5s for 0.1s net store(2) loss(0) duplicate(0) reorder(0) delay(0.01s)\n"
	const plan = "+0s for 1s net unreliable loss(2) duplicate(5) reorder(5) late(0.1s)\n" + other
	listed := run(plan, true /* list */)
	require.Equal(t, run(plan, false /* list */).TraceHash, listed.TraceHash)
	require.Equal(t, 1, listed.Faults[1].Entry)
	require.Equal(t, time.Second, listed.Faults[0].To().Sub(listed.Faults[0].From()), "the other heal does not end it")

	require.NotEmpty(t, listed.Messages)
	singles := other
	for _, m := range listed.Messages {
		singles += m.Line + "\n"
	}
	require.Equal(t, listed.TraceHash, run(singles, false /* list */).TraceHash)
}

// lossyToy asks for a network that loses messages by itself.
type lossyToy struct{ toy }

func (lossyToy) Configure(p *harness.Parameters) { p.World.Net = sim.DefaultNet() }

func TestOnlyThePlanLosesMessages(t *testing.T) {
	t.Parallel()
	s, err := harness.Run(harness.Config{System: pessimist{}, Nemesis: "none", Duration: 3 * time.Second})
	require.NoError(t, err)
	require.Equal(t, checker.OK, s.Verdict)
	require.Zero(t, s.Ops.Unknown+s.Ops.Failed)

	_, err = harness.Run(harness.Config{System: lossyToy{}})
	require.ErrorContains(t, err, "use the faults of the family net")
}
