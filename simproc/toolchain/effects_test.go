package toolchain

import (
	"go/version"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
)

// otherReleases has a release of each supported version of Go. The long form of TestEffectsOfEdits lets the
// go command download those that are not installed.
var otherReleases = []string{"go1.26.8", "go1.27.3"}

// effect is the expected behavior of a probe in testdata/effects.
type effect struct {
	// output is a regular expression for the start of the probe's output.
	output string
	// random is set if the output must be the same with one seed, and differ with another.
	random bool
	// blamesOverlay is set if the process must report a crash of the overlay.
	blamesOverlay bool
	// repeats is the number of further runs that must have the same output, if it might depend on a race.
	repeats int
	// env is added to the environment.
	env []string
}

// effects is keyed by edit.effect.
var effects = map[string]effect{
	"SetCPUProfileRate": {output: "running:\nsimproc: CPU profiling is not simulated"},
	"StartTrace":        {output: "simproc: runtime/trace is not simulated"},
	"goroutineLeakGC":   {output: "simproc: the profile goroutineleak is not simulated"},
	"fips":              {output: `random: true \w+\n$`, random: true, env: []string{"GODEBUG=fips140=on"}},
	"samples": {
		output: `drawn for symbols: false\nsampled: true true\nown generator: true\nstatistics: \d+\n$`,
		random: true,
	},
	"threads":           {output: `at the start: 1\nstatistics: \d+\n$`, repeats: 4},
	"addresses":         {output: `address and hash: 0x\w+ \d+\n$`, random: true},
	"allocation-pauses": {output: `paused: \[true( true){7}\]\n$`},
	"arenas":            {output: "zeroed: true\nresident: false\n$"},
	"channel-order":     {output: "distance: 1\n$"},
	"clocks":            {output: "positive: true\nmonotonic: 1h0m0s\nwall:( 30000060){5}\nticks: true 4600\n$"},
	"end-at-exit":       {output: "at the end\n$"},
	"end-at-panic":      {output: "at the end\npanic: on purpose"},
	"end-at-throw":      {output: "fatal error: on purpose\nat the end\n"},
	"exec":              {output: `simproc: starting another program \(os/exec\) is not simulated`},
	"finalizers":        {output: "finalized: 2\n$"},
	"gc-settings":       {output: "collections: 0\nsettings: 1 1048576\n$"},
	"global-queue":      {output: "ran first: 200\n$"},
	"huge-pages":        {output: "huge: true\n$"},
	"idle-descriptors":  {output: "time has passed:\n$"},
	"idle-locks":        {output: "time has passed:\n$"},
	"interfaces":        {output: `interfaces: 2 \[127.0.0.1/8 10.0.0.1/24\]\n$`},
	"large-heap":        {output: "collections: 1\n$"},
	"main-thread":       {output: "locked: false\n$"},
	"mapped-files":      {output: "stored: 7\n$"},
	"names":             {output: "host: lookup nobody: no such host\naddress: lookup 10.9.9.9: no such host\n$"},
	"notes":             {output: `noted: \[true( true){7}\]\n$`},
	"overlay-panic":     {output: "fatal error: .*nil", blamesOverlay: true},
	"overlay-signal":    {output: "SIGSEGV", blamesOverlay: true},
	"preemption":        {output: "preempted: false\n$"},
	"processors": {
		output: "processors: 4\nfrom the environment: 3\nafter a request: 7\nby default: 4\nused: 1\naffinity: 15\n$",
	},
	"priorities": {output: "orders: 6\n$"},
	"randomness": {output: `random: \d+ \w+\n$`, random: true},
	"run-times":  {output: "seconds: 90\n$"},
	"scavenger":  {output: "released: false\n$"},
	"select":     {output: "choices: [ab]{64}\n$", random: true},
	"shuffle":    {output: "orders: 2\n$"},
	"signals": {
		output: "kernel's handler changed: false\nreceived: stopped\nignored by the kernel: false\ntime has passed:\n$",
	},
	"sockets":      {output: `real waiters: false\nreceived: \[7\]\nforgotten: true\nepoll: false\n$`},
	"spinning":     {output: "time has passed:\n$"},
	"sync-pauses":  {output: `([a-z ]+: true\n){14}$`},
	"system-calls": {output: "process: 1 1 1 1\n$"},
	"timers":       {output: `order: \[[\d ]+\]\n$`, random: true},
	"type-caches":  {output: `(updates: \[\d[\d ]*\]\n){2}$`},
	"wake-ups":     {output: `([a-z ]+: true\n){8}$`},
	"user":         {output: "user: nobody true\n$"},
}

func TestEveryEditHasAnEffect(t *testing.T) {
	t.Parallel()
	named := xslices.Map(edits, func(e edit) string { return e.effect })
	require.Equal(t, slices.Sorted(maps.Keys(effects)), slices.Compact(slices.Sorted(slices.Values(named))))
	require.Equal(t, supportedVersions, xslices.Map(otherReleases, version.Lang))
}

// TestEffectsOfEdits notices an edit that still applies, but that a release of Go bypasses.
func TestEffectsOfEdits(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	releases := []string{runtime.Version()}
	if testutil.Long {
		isInstalled := func(release string) bool { return version.Lang(release) == version.Lang(releases[0]) }
		releases = append(releases, slices.DeleteFunc(slices.Clone(otherReleases), isInstalled)...)
	}
	for i, release := range releases {
		options := Options{Package: "./testdata/effects", Out: filepath.Join(t.TempDir(), "effects")}
		if i > 0 {
			options.Env = []string{"GOTOOLCHAIN=" + release}
		}
		require.NoError(t, Build(t.Context(), options))
		for name, want := range effects {
			t.Run(release+"/"+name, func(t *testing.T) { checkEffect(t, options.Out, name, want) })
		}
	}
}

// checkEffect runs a probe.
func checkEffect(t *testing.T, program, name string, want effect) {
	probe := func(seed int) string {
		p := startWith(t, want.env, program, seed, name)
		p.run(2 * time.Hour)
		_ = p.turns.Close()  // ends a probe that still waits
		_ = p.command.Wait() // some probes crash on purpose
		require.Equal(t, want.blamesOverlay, p.blamesOverlay, &p.out)
		require.Regexp(t, "^"+want.output, p.out.String())
		return p.out.String()
	}
	first := probe(1)
	if want.output[len(want.output)-1] == '$' { // a stack trace has the addresses of threads
		for range 1 + want.repeats {
			require.Equal(t, first, probe(1), "equal seeds produce equal runs")
		}
	}
	if want.random {
		require.NotEqual(t, first, probe(3))
	}
}
