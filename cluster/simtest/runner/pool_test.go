package runner

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/pd"
	"ordeal/world"
	"ordeal/world/sim"
)

func TestMain(m *testing.M) {
	child(fakeRun)
	m.Run()
}

// The seed selects the behavior of a fake run.
const (
	seedOK = iota + 1
	seedViolation
	seedPanic
	seedExit
	seedError
	seedUsage
	seedHang
	seedNothing
	seedKilled
	seedStorePanic
)

// fakeRun stands in for a run. The seed selects how it ends, and the trace hash identifies the
// process that executed it.
func fakeRun(c runs.Config) (*runs.Summary, error) {
	c.OnProgress(runs.Progress{VirtualS: 1})
	s := &runs.Summary{Verdict: checker.OK, TraceHash: fmt.Sprint("process ", os.Getpid())}
	switch c.Seed {
	case seedViolation:
		s.Verdict = checker.FAIL
		s.Reasons = []string{"a stale read\nof k1"}
	case seedPanic:
		fmt.Fprintln(os.Stderr, "printed before")
		panic("the harness broke")
	case seedStorePanic:
		new(sim.World).Execute(1, func() { new(pd.Member).Step(0, nil, &world.Effects{}) })
	case seedExit:
		os.Exit(7)
	case seedError:
		return nil, errors.New("no space left")
	case seedUsage:
		return nil, runs.Usagef("no such thing")
	case seedHang:
		select {}
	case seedKilled:
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	case seedNothing:
		return nil, nil
	}
	return s, nil
}

// fakeCommand returns a command with one fake worker.
func fakeCommand(t *testing.T) (*cli.Command, *Pool) {
	d, err := parse(t, "-out="+t.TempDir())
	require.NoError(t, err)
	p := d.Executor.(*Pool)
	p.idle = make(chan *process, 1)
	p.idle <- nil
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	return d, p
}

// TestWorkerCrashAffectsOnlyItsRun checks the verdict and the files of runs that end abnormally,
// and that the searcher still executes later runs.
func TestWorkerCrashAffectsOnlyItsRun(t *testing.T) {
	t.Parallel()
	d, _ := fakeCommand(t)
	const internal = known.KindInternal + ": "
	for _, want := range []struct {
		seed    uint64
		verdict checker.Verdict
		reason  string
		// crash is a regular expression for the crash file, or empty if there must be no file.
		crash string
	}{
		{seed: seedOK, verdict: checker.OK, reason: "", crash: ""},
		{
			seed:    seedPanic,
			verdict: checker.INCONCLUSIVE,
			reason:  internal + "the worker process died during the run: panic: the harness broke",
			crash:   "(?s)printed before.*fakeRun",
		},
		{
			seed:    seedStorePanic,
			verdict: checker.FAIL,
			reason: "the worker process died during the run: " +
				"panic: runtime error: invalid memory address or nil pointer dereference",
			crash: `(?s)pd\.\(\*Member\)\.Step`,
		},
		{seed: seedViolation, verdict: checker.FAIL, reason: "a stale read of k1", crash: ""},
		{
			seed:    seedExit,
			verdict: checker.INCONCLUSIVE,
			reason:  internal + "the worker process died during the run: exit status 7",
			crash:   "exit status 7",
		},
		{
			seed:    seedError,
			verdict: checker.INCONCLUSIVE,
			reason:  internal + "execute run: no space left",
			crash:   "no space",
		},
		{
			seed:    seedNothing,
			verdict: checker.INCONCLUSIVE,
			reason:  internal + "execute run: no summary returned",
			crash:   "no summary",
		},
		{
			seed:    seedKilled,
			verdict: checker.INCONCLUSIVE,
			reason:  internal + "the worker process died during the run: signal: killed",
			crash:   "killed",
		},
		{seed: seedOK + 50, verdict: checker.OK, reason: "", crash: ""},
	} {
		c := d.ConfigFor("register", want.seed)
		s, err := d.Run(t.Context(), c)
		require.NoError(t, err)
		require.Equal(t, want.verdict, s.Verdict)
		require.Equal(t, want.reason, strings.TrimSuffix(s.Reason(), "; "+runs.InternalAdvice))
		require.Equal(t, want.verdict == checker.INCONCLUSIVE, s.Kind == known.KindInternal)
		// In every case, the directory has a summary that reproduces the run.
		recorded, err := runs.ReadSummary(c.Out)
		require.NoError(t, err)
		require.Equal(t, want.verdict, recorded.Verdict)
		require.Equal(t, c.Args(), recorded.Config.Args())
		crash, err := os.ReadFile(filepath.Join(c.Out, runs.CrashFile))
		require.Equal(t, want.crash == "", err != nil)
		require.Regexp(t, want.crash, string(crash))
	}
}

func TestStuckRunDumpsStacks(t *testing.T) {
	t.Parallel()
	d, p := fakeCommand(t)
	// start the worker before the timeout is reduced
	_, err := d.Run(t.Context(), d.ConfigFor("register", seedOK))
	require.NoError(t, err)
	p.stallTimeout = 200 * time.Millisecond
	s, err := d.Run(t.Context(), d.ConfigFor("register", seedHang))
	require.NoError(t, err)
	require.Equal(t, checker.INCONCLUSIVE, s.Verdict)
	require.Contains(t, s.Reason(), "no progress for 200ms")
	crash, err := os.ReadFile(filepath.Join(s.RunDir, runs.CrashFile))
	require.NoError(t, err)
	require.Contains(t, string(crash), "runner.serve")
	p.stallTimeout = defaultStallTimeout
	s, err = d.Run(t.Context(), d.ConfigFor("register", seedOK))
	require.NoError(t, err)
	require.Equal(t, checker.OK, s.Verdict)
}

func TestUsageErrorAndCancellationLeaveNoDirectory(t *testing.T) {
	t.Parallel()
	d, _ := fakeCommand(t)
	c := d.ConfigFor("register", seedUsage)
	_, err := d.Run(t.Context(), c)
	require.EqualError(t, err, "no such thing")
	require.True(t, runs.IsUsage(err))
	require.NoDirExists(t, c.Out)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c = d.ConfigFor("register", seedHang)
	c.OnProgress = func(runs.Progress) { cancel() }
	_, err = d.Run(ctx, c)
	require.ErrorIs(t, err, context.Canceled)
	require.NoDirExists(t, c.Out)
}

func TestWorkersAreReplaced(t *testing.T) {
	t.Parallel()
	d, p := fakeCommand(t)
	pids := map[string]bool{}
	for _, lifetime := range []time.Duration{time.Hour, 0, time.Hour, 0, time.Hour, 0} {
		p.workerLifetime = lifetime
		s, err := d.Run(t.Context(), d.ConfigFor("register", seedOK))
		require.NoError(t, err)
		pids[s.TraceHash] = true
	}
	require.Len(t, pids, 3)
}

func TestWorkerRejectsInvalidJob(t *testing.T) {
	t.Parallel()
	err := serve(strings.NewReader("run!\n"), &bytes.Buffer{}, fakeRun, func() {})
	require.ErrorContains(t, err, "read job")
}
