package command

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/harness/nightly"
	"ordeal/harness/search/cli"
	"ordeal/internal/sandbox"
	"ordeal/internal/secret"
	"ordeal/servers"
	"ordeal/servers/internal/disk"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/simrun"
	"ordeal/servers/internal/tuning"
)

// CommandVariable is the environment variable with the shell command that replays the runs of the
// program of Main, if another program has started it.
const CommandVariable = "ORDEAL_COMMAND"

// Main is the main function of a program that tests an adapter's system, as `ordeal test` does.
// With "nightly" as its first argument, the program works like `ordeal nightly`. See cli.Main
// for flags and exit codes. Main must be the first call in main.
func Main(a servers.Adapter) {
	Child()
	d := NewCommand(a, Invocation{Name: cli.ProgramName(), System: filepath.Base(os.Args[0])})
	args := os.Args[1:]
	if len(args) > 0 && args[0] == "nightly" {
		// Shards run on several machines and are merged on another, so their paths stay relative.
		command := cmp.Or(os.Getenv(CommandVariable), d.Name)
		d.ReplayCommand = func(dir string) string { return command + " replay " + harness.ShellQuote(dir) }
		d.Usage = "Usage:\n  " + d.Name + " nightly [flags]\n"
		release := Nightly(d)
		code := d.Main(args[1:])
		release()
		os.Exit(code)
	}
	d.Usage += "  " + d.Name + " nightly [flags]\n"
	d.ReplayCommand = func(dir string) string {
		command := cmp.Or(os.Getenv(CommandVariable), harness.Command())
		return command + " replay " + harness.ShellQuote(harness.Absolute(dir))
	}
	os.Exit(d.Main(args))
}

// Nightly makes a searcher from NewCommand perform a nightly run, by default in simulated time if
// the system supports that. The caller must call release once the searcher has finished.
func Nightly(d *cli.Command) (release func()) {
	if !slices.Contains(d.Unlisted, "simulated") {
		d.SetDefault("simulated", true)
	}
	d.DefaultSearch = 0
	return nightly.Configure(d, sandbox.Inside())
}

// Guest performs one run and exits, if a simulation has started this process. Otherwise it returns
// at once. A program that only serves as Invocation.GuestDir needs no other call.
func Guest(a servers.Adapter) { simrun.Guest(a) }

// Child must be the first call in main and TestMain of a program that tests real processes. If the
// program was re-executed as a helper process of a run, Child does not return.
func Child() {
	disk.Child()
	sandbox.Child()
}

// Defaults for runs with real processes.
const (
	// nodesDefault is the smallest cluster that survives the loss of a node.
	nodesDefault = 3
	// durationDefault is the length of the fault phase in real time.
	durationDefault = 60 * time.Second
	// searchDefault is how long a command without flags searches. A single seed misses even a store
	// that never syncs.
	searchDefault = time.Minute
	// clientsDefault is the number of concurrent clients.
	clientsDefault = 12
	// timeoutDefault bounds each client request.
	timeoutDefault = 2 * time.Second
)

// command holds the settings from the command line.
type command struct {
	machines.Config
	source
	// upgradeTo is the new version of an upgrade, or "".
	upgradeTo string
	// base holds the settings of the revision of -base, or is nil.
	base *servers.Settings
	// args is the value of -args, which checkFlags splits into Settings.Args.
	args string
	// pins is the value of -set, which tuning.Tune applies.
	pins string
	// net is one of netKinds.
	net string
	// without is the value of -without.
	without layerNames
	// selectedNet is the type of network in use, which is never netAuto.
	selectedNet string
	// automatic is set if the user has left the kind of time open.
	automatic bool
	// namesWorkloads is set if the user has listed the workloads.
	namesWorkloads bool
	// listsVariants is set if a dry run lists the variants of faults, whose examples name
	// failpoints.
	listsVariants bool
	// subject identifies the system, once it has been built.
	subject harness.Subject
	// flags holds the flags of the adapter, of this package and of the searcher.
	flags *flag.FlagSet
	// adapterFlags are the names of the flags that the adapter defines.
	adapterFlags []string
	// simulated selects simulated time. Unless the user has set it, prepare may change it.
	simulated bool
	// cover is the value of -cover.
	cover bool
	// blocks lists the server's basic blocks if cover is set.
	blocks []harness.Block
	// traits holds the adapter's traits, as they were before the command line was parsed.
	traits servers.Traits
	// checkSetup is set if the runs are preceded by a check.
	checkSetup bool
	// invocation is the argument of NewCommand.
	invocation Invocation
	// guest is the path of the guest's executable.
	guest string
	// status receives progress messages and warnings.
	status io.Writer
}

// Invocation describes the command that tests a system.
type Invocation struct {
	// Name is the command without flags, such as "ordeal test etcd@v3.5.4".
	Name string
	// System is the name of the system in reports, unless the adapter's Traits have one.
	System string
	// Version is the version of the system, or "" for the default or the installed one.
	Version string
	// GuestDir returns the directory of the main package that performs a run in simulated time, by
	// calling Guest or NewCommand. If it is nil, that package is this program's.
	GuestDir func() (string, error)
	// GuestArgs holds the arguments with which that program selects the same system.
	GuestArgs []string
	// File is the path of the file that describes the system, or "". It must be among GuestArgs.
	File string
	// FileText is the content of File. Guests get this text from ReadFile, even if the file has
	// changed.
	FileText string
}

// NewCommand returns the command for a system. It first calls Guest, so it does not return in the
// process of a simulated run.
func NewCommand(a servers.Adapter, in Invocation) *cli.Command {
	simrun.Guest(a)
	c := &command{
		Config:     machines.Config{Adapter: a, Nodes: nodesDefault, Timeout: timeoutDefault},
		source:     source{version: in.Version},
		flags:      flag.NewFlagSet(in.Name, flag.ContinueOnError),
		invocation: in,
		status:     secret.Writer(os.Stderr),
	}
	if own, ok := a.(servers.Flags); ok {
		own.Flags(c.flags)
	}
	c.traits = servers.TraitsOf(a)
	c.Nodes = cmp.Or(c.traits.Nodes, c.Nodes)
	c.adapterFlags = cli.FlagsExcept(c.flags) // no others are defined yet
	c.defineFlags(c.flags)
	d := cli.New(in.Name, c.flags, harness.Config{
		Wall:         true,
		Duration:     durationDefault,
		Clients:      clientsDefault,
		Observers:    harness.Observers{Known: c.traits.Known},
		StartTimeout: c.traits.StartTimeout,
	})
	c.flags.Lookup("workload").Usage += "; the default adds append and counter if the client has those calls, " +
		"and is all in a simulated search of a bundled system"
	c.flags.Lookup("duration").Usage += "; the default is 10s in simulated time, or 24 election times for most " +
		"seeds of a server with a leader; in real time, it is 15s for an " +
		"ordeal.yaml or a search of a minute, and otherwise 1m"
	d.DefaultSearch = searchDefault
	d.SharesCluster = c.traits.SharesCluster
	d.ChoosesWorkload = c.traits.ClientProgram
	// These flags are defined after the searcher's, so that they are not recorded.
	c.flags.BoolVar(&c.cover, "cover", false,
		"with -simulated, write the statement coverage of the server to "+harness.CoveragePage+" in -out")
	if c.traits.Check {
		c.flags.BoolVar(&c.checkSetup, "check", true,
			"for an ordeal.yaml, first check the start of the nodes and the client, "+
				"and perform a run without faults")
	}
	d.ShortHelp = append(d.ShortHelp, simrun.NodesOption, "simulated", tuning.Option)
	d.Unlisted = c.inapplicableFlags()
	d.Validate = func() error { return c.validate(d) }
	d.Prepare = func(ctx context.Context) error { return c.prepare(ctx, d) }
	return d
}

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
	fs.Var(&c.without, simrun.WithoutOption, "comma-separated `layers` to remove if the server cannot run with "+
		"them: disk or clock in real time, and pauses in simulated time")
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
