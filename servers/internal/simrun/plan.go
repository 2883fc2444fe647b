package simrun

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/tuning"
	"ordeal/workloads"
)

// runPlan is the configuration passed to a simulated run. The JSON text of a plan determines its
// run, so renaming a key changes all runs.
type runPlan struct {
	runs.Config
	// ServerSettings holds the settings from which the seed chooses. It includes the values that
	// Config.Settings and the options have fixed.
	ServerSettings servers.Settings `json:"Settings"`
	// Upgrade describes the version to which the nodes are upgraded, or is nil.
	Upgrade *machines.Upgrade `json:",omitempty"`
	// Nodes is the number of data nodes.
	Nodes int
	// Timeout is the time limit of each request.
	Timeout time.Duration
	// RandomPauses is set if the goroutines of the nodes are preempted and stalled at random.
	RandomPauses bool
}

// worldSeed returns the seed for all randomness except the fault schedule.
func (p runPlan) worldSeed() uint64 { return runs.WorldSeed(p.seed(), p.SecondSeed) }

// seed returns the seed for the run's faults, load and network latency.
func (p runPlan) seed() uint64 { return runs.WorkloadSeed(p.Seed, p.Workload) }

// The clients of a run send either a steady load, or bursts around the faults with pauses in
// between. Bursts are cheaper to simulate, and also test a system that is idle at times.
const (
	// One in steadyOdds seeds has a steady load.
	steadyOdds = 3
	// electingSteadyOdds replaces steadyOdds where testsElections holds. Runs with bursts are then
	// made long in order to contain many elections, so more seeds are spent on them.
	electingSteadyOdds = 6
)

// electingRunElections is the default length, in election times, of a run that tests elections and
// has bursts. Its clients are mostly idle, so it costs about as much as a short run under full load.
const electingRunElections = 2 * generate.LongRunElections

// testsElections reports whether a run has a key-value workload on a single group that can replace its leader.
func (s *Executor) testsElections(c runs.Config) bool {
	_, hasLeader := servers.As[servers.LeaderReporter](s.Adapter)
	_, isSharded := servers.As[servers.Shards](s.Adapter)
	load, err := workloads.ByName(c.Workload)
	voters := servers.TraitsOf(s.Adapter).Voters(s.nodesOf(c))
	return hasLeader && !isSharded && voters >= machines.ReplaceMinNodes && err == nil && load.IsKeyValue()
}

// hasBursts reports whether the clients of a run send their load in bursts around the faults. The
// seed decides, but the load is always steady if the user has set a rate or turned the faults off.
func (s *Executor) hasBursts(c runs.Config) bool {
	odds := uint64(steadyOdds)
	if s.testsElections(c) {
		odds = electingSteadyOdds
	}
	return runs.WorkloadSeed(c.Seed, c.Workload)%odds != 0 && c.Knobs.Rate == 0 && c.Nemesis != "none"
}

// DefaultDuration returns the length of a run for which the user has chosen none. A run with a given
// plan is long only if the plan has late faults, as one that was copied from a long run does.
func (s *Executor) DefaultDuration(c runs.Config) time.Duration {
	plan, _ := nemesis.ParsePlan(c.Schedule) // the run reports the error
	isLate := func(e fault.Entry) bool { return e.At > c.Duration }
	mayBeLong := s.Upgrade == nil && (c.Schedule == "" || slices.ContainsFunc(plan.Schedule, isLate))
	if mayBeLong && s.testsElections(c) && s.hasBursts(c) {
		election := cmp.Or(c.Election, machines.ElectionMax(s.Adapter))
		return max(c.Duration, electingRunElections*election)
	}
	return c.Duration
}

// plan returns the guest's configuration for a run. It returns an error if the number of nodes or the
// timeout in the run's options is malformed, or if the flag of a control run is invalid.
func (s *Executor) plan(c runs.Config) (runPlan, error) {
	nodes, nodesErr := parseOption(c, NodesOption, s.Nodes, strconv.Atoi)
	timeout, timeoutErr := parseOption(c, TimeoutOption, s.Timeout, time.ParseDuration)
	if err := errors.Join(nodesErr, timeoutErr); err != nil {
		return runPlan{}, err
	}
	p := runPlan{
		Config:         c,
		ServerSettings: settingsFor(s.Settings, c),
		Upgrade:        s.upgradeOf(c),
		Nodes:          nodes,
		Timeout:        timeout,
		RandomPauses:   hasPauses(c),
	}
	p.Bursts = s.hasBursts(c)

	// Clear the fields that must not be part of the plan's text.
	p.Settings = nil                           // ServerSettings holds the values
	p.Options = nil                            // the other fields hold the parsed values
	p.CutAt = 0                                // see simulated.FormatCut
	p.ListNodeEvents = false                   // only the host observes
	p.Known, p.Gaps, p.Refuted = nil, nil, nil // the guest reads them from knownFile, after the run

	err := p.applyPrevention()
	return p, err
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
	if err := applyFlag(&p.ServerSettings, name, value); err != nil || p.Upgrade == nil {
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

// The names of the options that an Executor takes from each run instead of its own configuration,
// because shrinking changes some of them and each case has its own. A replay turns the options into
// the flags of the same names, so an option and its flag must lead to the same plan.
const (
	NodesOption    = "nodes"
	TimeoutOption  = "timeout"
	WithoutOption  = runs.WithoutOption
	ReadModeOption = "read-mode"
)

// RunOptions lists the options in which the runs of one Executor may differ.
var RunOptions = []string{NodesOption, tuning.Option, TimeoutOption, WithoutOption, ReadModeOption}

// parseOption returns the parsed value of a run's option, or fallback if the run lacks the option.
func parseOption[T any](c runs.Config, name string, fallback T, parse func(string) (T, error)) (T, error) {
	text, ok := c.Options[name]
	if !ok {
		return fallback, nil
	}
	value, err := parse(text)
	if err != nil {
		return fallback, fmt.Errorf("option %s: %w", name, err)
	}
	return value, nil
}

// nodesOf returns the number of data nodes in a run.
func (s *Executor) nodesOf(c runs.Config) int {
	nodes, _ := parseOption(c, NodesOption, s.Nodes, strconv.Atoi) // Run rejects a malformed option
	return nodes
}

// settingsFor returns the settings of a version from which the seed of a run chooses.
func settingsFor(version servers.Settings, c runs.Config) servers.Settings {
	settings := tuning.PinnedFor(version, c)
	if mode, ok := c.Options[ReadModeOption]; ok {
		settings.Read = mode
	}
	return settings
}

// upgradeOf returns the upgrade of a run, or nil. The run's options hold for both versions.
func (s *Executor) upgradeOf(c runs.Config) *machines.Upgrade {
	if s.Upgrade == nil {
		return nil
	}
	upgrade := *s.Upgrade
	upgrade.Settings = settingsFor(upgrade.Settings, c)
	return &upgrade
}

// PausesLayer is the name in WithoutOption that turns the random pauses of goroutines off.
const PausesLayer = "pauses"

// hasPauses reports whether a run has left the random pauses of goroutines on.
func hasPauses(c runs.Config) bool {
	return !slices.Contains(strings.Split(c.Options[WithoutOption], ","), PausesLayer)
}
