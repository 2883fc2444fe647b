package runner

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/kv/setting"
	"ordeal/internal/testutil"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
)

// parse returns the store's command, configured with the given arguments.
func parse(t *testing.T, args ...string) (*cli.Command, error) {
	d := NewCommand(flag.NewFlagSet("test", flag.ContinueOnError))
	if err := d.Parse(args); err != nil {
		return nil, err
	}
	return d, d.Open(t.Context())
}

// decodeArgs returns the runs that the arguments select.
func decodeArgs(t *testing.T, args ...string) (all []simtest.Config) {
	d, err := parse(t, args...)
	require.NoError(t, err)
	for c := range d.Configs {
		cfg, err := simtest.Decode(c)
		require.NoError(t, err)
		all = append(all, cfg)
	}
	return all
}

func TestFlagsDefault(t *testing.T) {
	t.Parallel()
	d, err := parse(t)
	require.NoError(t, err)
	require.Equal(t, []string{"register", "pd", "txn", "scan", "churn", "batch"}, d.Workloads()[:6])
	require.Equal(t, "out", d.Out)
	all := decodeArgs(t)
	require.Len(t, all, 5*len(d.Workloads()))
	require.Len(t, all[0].Nemesis, len(catalog.Families))
}

func TestSingleAndDoubleDashFlags(t *testing.T) {
	t.Parallel()
	want := decodeArgs(t, "-seed=7", "-seeds=2", "-workload=register,scan", "-nemesis=split,kill", "-duration=1m")
	got := decodeArgs(t, "--seed", "7", "--seeds=2", "-workload", "register, scan", "--nemesis=kill,split,kill",
		"-duration=60s")
	require.Equal(t, want, got)
	var names []string
	for _, c := range got {
		names = append(names, fmt.Sprint(c.Workload, "-", c.Seed))
		require.Equal(t, time.Minute, c.Duration)
		require.Equal(t, nemesis.Selection{"kill", "split"}, c.Nemesis)
	}
	require.Equal(t, []string{"register-7", "scan-7", "register-8", "scan-8"}, names)
}

// TestInvalidFlags checks that each invalid command line yields a one-line usage error that names
// the cause.
func TestInvalidFlags(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args, want string
	}{
		{args: "-workload=foo", want: `-workload=foo: unknown workload "foo" (valid: `},
		{args: "-workload=", want: `unknown workload ""`},
		{args: "-workload=register,all", want: `unknown workload "all"`},
		{args: "-nemesis=partition,foo", want: `unknown nemesis "foo" (valid: all, none, partition, kill,`},
		{args: "-nemesis=none,kill", want: "-nemesis=none,kill: "},
		{args: "-seed=-1", want: "-seed=-1: want an integer from 0 to 18446744073709551615"},
		{args: "-seed=x", want: "-seed=x: want an integer"},
		{args: "-seeds=0", want: "-seeds=0: want 1 or more, since there are no cases"},
		{args: "-seeds=1e3", want: "-seeds=1e3: want an integer"},
		{args: "-seed=18446744073709551615 -seeds=2", want: "the last seed would be larger"},
		{args: "-duration=60", want: "-duration=60: want a duration from 20ms to 24h0m0s, such as 30s or 2m"},
		{args: "-duration=-5s", want: "-duration=-5s: want"},
		{args: "-duration=1ms", want: "-duration=1ms: want"},
		{args: "-duration=25h", want: "-duration=25h: want"},
		{args: "-nodes=0", want: "-nodes=0: want an integer from 1 to 25"},
		{args: "-nodes=99999999999999999999", want: "want an integer from 1 to 25"},
		{args: "-replicas=8 -nodes=9", want: "-replicas=8: want an integer from 1 to 7"},
		{args: "-replicas=5 -nodes=3", want: "-replicas=5: want at most the number of nodes (3)"},
		{args: "-regions=0", want: "-regions=0: want"},
		{args: "-clients=0", want: "-clients=0: want"},
		{args: "-bug=foo", want: `-bug=foo: unknown bug "foo" (-bug=list prints`},
		{args: "-bug=stale-raed", want: "(did you mean stale-read?)"},
		{
			args: "-checker=knossos",
			want: `-checker=knossos: unknown checker "knossos" (valid: auto, porcupine, frontier, fast)`,
		},
		{args: "-out= -keep=1", want: "-keep does not apply with an empty -out"},
		{args: "-junit=flags_test.go/junit.xml", want: "not a directory"},
		{args: "-workload=lock", want: "want all, or a list of register,"},
		{args: "-workload=set,set", want: "set is listed twice"},
		{args: "-set=foo", want: `unknown group "foo"`},
		{args: "-set=store.quorum-read=false", want: "(did you mean store.quorum-reads?)"},
		{args: "-set=tick=20ms", want: `-set: unknown setting "tick"`},
		{args: "-set=store.quorum-reads=perhaps", want: `store.quorum-reads = "perhaps": want true or false`},
		{args: "-set=store.clock-drift=x", want: `store.clock-drift = "x": want a number`},
		{args: "-set=store.snapshot-window=0", want: "store.snapshot-window must be between 1 and 64"},
		{args: "-set=pd.schedulers=balance-region,shufle", want: `unknown name "shufle"`},
		{args: "-set=pd.replicas=1", want: "use -replicas"},
		{args: "-set=store.txn=true", want: "store.txn cannot be pinned"},
		{args: "-set=pd.tick=20ms -workload=pd", want: "-workload=pd chooses its own settings"},
		{args: "-cover=perhaps", want: `invalid boolean value "perhaps" for -cover`},
		{args: "-fly", want: "unknown flag -fly (valid: -base, -bug, -cases, -checker"},
		{args: "-nemsis=all", want: "unknown flag -nemsis (did you mean -nemesis?)"},
		{args: "-seed", want: "flag needs an argument"},
	} {
		_, err := parse(t, strings.Fields(c.args)...)
		require.ErrorContains(t, err, c.want, c.args)
		require.True(t, runs.IsUsage(err), c.args)
		require.NotContains(t, err.Error(), "\n", c.args)
	}
}

func TestSearchAndScheduleFlags(t *testing.T) {
	t.Parallel()
	const schedule = "+1.000s for 0.500s kill all\n"
	file := filepath.Join(t.TempDir(), runs.ScheduleFile)
	require.NoError(t, os.WriteFile(file, []byte(schedule), 0o644))
	require.Equal(t, schedule+"then power-loss seed(0)\n", decodeArgs(t, "-schedule="+file)[0].Schedule)
	for args, seeds := range map[string]int{
		"-until-fail":                            cli.SeedsMax,
		"-for=1m":                                cli.SeedsMax,
		"-until-fail -seeds=3":                   3,
		"-until-fail -seed=18446744073709551614": 2,
	} {
		d, err := parse(t, strings.Fields(args)...)
		require.NoError(t, err)
		require.Equal(t, seeds, d.Seeds, args)
	}
}

// TestConfigurationRoundTrips checks that both the flags from Config.Args and a summary's JSON
// reproduce a configuration.
func TestConfigurationRoundTrips(t *testing.T) {
	t.Parallel()
	for _, args := range []string{
		"", "-nemesis=none -seed=0", "-nodes=6 -regions=20", "-checker=frontier", "-set=none",
		"-set=pd.schedulers=isolation,scatter,net -set=store.quorum-reads=false", "-set=none,pd.rules.location-labels=",
		"-nemesis=kill,split -duration=90s -seed=18446744073709551615 -seeds=1",
	} {
		want := decodeArgs(t, strings.Fields(args)...)[0]
		require.Equal(t, []simtest.Config{want}, decodeArgs(t, want.Encode().Args()...), args)
		dir := t.TempDir()
		require.NoError(t, runs.WriteSummary(dir, &runs.Summary{
			Program: Program,
			Verdict: checker.FAIL,
			Config:  want.Encode(),
		}))
		require.Equal(t, want, decodeArgs(t, "replay", dir)[0], args)
	}
}

func TestReplayChecksRecordedOptions(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"nodes": "-nodes=500: want", "wings": "unknown option -wings"} {
		dir := t.TempDir()
		c := decodeArgs(t)[0].Encode()
		c.Options[name] = "500"
		require.NoError(t, runs.WriteSummary(dir, &runs.Summary{
			Program: Program,
			Verdict: checker.OK,
			Config:  c,
		}))
		_, err := parse(t, "replay", dir)
		require.ErrorContains(t, err, want)
		require.True(t, runs.IsUsage(err))
	}
}

func TestReplayOfAnotherSystemIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := &runs.Summary{Program: "ordeal test etcd@v3.5.4", Verdict: checker.FAIL, Config: decodeArgs(t)[0].Encode()}
	require.NoError(t, runs.WriteSummary(dir, s))
	_, err := parse(t, "replay", dir)
	require.ErrorContains(t, err, `was recorded by "ordeal test etcd@v3.5.4"`)
}

func TestWorkloadPDIsOmittedIfTheFlagsDoNotSuitIt(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]bool{
		"-nemesis=kill":               true,
		"-workload=all":               true,
		"-workload=pd -nemesis=none":  true,
		"-nemesis=split":              false,
		"-set=pd.tick=20ms":           false,
		"-checks=history":             false,
		"-workload=all -nemesis=none": false,
	} {
		configs := decodeArgs(t, strings.Fields(args)...)
		require.Equal(t, want, slices.ContainsFunc(configs, func(c simtest.Config) bool { return c.Workload == "pd" }), args)
	}
}

func TestPinsAreKeptWhileShrinking(t *testing.T) {
	t.Parallel()
	cfg := decodeArgs(t, "-set=pd.schedulers=isolation,scatter", "-set", "store.quorum-reads=false", "-nodes=6")[0]
	want := setting.Values{"pd.schedulers": "isolation,scatter", "store.quorum-reads": "false"}
	require.Equal(t, want, cfg.Pins)
	require.Equal(t, []string{"random"}, cfg.Defaults, "a pin must not turn optional conditions off")
	for _, pass := range simtest.Passes {
		candidates := append(pass.Smaller(cfg.Encode(), 1), pass.Small(cfg.Encode())...)
		for _, candidate := range candidates {
			smaller, err := simtest.Decode(candidate)
			require.NoError(t, err)
			require.Equal(t, want, smaller.Pins)
		}
	}
}

func TestCoverNamesTheCommandThatMeasuresTheStore(t *testing.T) {
	t.Parallel()
	require.Regexp(t, `^coverage: .* run -cover\n$`, coverageNote("set", "^TestNemesis$"))
	require.Empty(t, coverageNote("set", ""))
	require.Empty(t, coverageNote("", "^TestNemesis$"))
}

// TestAllPlantedBugsCompile fails where -bug only warns.
func TestAllPlantedBugsCompile(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	var console strings.Builder
	_, err := buildWithBugs(t.Context(), search.NewConsole(&console), "stale-read")
	require.NoError(t, err)
	require.NotContains(t, console.String(), "no longer compile")
}
