package simulated

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/sandbox"
	"ordeal/internal/testutil"
	"ordeal/servers/internal/disk"
	"ordeal/servers/internal/network"
	"ordeal/simproc/toolchain"
)

// The tests in this file do not run in parallel, because a sandbox supports only one network.

var testSandbox *sandbox.Sandbox

// TestMain runs the slow tests in a sandbox, so that they can create networks.
func TestMain(m *testing.M) {
	if testutil.Slow {
		disk.Child()
		sandbox.Child()
		entered, code, err := sandbox.Enter()
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
		if entered == nil {
			os.Exit(code)
		}
		testSandbox = entered
	}
	os.Exit(m.Run())
}

// TestSocketsMatchLinux makes random calls in simulated time, and requires Linux to give the same
// results.
func TestSocketsMatchLinux(t *testing.T) {
	testutil.OnlySlow(t)
	l := newLinux(t)
	for seed := range testutil.Size[uint64](16, 600) {
		matches := t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l.requireSame(t, generate(newSimulatedBed(t, l.probe, seed), seed))
		})
		if !matches {
			return // confirming a difference takes a minute
		}
	}
}

// TestFaultsMatchRealTime runs the cases of testdata/faults.txt in both kinds of time.
func TestFaultsMatchRealTime(t *testing.T) {
	testutil.OnlyLong(t)
	if missing := testSandbox.Features.Seccomp + testSandbox.Features.Ptrace; missing != "" {
		t.Skip(missing)
	}
	l := newLinux(t)
	l.hasAllFaults = true
	text, err := os.ReadFile("testdata/faults.txt")
	require.NoError(t, err)
	cases := strings.Split(string(text), "\n== ")
	for _, c := range cases[1:] {
		name, script, _ := strings.Cut(c, "\n")
		t.Run(name, func(t *testing.T) {
			if name == "clock" && runtime.GOARCH != "amd64" {
				t.Skip("real clocks jump only on amd64")
			}
			l.requireSame(t, simulateScript(t, newSimulatedBed(t, l.probe, 1), cases[0]+script))
		})
	}
}

// TestTCPTimers runs the cases of testdata/timers.txt in simulated time. The long form repeats them on
// Linux.
func TestTCPTimers(t *testing.T) {
	testutil.OnlySlow(t)
	probe := buildProbe(t)
	text, err := os.ReadFile("testdata/timers.txt")
	require.NoError(t, err)
	cases := strings.Split(string(text), "\n== ")
	for _, c := range cases[1:] {
		name, script, _ := strings.Cut(c, "\n")
		t.Run(name, func(t *testing.T) {
			bed := newSimulatedBed(t, probe, 1)
			bed.pause = 10 * time.Millisecond
			steps := simulateScript(t, bed, cases[0]+script)
			if testutil.Long && !strings.HasSuffix(name, "(simulated)") {
				newLinux(t).requireSame(t, steps)
			}
		})
	}
	t.Run("healthy connections cost no turns", func(t *testing.T) {
		bed := newSimulatedBed(t, probe, 1)
		simulateScript(t, bed, cases[0]+"2 set c idle=1 interval=1 user-timeout=1000\n2 write c a")
		w := bed.host.world
		require.NoError(t, w.Run(time.Minute)) // the deadlines of the probe's calls expire
		turns := w.Turns()
		require.NoError(t, w.Run(time.Hour))
		require.Equal(t, turns, w.Turns())
	})
}

// simulateScript checks a script in simulated time, and returns its steps for real time.
func simulateScript(t *testing.T, bed *simulatedBed, script string) (steps []step) {
	for line := range strings.SplitSeq(script, "\n") {
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		action, results, _ := strings.Cut(line, " => ")
		inSimulation, inRealTime, _ := strings.Cut(cmp.Or(results, succeeded), " | ")
		require.Equal(t, inSimulation, bed.observe(action), "%s, in simulated time, after:\n%s", action, format(steps))
		steps = append(steps, step{action: action, observed: cmp.Or(inRealTime, inSimulation)})
	}
	return steps
}

// step is an action, as perform accepts it, and its result.
type step struct{ action, observed string }

// format returns steps in the syntax of testdata/faults.txt.
func format(steps []step) string {
	var text strings.Builder
	for _, s := range steps {
		fmt.Fprintln(&text, s.action, "=>", s.observed)
	}
	return text.String()
}

// linux repeats steps on the real kernel.
type linux struct {
	// probe is the executable, which runs in both kinds of time.
	probe string
	net   network.Network
	// hasAllFaults enables the faults of disks and clocks.
	hasAllFaults bool
}

func newLinux(t *testing.T) linux {
	if missing := testSandbox.Features.Namespaces; missing != "" {
		t.Skip("no namespaces: " + missing)
	}
	return linux{probe: buildProbe(t), net: newNetwork(t)}
}

// buildProbe returns the executable of testdata/probe.
func buildProbe(t *testing.T) string {
	probe := filepath.Join(t.TempDir(), "probe")
	options := toolchain.Options{Package: "./testdata/probe", Out: probe, Stripped: true}
	require.NoError(t, toolchain.Build(t.Context(), options))
	return probe
}

// paces lists the intervals between the steps of successive attempts. Linux nearly always delivers a
// packet within the call that sends it, but a program cannot wait for that without using the socket. A
// difference therefore counts only if it remains when the kernel has ample time.
var paces = []time.Duration{0, 10 * time.Millisecond, 100 * time.Millisecond, time.Second}

// The timeouts of real calls, by whether they are expected to block.
const (
	blockedTimeout    = 5 * time.Millisecond
	completionTimeout = 20 * time.Second
)

// requireSame fails the test unless Linux makes the observations of the steps.
func (l linux) requireSame(t *testing.T, steps []step) {
	var matched int
	for _, pace := range paces {
		if matched = l.attempt(t, steps, pace); matched == len(steps) {
			return
		}
	}
	t.Fatalf("Linux differs in the last of these steps:\n%s", format(steps[:matched+1]))
}

// attempt returns the number of steps before the first one with another observation.
func (l linux) attempt(t *testing.T, steps []step, pace time.Duration) (matched int) {
	bed := newRealBed(t, l)
	defer bed.close()
	for i, s := range steps {
		timeout := completionTimeout
		if s.observed == timedOut {
			timeout = blockedTimeout + pace
		}
		if observed := perform(t, bed, s.action, timeout); observed != s.observed {
			t.Logf("on Linux, at a pace of %v: %s => %s, not %s", pace, s.action, observed, s.observed)
			return i
		}
		time.Sleep(pace)
	}
	return len(steps)
}
