//go:build slow || long

package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// These tests compare Ordeal's verdicts with known answers. The server in paxoskvDir is correct in six
// styles, and three settings give it one of 96 defects. TestGeneratedDefects searches for each without
// a hint, and no failure may have a wrong name. TestCorrectStyles is the control.
//
// If a search misses a defect, improve Ordeal. Do not make the defect easier to find. These are hard:
//
//   - repeats-n1-much-data and repeats-increment-much-data need many writes from a slow server.
//   - stale-swap-during-fault needs two swaps of one key in quick succession while a node is lost.
//   - An outage that begins when a fault ends, and that ends within the time for a recovery, is usually
//     excused by a recent restart of a majority.

var (
	// By default, a defect gets about a processor minute, and the styles get over 500 runs together.
	defectRuns = flag.Int("paxoskv.defect-runs", 45, "maximum number of runs for each defect")
	styleRuns  = flag.Int("paxoskv.style-runs", 84, "number of runs for each correct style")
	searchSeed = flag.Uint64("paxoskv.seed", 1, "first seed of each search of paxoskv")
)

const (
	// paxoskvDir holds a server whose settings select its style and its defect.
	paxoskvDir = "testdata/paxoskv"
	// foundPctMin is the percentage of the defects that the searches must find.
	foundPctMin = 95
)

// serverStyle is a way in which the server is correct.
type serverStyle struct{ name, settings string }

var serverStyles = []serverStyle{
	{"redirects-fast", "followers=redirect,delay=20ms"},
	{"forwards-slow", "followers=forward,delay=150ms"},
	{"rejects-fast", "followers=default,delay=20ms"},
	{"redirects-slow", "followers=redirect,delay=150ms"},
	{"forwards-fast", "followers=forward,delay=20ms"},
	{"rejects-slow", "followers=default,delay=150ms"},
}

// defectEffects lists what can go wrong, each with kinds of requests in which clients can see it.
var defectEffects = []struct {
	name  string
	kinds []string
}{
	{"refuses", []string{"put", "delete", "swap", "get"}},
	{"hangs", []string{"swap", "get", "delete", "append"}},
	{"loses", []string{"increment", "swap", "put", "delete"}},
	{"repeats", []string{"append", "increment"}},
	{"stale", []string{"get", "swap"}},
	{"panics", []string{"get", "append", "increment", "delete"}},
}

// sampledDefects are tested without -tags=long.
var sampledDefects = []string{"refuses-delete-during-fault", "stale-range-always", "panics-n3-always"}

// serverDefect is a combination of what goes wrong, for which requests, and when.
type serverDefect struct {
	effect, scope, when string
	style               serverStyle
}

// serverDefects returns all combinations. The styles, nodes and kinds of requests take turns.
func serverDefects() (defects []serverDefect) {
	for e, effect := range defectEffects {
		for w, when := range []string{"always", "during-fault", "after-fault", "much-data"} {
			node := fmt.Sprint("n", 1+(e+2*w)%3)
			kind := effect.kinds[w%len(effect.kinds)]
			for s, scope := range []string{"all", node, "range", kind} {
				style := serverStyles[(e+w+s)%len(serverStyles)]
				defects = append(defects, serverDefect{effect: effect.name, scope: scope, when: when, style: style})
			}
		}
	}
	return defects
}

func (d serverDefect) name() string { return d.effect + "-" + d.scope + "-" + d.when }

func (d serverDefect) settings() string {
	return fmt.Sprintf("defect=%s,scope=%s,when=%s,%s", d.effect, d.scope, d.when, d.style.settings)
}

// failureNames returns the names that describe a failure which the defect causes.
func (d serverDefect) failureNames() []string {
	const outage = "healthy majority does not serve"
	switch d.effect {
	case "loses":
		// A lost swap lets another one replace the same value, and a lost delete leaves its value.
		return []string{anomaly.LostWrite, anomaly.LostOrStale, anomaly.LostUpdate, anomaly.Resurrected}
	case "repeats":
		return []string{anomaly.DuplicateWrite, anomaly.Overcount}
	case "stale":
		return []string{anomaly.StaleRead, anomaly.LostOrStale, anomaly.WrongRefusal}
	case "panics":
		return []string{"panic in main/defect.go:crash"}
	}
	if d.when == "during-fault" {
		return []string{outage}
	}
	return []string{outage, known.KindNoRecovery}
}

// setupNames returns the names that are right for a result other than OK and FAIL. There are none
// unless a node or a kind of request never works, which a mistake in ordeal.yaml could cause too.
func (d serverDefect) setupNames() []string {
	switch {
	case d.when != "always" || d.scope == "range":
	case d.effect == "refuses" || d.effect == "hangs":
		return []string{known.KindNotStarted, known.KindInvalidSetup}
	case d.effect == "loses": // a client that writes to the wrong path has the same results
		return []string{known.KindInvalidSetup}
	}
	return nil
}

// TestGeneratedDefects tolerates a few misses, because any change of Ordeal's random choices changes
// which rare defects a search meets. It tolerates no wrong name.
func TestGeneratedDefects(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	defects := serverDefects()
	if !testutil.Long {
		defects = slices.DeleteFunc(defects, func(d serverDefect) bool { return !slices.Contains(sampledDefects, d.name()) })
		require.Len(t, defects, len(sampledDefects))
	}
	var searched, found atomic.Int32
	t.Cleanup(func() {
		t.Logf("found %d of %d defects", found.Load(), searched.Load())
		require.GreaterOrEqual(t, 100*found.Load(), foundPctMin*searched.Load(), "too many misses")
	})
	for _, d := range defects {
		t.Run(d.name(), func(t *testing.T) {
			t.Parallel()
			searched.Add(1)
			if findsDefect(t, d) {
				found.Add(1)
			} else {
				t.Log("missed")
			}
		})
	}
}

// findsDefect reports whether a plain search finds the defect. It ends the test if the search gives
// it a wrong name.
func findsDefect(t *testing.T, d serverDefect) bool {
	blamesSetup := func(s *runs.Summary) bool { return slices.Contains(d.setupNames(), s.Kind) }
	result := searchPaxoskv(t, d.settings(), *defectRuns, blamesSetup)
	switch {
	case result.last == nil: // the check of the setup has ended the command
		require.Equal(t, cli.ExitUsage, result.code, result.stderr)
		isPrinted := func(name string) bool { return strings.Contains(result.stderr, name) }
		require.True(t, slices.ContainsFunc(d.setupNames(), isPrinted), result.stderr)
		return true
	case result.last.Verdict == checker.FAIL:
		require.Equal(t, cli.ExitFail, result.code, result.stderr)
		require.Contains(t, d.failureNames(), result.last.Cause().Symptom)
		if d.when == "always" && d.scope == "range" { // the runs without faults must come first
			require.Contains(t, result.last.Reason(), "this failure needs no fault")
		}
		if slices.Contains(sampledDefects, d.name()) {
			requireFirstScreens(t, result.out)
		}
		return true
	}
	return blamesSetup(result.last)
}

// TestCorrectStyles is the control of TestGeneratedDefects.
func TestCorrectStyles(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlyLong(t)
	t.Parallel()
	for _, style := range serverStyles {
		t.Run(style.name, func(t *testing.T) {
			t.Parallel()
			isNotOK := func(s *runs.Summary) bool { return s.Verdict != checker.OK }
			result := searchPaxoskv(t, style.settings, *styleRuns, isNotOK)
			require.Equal(t, *styleRuns, result.runs, result.stderr)
			require.Equal(t, checker.OK, result.last.Verdict)
		})
	}
}

// searchResult is the outcome of searchPaxoskv.
type searchResult struct {
	runs int
	// last is the last of the runs, or nil.
	last   *runs.Summary
	code   int
	stderr string
	// out is the directory of the runs.
	out string
}

// searchPaxoskv performs the runs of a plain `ordeal test` until one fails or satisfies ends. It
// interrupts the command after runsMax runs, because -seeds would select fewer workloads, and a
// time limit would make the result depend on the machine.
func searchPaxoskv(t *testing.T, settings string, runsMax int, ends func(*runs.Summary) bool) (result searchResult) {
	args := []string{"test", "-until-fail", fmt.Sprint("-seed=", *searchSeed), "-set=" + settings}
	result.out = t.TempDir()
	cmd := exec.CommandContext(t.Context(), binary, append(args, "-json", "-keep=0", "-out="+result.out)...)
	cmd.Dir = paxoskvDir
	cmd.Env = append(cmd.Environ(), "GOMAXPROCS=1") // the searches run in parallel instead
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())

	for summaries := json.NewDecoder(stdout); summaries.More(); {
		s := new(runs.Summary)
		require.NoError(t, summaries.Decode(s))
		result.last = s
		result.runs++
		if s.Verdict != checker.OK {
			t.Logf("%s seed %d: %v (%s): %s", s.Workload, s.Seed, s.Verdict, s.Cause().Name, s.Reason())
		}
		if s.Verdict != checker.FAIL && (result.runs == runsMax || ends(s)) {
			require.NoError(t, cmd.Process.Signal(os.Interrupt))
			break
		}
	}
	_, err = io.Copy(io.Discard, stdout)
	require.NoError(t, err)
	_ = cmd.Wait() // the caller checks the exit code
	state := cmd.ProcessState
	t.Logf("%d runs in %.1f processor seconds: ordeal %s",
		result.runs, (state.UserTime() + state.SystemTime()).Seconds(), strings.Join(args, " "))
	result.code, result.stderr = state.ExitCode(), stderr.String()
	return result
}
