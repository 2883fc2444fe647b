package command

import (
	"cmp"
	"context"
	"flag"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ordeal/harness"
	"ordeal/harness/nightly/nightlycli"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/phrase"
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
	ResetJUnit()
	d := NewCommand(a, Invocation{Name: cli.ProgramName(), System: filepath.Base(os.Args[0])})
	args := os.Args[1:]
	if len(args) > 0 && args[0] == "nightly" {
		// Shards run on several machines and are merged on another, so their paths stay relative.
		command := cmp.Or(os.Getenv(CommandVariable), runs.ShellProgram(d.Name))
		d.ReplayCommand = func(dir string) string { return command + " replay " + runs.ShellQuote(dir) }
		d.Usage = "Usage:\n  " + d.Name + " nightly [flags]\n"
		release := Nightly(d)
		code := d.Main(args[1:])
		release()
		os.Exit(code)
	}
	d.Usage += "  " + d.Name + " nightly [flags]\n"
	d.ReplayCommand = func(dir string) string {
		command := cmp.Or(os.Getenv(CommandVariable), runs.Command())
		return command + " replay " + runs.ShellQuote(runs.Absolute(dir))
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
	return nightlycli.Configure(d, sandbox.Inside())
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

// ResetJUnit calls [cli.ResetJUnit] with the program's arguments, unless this process performs runs
// for the one that the user has started.
func ResetJUnit() {
	if !sandbox.Inside() {
		cli.ResetJUnit(os.Args[1:])
	}
}

// Defaults for runs with real processes.
const (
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
	// accepted is the value that the user has given, before the check removed any layer.
	accepted layerNames
	// checkGaps holds the gaps that the check has found.
	checkGaps []runs.Gap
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
	subject runs.Subject
	// flags holds the flags of the adapter, of this package and of the searcher.
	flags *flag.FlagSet
	// adapterFlags are the names of the flags that the adapter defines.
	adapterFlags []string
	// simulated selects simulated time. Unless the user has set it, prepare may change it.
	simulated bool
	// cover is the value of -cover.
	cover bool
	// blocks lists the server's basic blocks if cover is set.
	blocks []runs.Block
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
		Config:     machines.Config{Adapter: a, Nodes: servers.DefaultNodes, Timeout: timeoutDefault},
		source:     source{version: in.Version},
		flags:      flag.NewFlagSet(in.Name, flag.ContinueOnError),
		invocation: in,
		status:     secret.Writer(phrase.PrintableWriter(os.Stderr)),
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
		Observers:    runs.Observers{Known: c.traits.Known},
		StartTimeout: c.traits.StartTimeout,
	})
	c.flags.Lookup("workload").Usage += "; the default is all with -until-fail, -for or the one-minute test, unless " +
		"-seeds or a read mode is set, and otherwise adds append and counter if the client has those calls"
	c.flags.Lookup("duration").Usage += "; the default is 10s in simulated time, or 24 times the failover time for " +
		"most seeds of a server with a leader; in real time, it is 15s for an " +
		"ordeal.yaml or the default one-minute test, and otherwise 1m"
	d.DefaultSearch = searchDefault
	d.SharesCluster = c.traits.SharesCluster
	d.ChoosesWorkload = c.traits.ClientProgram
	// These flags are defined after the searcher's, so that they are not recorded.
	c.flags.BoolVar(&c.cover, "cover", false,
		"with -simulated, write the statement coverage of the server to "+runs.CoveragePage+" in -out")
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
