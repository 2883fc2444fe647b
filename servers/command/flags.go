package command

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/sandbox"
	"ordeal/internal/secret"
	"ordeal/servers"
	"ordeal/servers/internal/simrun"
	"ordeal/servers/internal/tuning"
)

// defineFlags defines the flags that apply to all systems of processes.
func (c *command) defineFlags(fs *flag.FlagSet) {
	fs.IntVar(&c.Nodes, simrun.NodesOption, c.Nodes, "`number` of nodes that store data")
	fs.StringVar(&c.bin, "bin", "", "`path` of the system's executable")
	fs.StringVar(&c.upgradeTo, upgradeFlag, "", "upgrade the nodes one at a time to this `version`: a release, "+
		"a commit or a branch, or the path of a checkout or an executable; adds upgrade to -nemesis")
	fs.StringVar(&c.args, "args", "", "additional `arguments` for each node, separated by spaces; "+
		"write a secret as ${env NAME}")
	fs.StringVar(&c.pins, tuning.Option, "", "comma-separated `name=value` pairs for settings that seeds otherwise "+
		"choose; \"default\" selects the first choice of all others")
	fs.StringVar(&c.Settings.Read, simrun.ReadModeOption, "", "read `mode` of the clients; list prints the valid modes")
	fs.DurationVar(&c.Timeout, simrun.TimeoutOption, c.Timeout, "maximum `duration` of each request")
	fs.StringVar(&c.net, "net", netAuto, "network `type` in real time: namespaces, proxies, or plain (loopback "+
		"without link faults); auto selects the first that this machine supports")
	fs.Var(&c.without, simrun.WithoutOption, "comma-separated `names` of features that the test may lack: the "+
		"fault injectors disk or clock in real time and pauses in simulated time, or an untested part that an "+
		"INCONCLUSIVE verdict has named")
	fs.BoolVar(&c.simulated, "simulated", false, "run nodes and clients in simulated time, so that a seed "+
		"reproduces a run exactly; Go systems only, and the default for an ordeal.yaml where possible")
}

// inapplicableFlags returns the flags of defineFlags and NewCommand for which the system has no
// use.
func (c *command) inapplicableFlags() (names []string) {
	if c.traits.RealTime != "" {
		names = append(names, "simulated", "cover")
	}
	if len(c.traits.Reads) == 0 {
		names = append(names, simrun.ReadModeOption)
	}
	if _, isTuner := servers.As[servers.Tuner](c.Adapter); !isTuner || c.traits.NoSettings {
		names = append(names, tuning.Option)
	}
	return names
}

// checkFlags validates the flags. It returns a cli.Exit if they only request a list.
func (c *command) checkFlags() error {
	if err := secret.Resolve(c.args + " " + c.pins); err != nil {
		return err
	}
	c.Settings.Args = secret.Fields(c.args)
	listsReads := c.Settings.Read == cli.ListValue
	if err := cmp.Or(
		cli.RejectFlags(c.flags, listsReads, "with -read-mode=list",
			cli.FlagsExcept(c.flags, simrun.ReadModeOption)...),
		cli.RejectFlags(c.flags, c.simulated, "with -simulated", c.adapterFlags...),
		cli.RejectFlags(c.flags, c.simulated, "with -simulated", "net"),
		cli.RejectFlags(c.flags, c.simulated && c.without.needRealTime(), "with -simulated", simrun.WithoutOption),
		cli.RejectFlags(c.flags, !c.simulated, "without -simulated", c.simulationFlags()...),
		cli.RejectFlags(c.flags, c.cover, "with -cover, which measures a search of one version", upgradeFlag),
	); err != nil {
		return err
	}
	switch {
	case c.Nodes < 1 || c.Nodes > servers.NodesMax:
		return fmt.Errorf("-nodes=%d: want 1 to %d", c.Nodes, servers.NodesMax)
	case len(c.traits.NonVoters) > 0 && c.Nodes < c.traits.NodesMin():
		return fmt.Errorf("-nodes=%d: want at least %d, to include the non-voters", c.Nodes, c.traits.NodesMin())
	case c.Timeout <= 0:
		return fmt.Errorf("-timeout=%v: want a positive duration", c.Timeout)
	case !slices.Contains(netKinds, c.net):
		return fmt.Errorf("-net=%s: want %s", c.net, strings.Join(netKinds, ", "))
	}
	return c.checkRead()
}

// checkRead validates -read-mode against the adapter's read modes.
//
// For -read-mode=list, it prints the modes and returns a cli.Exit.
func (c *command) checkRead() error {
	if c.Settings.Read == "" {
		return nil
	}
	var names []string
	for _, read := range servers.TraitsOf(c.Adapter).Reads {
		names = append(names, read.Name)
		if c.Settings.Read == cli.ListValue {
			fmt.Fprintf(c.status, "%s: %s\n", read.Name, read.About)
		}
	}
	switch {
	case len(names) == 0:
		return fmt.Errorf("-read-mode=%s: this system has only one read mode", c.Settings.Read)
	case c.Settings.Read == cli.ListValue:
		return cli.Exit(cli.ExitOK)
	case !slices.Contains(names, c.Settings.Read):
		return fmt.Errorf("-read-mode=%s: want %s", c.Settings.Read, strings.Join(names, ", "))
	}
	return nil
}

// validate checks the flags, and makes the choices that need no build.
//
// If the adapter requests a check and the user has not chosen the kind of time, validate selects
// simulated time unless a flag rules that out. prepare falls back to real time if the build or the
// check fails.
func (c *command) validate(d *cli.Command) error {
	if err := cli.RejectFlags(c.flags, d.ReplayPath != "", "to a replay", "cover"); err != nil {
		return err
	}
	// A replay runs in the kind of time that was recorded, and nightly runs have their own default.
	chosen := c.simulated || cli.IsSet(c.flags, "simulated") || d.ReplayPath != ""
	c.automatic = c.traits.Check && !chosen
	if c.automatic {
		c.simulated = true
		if reason := c.needsRealTime(); reason != "" {
			if err := c.useRealTime(reason, !sandbox.Inside()); err != nil {
				return err
			}
		}
	}
	if err := cli.RejectFlags(c.flags, c.upgradeTo != "", "with -"+upgradeFlag, "base"); err != nil {
		return err
	}
	if err := c.checkFlags(); err != nil {
		return runs.Usagef("%w", err)
	}
	c.accepted = slices.Clone(c.without)
	c.namesWorkloads = cli.IsSet(c.flags, "workload") && d.Workload != "all"
	// A mistake is reported before the build, unless the client must be built to tell.
	if !c.traits.ClientProgram {
		if err := c.chooseWorkloads(d); err != nil {
			return runs.Usagef("%w", err)
		}
	}
	return nil
}

// needsRealTime returns the reason why simulated time cannot be the default, or "".
func (c *command) needsRealTime() string {
	realTimeFlags := append([]string{"bin", "net", "repeat"}, c.adapterFlags...)
	for _, name := range realTimeFlags {
		if cli.IsSet(c.flags, name) {
			return "-" + name + " requires it"
		}
	}
	if c.without.needRealTime() {
		return "-" + simrun.WithoutOption + "=" + c.without.String() + " requires it"
	}
	if c.upgradesToExecutable() {
		return "an executable in -" + upgradeFlag + " requires it"
	}
	return c.traits.RealTime
}

// simulationFlags returns the flags that need simulated time, given their current values.
func (c *command) simulationFlags() []string {
	if c.without.has(simrun.PausesLayer) {
		return []string{simrun.WithoutOption, "cover"}
	}
	return []string{"cover"}
}

// useRealTime gives up on simulated time, and prints the reason if announce is set. It returns a
// usage error if a flag requires simulated time.
func (c *command) useRealTime(reason string, announce bool) error {
	for _, name := range c.simulationFlags() {
		if cli.IsSet(c.flags, name) {
			return runs.Usagef("-%s does not apply in real time; remove it. "+
				"Simulated time is unavailable: %s", name, reason)
		}
	}
	c.simulated = false
	if announce {
		fmt.Fprintf(c.status, "%s: %s\n", simulationLayer.loss, reason)
	}
	return nil
}
