package runner

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/nemesis"
)

// parse returns the store's driver, configured with the given arguments.
func parse(t *testing.T, args ...string) (*driver.Driver, error) {
	d := NewDriver(flag.NewFlagSet("test", flag.ContinueOnError))
	if _, err := driver.ParseArgs(d.FlagSet, args); err != nil {
		return nil, harness.Usagef("%w", err)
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
	require.Equal(t, []string{"register", "scan", "churn", "batch", "txn"}, d.Workloads())
	require.Equal(t, "out", d.Out)
	all := decodeArgs(t)
	require.Len(t, all, 25)
	require.Len(t, all[0].Nemesis, len(nemesis.Families()))
}

func TestSingleAndDoubleDashFlags(t *testing.T) {
	t.Parallel()
	want := decodeArgs(t, "-seed=7", "-seeds=2", "-workload=register,scan", "-nemesis=split,kill", "-duration=1m")
	got := decodeArgs(t, "--seed", "7", "--seeds=2", "-workload", "register, scan", "--nemesis=kill,split,kill", "-duration=60s")
	require.Equal(t, want, got)
	var names []string
	for _, c := range got {
		names = append(names, fmt.Sprint(c.Workload, "-", c.Seed))
		require.Equal(t, time.Minute, c.Duration)
		require.Equal(t, []string{"kill", "split"}, c.Nemesis)
	}
	require.Equal(t, []string{"register-7", "scan-7", "register-8", "scan-8"}, names)
}

func TestInvalidFlags(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args, want string
	}{
		{"-workload=foo", `-workload=foo: unknown workload "foo" (valid: `},
		{"-workload=", `unknown workload ""`},
		{"-workload=register,all", `unknown workload "all"`},
		{"-nemesis=partition,foo", `unknown nemesis "foo": want all, none, or a list of partition,kill,`},
		{"-nemesis=none,kill", "-nemesis=none,kill: "},
		{"-seed=-1", "-seed=-1: want an integer from 0 to 18446744073709551615"},
		{"-seed=x", "-seed=x: want an integer"},
		{"-seeds=0", "-seeds=0: want an integer from 1 to 1000000"},
		{"-seeds=1e3", "-seeds=1e3: want an integer"},
		{"-seed=18446744073709551615 -seeds=2", "the last seed would be larger"},
		{"-duration=60", "-duration=60: want a duration from 20ms to 24h0m0s, such as 30s or 2m"},
		{"-duration=-5s", "-duration=-5s: want"},
		{"-duration=1ms", "-duration=1ms: want"},
		{"-duration=25h", "-duration=25h: want"},
		{"-stores=0", "-stores=0: want an integer from 1 to 25"},
		{"-stores=99999999999999999999", "want an integer from 1 to 25"},
		{"-replicas=8 -stores=9", "-replicas=8: want an integer from 1 to 7"},
		{"-replicas=5 -stores=3", "-replicas=5: want at most the number of stores (3)"},
		{"-regions=0", "-regions=0: want"},
		{"-clients=0", "-clients=0: want"},
		{"-joining-stores=3", "-joining-stores=3: want an integer from 0 to 2"},
		{"-bug=foo", `-bug=foo: unknown bug "foo": -bug=list prints`},
		{"-checker=knossos", `-checker=knossos: unknown checker "knossos" (valid: auto, porcupine, frontier, fast)`},
		{"-out= -keep=1", "-keep does not apply with an empty -out"},
		{"-readers=9", "-readers=9: want -1 to 8"},
		{"-junit=flags_test.go/junit.xml", "not a directory"},
		{"-workload=lock", "want all, or a list of register,"},
		{"-workload=set,set", "set is listed twice"},
		{"-defaults=foo", `unknown group "foo"`},
		{"-no-heal=perhaps", `invalid boolean value "perhaps" for -no-heal`},
		{"-foo", "unknown flag -foo (valid: -bug -checker -clients"},
		{"-seed", "flag needs an argument"},
	} {
		_, err := parse(t, strings.Fields(c.args)...)
		require.ErrorContains(t, err, c.want, c.args)
		require.True(t, harness.IsUsage(err), c.args)
		require.NotContains(t, err.Error(), "\n", c.args)
	}
}

func TestSearchAndScheduleFlags(t *testing.T) {
	t.Parallel()
	const schedule = "+1.000s for 0.500s kill all\n"
	file := filepath.Join(t.TempDir(), harness.ScheduleFile)
	require.NoError(t, os.WriteFile(file, []byte(schedule), 0o644))
	require.Equal(t, schedule, decodeArgs(t, "-schedule="+file)[0].Schedule)
	for args, seeds := range map[string]int{
		"-until-fail": driver.SeedsMax, "-for=1m": driver.SeedsMax, "-until-fail -seeds=3": 3, "-until-fail -seed=18446744073709551614": 2,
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
		"", "-nemesis=none -seed=0", "-stores=6 -joining-stores=3", "-checker=frontier", "-no-heal -defaults=none",
		"-nemesis=kill,split -duration=90s -seed=18446744073709551615 -seeds=1",
	} {
		want := decodeArgs(t, strings.Fields(args)...)[0]
		require.Equal(t, []simtest.Config{want}, decodeArgs(t, want.Encode().Args()...), args)
		dir := t.TempDir()
		require.NoError(t, harness.WriteSummary(dir, &harness.Summary{Program: Program, Verdict: checker.FAIL, Config: want.Encode()}))
		require.Equal(t, want, decodeArgs(t, "-replay="+dir)[0], args)
	}
}

func TestReplayChecksRecordedOptions(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"stores": "-stores=500: want", "nodes": "unknown option -nodes"} {
		dir, c := t.TempDir(), decodeArgs(t)[0].Encode()
		c.Options[name] = "500"
		require.NoError(t, harness.WriteSummary(dir, &harness.Summary{Program: Program, Verdict: checker.OK, Config: c}))
		_, err := parse(t, "-replay="+dir)
		require.ErrorContains(t, err, want)
		require.True(t, harness.IsUsage(err))
	}
}

func TestReplayOfAnotherSystemIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := &harness.Summary{Program: "ordeal test etcd@v3.5.4", Verdict: checker.FAIL, Config: decodeArgs(t)[0].Encode()}
	require.NoError(t, harness.WriteSummary(dir, s))
	_, err := parse(t, "-replay="+dir)
	require.ErrorContains(t, err, `was recorded by "ordeal test etcd@v3.5.4"`)
}
