package main

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/world"
)

var (
	testsSystems = flag.Bool("systems", false, "run the tests that need all built-in systems")
	usagePattern = flag.String("usages", "", "with -systems, try only the usages that match this `regexp`")
)

// provocations holds schedules that accompany a usage, which starts at provokedStart. The rounds use
// them in turn. Some usages wait for an event, or affect only new files, and a quiet system has
// neither. A system skips the faults that it does not support.
var provocations = []string{
	"",
	// Restarts make servers create and rename files.
	`+1.500s for 0.100s kill all process
	 +6.000s for 0.100s kill all process`,
	// The others elect a leader, and the old one must catch up. A database that does neither takes a
	// snapshot on request.
	`+1.500s for 6.000s partition isolate(leader(0))
	 +3.000s admin-command checkpoint all`,
	// New replicas need snapshots, and merges need neighbors.
	`+0.000s split region(0)
	 +0.500s split region(0)
	 +1.500s conf-change shrink region(0)
	 +1.500s replace-member any(0)
	 +4.000s conf-change shrink region(1)`,
}

const (
	// usageRounds is the number of attempts in which a usage must take effect once. Each has other
	// settings and another example.
	usageRounds = 16
	// usagesPerRun bounds the usages that share a run.
	usagesPerRun = 12
	// usageGap is the time in which a system recovers between two of them.
	usageGap = 4 * time.Second
	// provokedStart is the start of a usage within its provocation, and provokedDuration is then its
	// duration. That lets a slow server restart.
	provokedStart    = time.Second
	provokedDuration = 10 * time.Second
	// usageRate is the number of client operations per second. It is low, so that several systems can
	// be tested at once.
	usageRate = 100
)

// TestEveryUsageTakesEffect injects every usage of every fault into every built-in system. Each
// must take effect or be declared unavailable, and none may cause an error of the harness. Debian's
// packages redis-server, redis-sentinel, postgresql and zookeeper must be installed.
func TestEveryUsageTakesEffect(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	if !*testsSystems {
		t.Skip("takes over an hour, and needs other servers; run it with -systems, as the nightly workflow does")
	}
	for name, system := range map[string][]string{
		"ordeal-real":      {"ordeal"},
		"ordeal-simulated": {"ordeal", "-simulated"},
		"etcd-real":        {"etcd"},
		"etcd-simulated":   {"etcd", "-simulated"},
		"nats-real":        {"nats"},
		"nats-simulated":   {"nats", "-simulated"},
		"postgres":         {"postgres"},
		"redis":            {"redis"},
		"redis-cluster":    {"redis-cluster"},
		"zookeeper":        {"zookeeper"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			matrix := usageMatrix{t: t, system: system, outcomes: map[string][]string{}}
			matrix.check()
		})
	}
}

// TestCrashOnNewLeaderOfRegions checks the fault on a system whose leaders belong to regions.
func TestCrashOnNewLeaderOfRegions(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	matrix := usageMatrix{t: t, system: []string{"ordeal", "-nodes=1"}}
	schedule, err := nemesis.ParseSchedule("+0.000s for 1.000s crash-on new-leader all process")
	require.NoError(t, err)
	summary := matrix.run(schedule, time.Second)
	require.Equal(t, 1, summary.Attempted())
	require.Empty(t, summary.Faults[0].Skipped)
}

// usageMatrix tries the usages of faults on one system.
type usageMatrix struct {
	t *testing.T
	// system holds the arguments of `ordeal test` that select the system.
	system []string
	// workload is that of the next runs; "" means register.
	workload string
	// runs counts the runs so far.
	runs int
	// outcomes describes the attempts without effect, by the name of the usage.
	outcomes map[string][]string
}

// check fails the test unless each available usage takes effect. Those that select the holder of a lock
// need the workload lock, and so are available only if the system has locks.
func (m *usageMatrix) check() {
	all := m.available()
	m.t.Logf("%d usages are available", len(all))
	needsLock := func(v generate.Usage) bool { return strings.Contains(v.Name, "holder(") }
	m.checkUsages(slices.DeleteFunc(slices.Clone(all), needsLock))

	m.workload = "lock"
	args := slices.Concat([]string{"test"}, m.system, []string{"-workload=" + m.workload, "-nemesis=none", "-duration=1s"})
	if code, _, stderr := ordeal(m.t, m.t.TempDir(), args...); code == cli.ExitUsage {
		require.Contains(m.t, stderr, "-workload="+m.workload)
		m.t.Logf("no client can hold a lock: %s", stderr)
		return
	}
	m.checkUsages(xslices.Filter(all, needsLock))
}

// checkUsages fails the test unless each of the usages takes effect in one of the rounds.
func (m *usageMatrix) checkUsages(pending []generate.Usage) {
	for round := range usageRounds {
		var left []generate.Usage
		for batch := range slices.Chunk(pending, usagesPerRun) {
			left = append(left, m.try(batch, round)...)
		}
		// A usage may have been disturbed by the one before it.
		slices.Reverse(left)
		pending = left
	}
	for _, v := range pending {
		m.t.Errorf("%s never took effect:\n%s", v.Name, strings.Join(m.outcomes[v.Name], "\n"))
	}
}

// command runs `ordeal test` for the system with -json, and returns a decoder of its output.
func (m *usageMatrix) command(flags ...string) (output *json.Decoder, stderr string) {
	args := slices.Concat([]string{"test"}, m.system, []string{"-json"}, flags)
	_, stdout, stderr := ordeal(m.t, m.t.TempDir(), args...)
	require.NotEmpty(m.t, stdout, "ordeal %s: %s", strings.Join(args, " "), stderr)
	return json.NewDecoder(strings.NewReader(stdout)), stderr
}

// available returns the usages that the system does not declare unavailable.
func (m *usageMatrix) available() (all []generate.Usage) {
	for output, _ := m.command("-nemesis=list"); output.More(); {
		var v generate.Usage
		require.NoError(m.t, output.Decode(&v))
		selected, err := regexp.MatchString(*usagePattern, v.Name)
		require.NoError(m.t, err)
		if selected && v.Unavailable == "" {
			all = append(all, v)
		}
	}
	require.NotEmpty(m.t, all)
	return all
}

// example returns the schedule of a usage for a round. Its first fault is the usage's.
func (m *usageMatrix) example(v generate.Usage, round int) nemesis.Schedule {
	example, err := nemesis.ParseSchedule(v.Examples[round%len(v.Examples)])
	require.NoError(m.t, err)
	require.NotEmpty(m.t, example, v.Name)
	provocation, err := nemesis.ParseSchedule(provocations[round%len(provocations)])
	require.NoError(m.t, err)
	if len(provocation) == 0 {
		return example
	}
	e := example[0]
	e.At = provokedStart
	if e.For > 0 {
		e.For = provokedDuration
	}
	if crash, ok := e.Fault.(catalog.CrashOn); ok {
		crash.Nodes = fault.Selector{Kind: fault.SelectAll} // the event may occur on any of them
		e.Fault = crash
	}
	return append(nemesis.Schedule{e}, provocation...)
}

// try injects one example of each usage in a single run, and returns the usages without effect.
func (m *usageMatrix) try(batch []generate.Usage, round int) (left []generate.Usage) {
	var schedule nemesis.Schedule
	var faults []string
	end := usageGap
	for _, v := range batch {
		example := m.example(v, round)
		faults = append(faults, fault.Text(example[0].Fault))
		start := end
		for _, e := range example {
			e.At += start
			end = max(end, e.At+e.For+usageGap)
			schedule = append(schedule, e)
		}
	}

	var flags []string
	if round%3 == 1 && m.system[0] == ownStore {
		flags = append(flags, "-nodes=5") // replicas need spare stores to move, which hinder merges
	}
	summary := m.run(schedule, end, flags...)
	for i, v := range batch {
		isOther := func(f world.FaultRecord) bool { return f.Fault != faults[i] }
		records := slices.DeleteFunc(slices.Clone(summary.Faults), isOther)
		if slices.ContainsFunc(records, func(f world.FaultRecord) bool { return f.TookEffect }) {
			continue
		}
		left = append(left, v)
		for _, f := range records {
			outcome := fmt.Sprintf("%s: %s%s", f.Fault, f.Skipped, f.Evidence)
			m.t.Log("no effect:", outcome)
			m.outcomes[v.Name] = append(m.outcomes[v.Name], outcome)
		}
	}
	return left
}

// run performs a run with a new seed. The run may find a bug of the system, but none of the harness.
func (m *usageMatrix) run(schedule nemesis.Schedule, duration time.Duration, flags ...string) *runs.Summary {
	m.runs++
	file := filepath.Join(m.t.TempDir(), runs.ScheduleFile)
	require.NoError(m.t, os.WriteFile(file, []byte(schedule.String()), 0o644))
	flags = append(flags, "-workload="+cmp.Or(m.workload, "register"), "-schedule="+file,
		"-duration="+duration.String(), fmt.Sprint("-seed=", m.runs), fmt.Sprint("-rate=", usageRate))
	output, stderr := m.command(flags...)
	summary := new(runs.Summary)
	require.NoError(m.t, output.Decode(summary))
	m.t.Log(summary, summary.Reason())
	if summary.Undecided() {
		m.t.Errorf("%s\n%s%s", summary.Reason(), schedule, stderr)
	}
	return summary
}
