package command

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/sandbox"
	"ordeal/internal/secret"
	"ordeal/servers"
	"ordeal/servers/internal/assembly"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/shards"
	"ordeal/servers/internal/simrun"
	"ordeal/servers/internal/simulated"
	"ordeal/servers/internal/tuning"
)

// The lengths of runs.
const (
	// simulatedDuration is the default length of the fault phase in simulated time. It is short
	// because many seeds find more bugs than one long run.
	simulatedDuration = 10 * time.Second
	// searchDuration is that length in the default search in real time.
	searchDuration = 15 * time.Second
	// electionsMin is the minimum length in election times, which matters for a slow system.
	electionsMin = 4
	// upgradeDurationFactor lengthens the default duration of a run with an upgrade, so that each
	// combination of versions lasts for about an election or more.
	upgradeDurationFactor = 2
	// baselineDuration is the length of the run without faults that follows the check.
	baselineDuration = 3 * time.Second
)

// prepare builds the system's executables and enters the sandbox. It runs twice: in the process
// that the user started, and again inside the sandbox.
//
// The first call builds, waits in sandbox.Enter until all runs are over, and returns their exit
// code as a cli.Exit. The second call takes over the results of the build, checks the setup and
// returns nil, so that the searcher performs the runs. In real time, the process of each run makes
// a third call, which performs that run; see realExecutor.
func (c *command) prepare(ctx context.Context, d *cli.Command) (err error) {
	if err := sandbox.Supported(); err != nil { // before the build, which can take minutes
		return runs.Usagef("%w", err)
	}
	c.DryRun = d.Nemesis == cli.ListValue
	c.listsVariants = c.DryRun && (d.Verbose || d.JSON)
	requested := "@" + c.version
	if err := c.build(d); err != nil {
		return runs.Usagef("%w", err)
	}
	if err := c.chooseWorkloads(d); err != nil {
		return runs.Usagef("%w", err)
	}
	if err := c.loadBlocks(); err != nil {
		return runs.Usagef("%w", err)
	}
	if err := c.protectSecrets(); err != nil {
		return runs.Usagef("%w", err)
	}
	c.recordVersion(d, requested)
	c.enableUpgrades(d)

	if d.Debugs() {
		sandbox.RelayCtrlC() // it halts the process in Delve
	}
	if d.AcceptsEditor() {
		sandbox.ShareNetwork() // a simulated run has a network of its own
	}
	box, code, err := sandbox.Enter()
	if box == nil {
		// This is the first call. The runs are over, or the sandbox could not be started.
		return cmp.Or(err, error(cli.Exit(code)))
	}
	return c.prepareInSandbox(ctx, d, box)
}

// protectSecrets makes secrets of what the flags pass to the system, and warns of those that cannot
// be masked.
func (c *command) protectSecrets() error {
	for _, name := range c.adapterFlags {
		if cli.IsSet(c.flags, name) {
			secret.AddSetting(name, c.flags.Lookup(name).Value.String())
		}
	}
	if short := secret.TooShort(); len(short) > 0 && !sandbox.Inside() {
		fmt.Fprintf(c.status, "warning: values of fewer than %d bytes cannot be masked everywhere: %s\n",
			secret.LengthMin, strings.Join(short, ", "))
	}
	return tuning.ProtectSecrets(c.Settings)
}

// prepareInSandbox is the part of prepare that only the processes in the sandbox reach.
func (c *command) prepareInSandbox(ctx context.Context, d *cli.Command, box *sandbox.Sandbox) error {
	// The nodes' data is on the same disk as the report, and is removed with the sandbox.
	dir, err := box.MkdirTemp(d.Out)
	if err != nil {
		return fmt.Errorf("create data directory: %w", err)
	}
	if err := os.Setenv("TMPDIR", dir); err != nil {
		return err
	}
	if job := os.Getenv(jobVariable); job != "" {
		return c.performJob(ctx, job, box)
	}

	c.install(d, box)
	if !c.simulated {
		fmt.Fprintln(c.status, c.selectFeatures(box.Features))
	}
	check := layerCheck{command: c, searcher: d, box: box}
	if c.checkSetup {
		d.SetupCheck = check.runFor
	}
	if c.checkSetup && d.ReplayPath == "" && !c.DryRun {
		if _, err := d.ClaimOut(); err != nil { // the lock ends with this process
			return err
		}
		if err := check.run(ctx); err != nil {
			return runs.Usagef("%w", err)
		}
		if err := check.measureElection(ctx); err != nil {
			return err
		}
		if c.Upgrade == nil { // a run without faults would not upgrade
			d.Baseline = baselineDuration
		}
		sharded, isSharded := servers.As[servers.Shards](c.Adapter)
		if isSharded && d.SearchesByDefault() && d.Nemesis == runs.DefaultNemesis {
			d.Opening = shards.OpeningPlan(sharded.Sharding(), c.ElectionTime())
		}
	}
	if d.ReplayPath == "" && !c.DryRun { // a replay has the gaps of the recorded run
		c.addGaps(d, c.checkGaps)
	}
	c.setDefaults(d)
	c.offerBuilds(d, box)
	return d.OmitUnsupported(ctx) // "all" is still unresolved if Dial requires a running node
}

// offerBuilds tells the searcher how to run other builds.
func (c *command) offerBuilds(d *cli.Command, box *sandbox.Sandbox) {
	d.OpenBuild = func(b runs.Build, paths map[string]string) (runs.Executor, error) {
		return c.openBuild(box, b, paths)
	}
	d.BuildOptions = []string{"bin"}
	d.TestOptions = testOptions
	if c.simulated {
		d.RunOptions = simrun.RunOptions
		d.SimulatesProcesses = true
	}
	if c.base != nil {
		d.Base = c.baseExecutor(box)
	} else {
		d.BaseRevision = "" // buildBase has printed a warning
	}
}

// setDefaults applies the defaults that depend on the kind of time.
func (c *command) setDefaults(d *cli.Command) {
	if c.simulated {
		d.Options["simulated"] = "true"
	}
	if d.ReplayPath != "" {
		return
	}
	switch {
	case c.simulated:
		if executor, ok := d.Executor.(*simrun.Executor); ok {
			d.Adjust = func(run *runs.Config) { c.adjustSimulated(run, executor) }
		}
		d.SetDefault("duration", c.scaleDuration(simulatedDuration))
	case d.SearchesByDefault() || c.traits.Check:
		// For a user's file, -seed then selects the same run as the search has performed.
		d.SetDefault("duration", c.scaleDuration(searchDuration))
	}
	if d.SearchesByDefault() && !c.DryRun {
		clock := "real"
		if c.simulated {
			clock = "simulated"
		}
		fmt.Fprintf(c.status, "testing %s in %s time until a run fails, or every workload has run and %v has passed\n",
			c.subject, clock, d.For)
		fmt.Fprintln(c.status, "to search longer, pass -until-fail -for=30m")
	}
	if undeclared := c.undeclaredFaults(); d.IsOpenEnded() && d.Nemesis == runs.DefaultNemesis && len(undeclared) > 0 {
		line := "faults that need a declaration in the file: " + strings.Join(undeclared, ", ")
		fmt.Fprintln(c.status, search.Wrap(line, declarationsWidth, 2 /* indent */))
	}
}

// adjustSimulated completes the configuration of a seed's run in simulated time.
func (c *command) adjustSimulated(run *runs.Config, executor *simrun.Executor) {
	if !cli.IsSet(c.flags, "duration") {
		run.Duration = executor.DefaultDuration(*run)
	}
	// A failure must not end the run if it may prove to be known, or to exist on the base too. Another
	// failure could hide behind it. During an upgrade, the rules of either version can apply.
	applies := func(r known.Rule) bool { return c.Upgrade != nil || r.AppliesTo(c.subject.Version) }
	if c.base == nil && !slices.ContainsFunc(run.Known, applies) {
		run.CutAt = runs.CutAtFailure
	}
}

// declarationsWidth is the width at which the list of undeclaredFaults is wrapped.
const declarationsWidth = 100

// undeclaredFaults names the fault families that the runs of a user's file omit, each with the key
// that would enable it.
func (c *command) undeclaredFaults() (faults []string) {
	if !c.traits.Check || c.DryRun || c.traits.Voters(c.Nodes) < machines.ReplaceMinNodes {
		return nil
	}
	_, transfers := servers.As[servers.Transfer](c.Adapter)
	_, isSharded := servers.As[servers.Shards](c.Adapter)
	_, replaces := servers.As[servers.Members](c.Adapter)
	tolerates := c.traits.Tolerances
	survivesCorruption := len(tolerates.Corruption)+len(tolerates.Truncation) > 0
	for _, f := range []struct {
		isDeclared bool
		text       string
	}{
		{isDeclared: tolerates.Wipe, text: "corrupt/wipe (tolerates.wipe)"},
		{isDeclared: survivesCorruption, text: "corrupt/bit-rot (tolerates.corruption)"},
		{isDeclared: transfers || isSharded, text: "transfer-leader (leader and operations.transfer)"},
		{isDeclared: replaces, text: "member/replace (operations.remove)"},
	} {
		if !f.isDeclared {
			faults = append(faults, f.text)
		}
	}
	return faults
}

// scaleDuration extends the length of a fault phase for a slow system, and for an upgrade.
func (c *command) scaleDuration(duration time.Duration) time.Duration {
	duration = max(duration, electionsMin*c.ElectionTime())
	if c.Upgrade != nil {
		duration *= upgradeDurationFactor
	}
	return duration
}

// recordVersion records the server that the runs use. For replays, it replaces a branch with its
// commit, and a relative path with an absolute one.
func (c *command) recordVersion(d *cli.Command, requested string) {
	d.Subject = c.subject
	if c.bin != "" {
		d.Options["bin"] = c.Settings.Bin
	}
	if name, ok := strings.CutSuffix(d.Name, requested); ok {
		d.Name = name + "@" + c.version
	}
}

// install makes the searcher perform its runs in the selected kind of time.
func (c *command) install(d *cli.Command, box *sandbox.Sandbox) {
	c.Settings.Simulated = c.simulated
	d.Wall = !c.simulated || c.DryRun
	d.Build = c.describeBuild() // the check of the setup may fail
	switch {
	case !c.simulated && !c.DryRun:
		// The process of each run creates its own System.
		c.selectFeatures(box.Features)
		d.System = nil
		d.Executor = realExecutor{command: c, box: box}
		d.Workers = 1
	case !c.simulated:
		c.selectFeatures(box.Features)
		d.System = assembly.New(c.Config)
		d.Executor = nil
	case c.DryRun:
		// Listing the faults needs no simulation, only a system with the same capabilities.
		c.Network = networks[netProxies]
		c.Disks = true
		c.Clocks = true
		c.RandomPauses = !c.without.has(simrun.PausesLayer)
		c.Simulation = new(simulated.Conn)
		d.System = assembly.New(c.Config)
		d.Executor = nil
	default:
		// The guest of each run creates its own System.
		d.System = nil
		executor := c.newSimulator(box)
		d.Executor = executor
		d.Workers = 0 // one for each processor
		d.Passes = executor.ShrinkPasses()
	}
}
