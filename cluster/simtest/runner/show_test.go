package runner

import (
	"bytes"
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
)

func newFlagSet() *flag.FlagSet { return flag.NewFlagSet("test", flag.ContinueOnError) }

// state is the latest progress of a run that is under way.
func (m *Monitor) state(run int) simtest.Progress {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.running[run]
}

func result(t *testing.T, seed uint64, v checker.Verdict, faults ...simtest.Fault) Result {
	cfg := configs(t, "out", seed)[0]
	cfg.Stores, cfg.Replicas = 5, 3
	return Result{cfg, &simtest.Summary{Summary: harness.Summary{Workload: cfg.Workload, Seed: seed, Verdict: v, Faults: faults, TraceHash: "c0ffee", VirtualS: 20.25, Ops: simtest.Ops{OK: 7, Failed: 2, Unknown: 1}}}}
}

func TestPrintResults(t *testing.T) {
	t.Parallel()
	bad := result(t, 7, checker.FAIL,
		simtest.Fault{Kind: "split", Skipped: "too little data"},
		simtest.Fault{Kind: "kill", TookEffect: true, Evidence: "3 commits lost"},
		simtest.Fault{Kind: "kill"})
	bad.Summary.Reasons = []string{"one", "two", "three", "four", "five"}
	var out bytes.Buffer
	PrintResults(&out, []Result{result(t, 6, checker.OK), bad}, usualWidth)
	require.Equal(t, `┌──────────┬──────┬─────────┬────┬────────┬─────────┬────────┬───────────┬────────┬────────────┐
│ workload │ seed │ verdict │ ok │ failed │ unknown │ faults │ virtual s │ wall s │ trace hash │
├──────────┼──────┼─────────┼────┼────────┼─────────┼────────┼───────────┼────────┼────────────┤
│ register │    6 │ OK      │  7 │      2 │       1 │      0 │      20.2 │   0.00 │ c0ffee     │
│ register │    7 │ FAIL    │  7 │      2 │       1 │      3 │      20.2 │   0.00 │ c0ffee     │
├──────────┼──────┼─────────┼────┼────────┼─────────┼────────┼───────────┼────────┼────────────┤
│ all      │    2 │         │ 14 │      4 │       2 │      3 │      40.5 │   0.00 │            │
└──────────┴──────┴─────────┴────┴────────┴─────────┴────────┴───────────┴────────┴────────────┘
┌───────┬─────────────┬─────────┬─────────┬────────────────┐
│ fault │ took effect │ applied │ skipped │ evidence       │
├───────┼─────────────┼─────────┼─────────┼────────────────┤
│ kill  │           1 │       2 │       0 │ 3 commits lost │
│ split │           0 │       0 │       1 │                │
└───────┴─────────────┴─────────┴─────────┴────────────────┘
verdict: FAIL
FAIL 1× register seed 7: one; two; three; and 2 more
replay: go run ./cmd/ordeal replay out/register-7
report: out/register-7/report.html
`, out.String())
}

// Failures of a kind share a line. No line is wider than the terminal, whatever the evidence, but for the two that are to
// be copied.
func TestPrintResultsOnATerminal(t *testing.T) {
	t.Parallel()
	var all []Result
	for seed := range uint64(6) {
		fault := simtest.Fault{Kind: "pd-leader-transfer", TookEffect: true, Evidence: strings.Repeat("cut ", 50)}
		r := result(t, seed, checker.FAIL, fault)
		r.Summary.TraceHash = "0453608efc731dd6"
		r.Summary.Kind, r.Summary.Reasons = "linearizability", []string{strings.Repeat("c4 read an old value ", 20)}
		if seed == 0 {
			r.Summary.Kind = "two leaders in one term"
		}
		all = append(all, r)
	}
	for _, width := range []int{80, 100, 120, 200} {
		var out bytes.Buffer
		PrintResults(&out, all, width)
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		for _, line := range lines {
			require.LessOrEqual(t, len([]rune(line)), width, line)
		}
		failures := strings.Split(out.String(), "verdict: FAIL\n")[1]
		require.Regexp(t, `(?s)^FAIL 5× register seed 1: c4 read.*\nFAIL 1× register seed 0: c4 read`, failures)
		require.Equal(t, "report: out/register-1/report.html", lines[len(lines)-1])
	}
}

func TestManyRunsAreShortenedToTheWorst(t *testing.T) {
	t.Parallel()
	var results []Result
	for seed := range uint64(1000) {
		v := checker.OK
		if seed%100 == 99 {
			v = checker.FAIL
		}
		results = append(results, result(t, seed, v))
	}
	shown := shorten(results)
	require.Len(t, shown, rowsMax)
	fails := 0
	for i, r := range shown {
		if r.Summary.Verdict == checker.FAIL {
			fails++
		}
		require.True(t, i == 0 || shown[i-1].Config.Seed < r.Config.Seed)
	}
	require.Equal(t, 10, fails)
	var out bytes.Buffer
	PrintResults(&out, results, usualWidth)
	require.Contains(t, out.String(), "and 900 more runs")
}

func TestNoRunIsNotOK(t *testing.T) {
	t.Parallel()
	require.Equal(t, checker.INCONCLUSIVE, Verdict(nil), "the worker was still being built")
}

// TestReplayLineWithoutDirectory verifies that the command of a run without a directory repeats it.
func TestReplayLineWithoutDirectory(t *testing.T) {
	t.Parallel()
	cfg := configs(t, "out", 7)[0]
	cfg.Out = ""
	args, ok := strings.CutPrefix(ReplayLine(cfg), "go run ./cmd/ordeal run ")
	require.True(t, ok, args)
	opts, _, err := simtest.ParseFlags(flag.NewFlagSet("", flag.ContinueOnError), strings.Fields(args))
	require.NoError(t, err)
	require.Len(t, opts.Configs(), 1)
	require.Equal(t, cfg.Args(), opts.Configs()[0].Args())
}

func TestShellQuote(t *testing.T) {
	t.Parallel()
	require.Equal(t, "out/register-7", shellQuote("out/register-7"))
	require.Equal(t, `'my out/it'\''s'`, shellQuote("my out/it's"))
	require.Equal(t, "''", shellQuote(""))
}

func TestMonitorLine(t *testing.T) {
	t.Parallel()
	m := Watch(harness.NewConsole(&bytes.Buffer{}), configs(t, "", 1, 2, 3, 4), nil)
	m.Stop()
	m.finish(0, result(t, 1, checker.OK).Summary)
	m.finish(1, result(t, 2, checker.FAIL).Summary)
	m.progress(2, simtest.Progress{VirtualS: 10, Ops: 80})
	require.Equal(t, "[#########-------] 2/4 runs  0.2/s  OK 1  FAIL 1  5x real time  6s left  100 ops", m.line(10*time.Second))
}

func TestCaptureKeepsBothEnds(t *testing.T) {
	t.Parallel()
	c := &capture{}
	line := strings.Repeat("x", 999) + "\n"
	for range 10_000 {
		n, err := c.Write([]byte(line))
		require.NoError(t, err)
		require.Equal(t, len(line), n)
	}
	_, err := c.Write([]byte("the end"))
	require.NoError(t, err)
	s := c.String()
	require.Less(t, len(s), captureHeadMax+captureTailMax+100)
	require.True(t, strings.HasPrefix(s, "xxx"))
	require.True(t, strings.HasSuffix(s, "the end"))
	require.Contains(t, s, "bytes left out")
	c.reset()
	require.Empty(t, c.String())
}

func TestPanicLine(t *testing.T) {
	t.Parallel()
	require.Equal(t, "panic: no [recovered]", panicLine("log\npanic: no [recovered]\n\tpanic: again\n"))
	require.Equal(t, "fatal error: all goroutines are asleep", panicLine("fatal error: all goroutines are asleep\n"))
	require.Empty(t, panicLine("nothing special\n"))
}
