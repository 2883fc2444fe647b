package simrun

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/tuning"
	"ordeal/workloads"
)

// runPlan is the configuration passed to a simulated run. Equal plans produce identical runs.
type runPlan struct {
	harness.Config
	// The next four fields are those of the same name in machines.Config.
	Settings servers.Settings
	Upgrade  *machines.Upgrade `json:",omitempty"`
	Nodes    int
	Timeout  time.Duration
	// Pauses is simproc.Command.GoroutinePauses for the nodes.
	Pauses int
}

// worldSeed returns the seed for all randomness except the fault schedule.
func (p runPlan) worldSeed() uint64 { return harness.WorldSeed(p.seed(), p.SecondSeed) }

// seed returns the seed for the run's faults, load and network latency.
func (p runPlan) seed() uint64 { return harness.WorkloadSeed(p.Seed, p.Workload) }

// One in steadyOdds seeds has a steady load. The others concentrate it around the faults, which is
// cheaper and also leaves the system idle at times.
// If these others are devoted to changes of leader, only one in electingSteadyOdds seeds is steady.
const (
	steadyOdds         = 3
	electingSteadyOdds = 6
)

// electingRunElections is the default length of such a run, in election times. Its clients are mostly idle,
// so it costs about as much as a short run under full load.
const electingRunElections = 2 * nemesis.LongRunElections

// testsElections reports whether a run has a key-value workload on a single group that can replace its leader.
func (s *Executor) testsElections(c harness.Config) bool {
	_, hasLeader := servers.As[servers.LeaderReporter](s.Adapter)
	_, isSharded := servers.As[servers.Shards](s.Adapter)
	load, err := workloads.ByName(c.Workload)
	return hasLeader && !isSharded && s.nodesOf(c) >= machines.ReplaceMinNodes && err == nil && load.IsKeyValue()
}

// hasBursts returns harness.Config.Bursts.
func (s *Executor) hasBursts(c harness.Config) bool {
	odds := uint64(steadyOdds)
	if s.testsElections(c) {
		odds = electingSteadyOdds
	}
	return harness.WorkloadSeed(c.Seed, c.Workload)%odds != 0 && c.Knobs.Rate == 0 && c.Nemesis != "none"
}

// DefaultDuration returns the length of a run for which the user has chosen none. A run with a given
// plan is long only if the plan has late faults, as one that was copied from a long run does.
func (s *Executor) DefaultDuration(c harness.Config) time.Duration {
	plan, _ := nemesis.ParsePlan(c.Schedule) // the run reports the error
	isLate := func(e nemesis.Entry) bool { return e.At > c.Duration }
	mayBeLong := s.Upgrade == nil && (c.Schedule == "" || slices.ContainsFunc(plan.Schedule, isLate))
	if mayBeLong && s.testsElections(c) && s.hasBursts(c) {
		election := cmp.Or(c.Election, machines.ElectionMax(s.Adapter))
		return max(c.Duration, electingRunElections*election)
	}
	return c.Duration
}

// plan returns the guest's configuration for a run.
func (s *Executor) plan(c harness.Config) runPlan {
	p := runPlan{
		Config:   c,
		Settings: settingsFor(s.Settings, c),
		Upgrade:  s.upgradeOf(c),
		Nodes:    s.nodesOf(c),
		Timeout:  s.timeoutOf(c),
		Pauses:   pausesOf(c),
	}
	p.Bursts = s.hasBursts(c)
	p.Config.Settings = nil
	p.Options = nil          // the other fields hold the parsed values
	p.CutAt = 0              // see simulated.FormatCut
	p.ListNodeEvents = false // only the host observes
	knownFailures{}.applyTo(&p.Config)
	return p
}

// applyPrevention applies the flag of a control run, which overrides the user's flags. It returns an
// error for an invalid flag, or one other than -set, -read-mode, -args and -nodes.
func (p *runPlan) applyPrevention() (err error) {
	name, value, _ := strings.Cut(p.Prevention, "=")
	switch name {
	case "":
		return nil
	case "-" + NodesOption:
		p.Nodes, err = strconv.Atoi(value)
		return err
	}
	if err := applyFlag(&p.Settings, name, value); err != nil || p.Upgrade == nil {
		return err
	}
	return applyFlag(&p.Upgrade.Settings, name, value)
}

// applyFlag changes the settings of one version as the flag of a control run demands.
func applyFlag(s *servers.Settings, name, value string) error {
	switch name {
	case "-" + tuning.Option:
		return tuning.ApplyPins(s.Tunables, tuning.SplitPins(value))
	case "-" + ReadModeOption:
		s.Read = value
	case "-args":
		s.Args = slices.Concat(s.Args, strings.Fields(value))
	default:
		return fmt.Errorf("unsupported flag %s in a control run", name)
	}
	return nil
}

// The runs of a simulator may differ in these options, and in tuning.Option. Shrinking changes the nodes and
// the settings, and each case has its own options. A replay sets the flags from them, which must lead to
// the same plan.
const (
	NodesOption    = "nodes"
	TimeoutOption  = "timeout"
	WithoutOption  = "without"
	ReadModeOption = "read-mode"
)

// RunOptions lists the options in which the runs of one Executor may differ.
var RunOptions = []string{NodesOption, tuning.Option, TimeoutOption, WithoutOption, ReadModeOption}

// nodesOf returns the number of data nodes in a run.
func (s *Executor) nodesOf(c harness.Config) int {
	if n, err := strconv.Atoi(c.Options[NodesOption]); err == nil {
		return n
	}
	return s.Nodes
}

// settingsFor returns the settings of a version from which the seed of a run chooses.
func settingsFor(version servers.Settings, c harness.Config) servers.Settings {
	settings := tuning.PinnedFor(version, c)
	if mode, ok := c.Options[ReadModeOption]; ok {
		settings.Read = mode
	}
	return settings
}

// upgradeOf returns the upgrade of a run, or nil. The run's options hold for both versions.
func (s *Executor) upgradeOf(c harness.Config) *machines.Upgrade {
	if s.Upgrade == nil {
		return nil
	}
	upgrade := *s.Upgrade
	upgrade.Settings = settingsFor(upgrade.Settings, c)
	return &upgrade
}

// timeoutOf returns the time limit of the requests in a run.
func (s *Executor) timeoutOf(c harness.Config) time.Duration {
	if timeout, err := time.ParseDuration(c.Options[TimeoutOption]); err == nil {
		return timeout
	}
	return s.Timeout
}

// PausesLayer is the name in WithoutOption that turns the random pauses of goroutines off.
const PausesLayer = "pauses"

// pauseOdds delays a node's goroutine at one in this many allocations, locks and channel operations.
const pauseOdds = 60

// pausesOf returns runPlan.Pauses for a run.
func pausesOf(c harness.Config) int {
	if slices.Contains(strings.Split(c.Options[WithoutOption], ","), PausesLayer) {
		return 0
	}
	return pauseOdds
}
