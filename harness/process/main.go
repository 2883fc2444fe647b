package process

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/harness/internal/build"
	"ordeal/harness/internal/disk"
	"ordeal/harness/internal/sandbox"
	"ordeal/harness/nightly"
)

// Main is the main function of a program that tests an adapter's system, as `ordeal test` does.
// With "nightly" as its first argument, the program works like `ordeal nightly`. See driver.Main
// for flags and exit codes. Main must be the first call in main.
func Main(a Adapter) {
	Child()
	d := NewDriver(a, "", driver.ProgramName(), nil)
	args := os.Args[1:]
	if len(args) > 0 && args[0] == "nightly" {
		os.Exit(Nightly(d, args[1:]))
	}
	os.Exit(d.Main(args))
}

// Nightly is nightly.Main for a driver from NewDriver. It selects simulated time by default.
func Nightly(d *driver.Driver, args []string) int {
	d.SetDefault("simulated", true)
	return nightly.Main(d, args, sandbox.Inside())
}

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
	// simulatedDuration replaces it in simulated time. It is short because many seeds find more
	// bugs than one long run.
	simulatedDuration = 10 * time.Second
	// simulatedElections is the minimum length in election times, which matters for a slow system.
	simulatedElections = 4
	// clientsDefault is the number of concurrent clients.
	clientsDefault = 12
	// timeoutDefault bounds each client request.
	timeoutDefault = 2 * time.Second
	// pausesDefault is the average number of allocations between two delays of a node's goroutines.
	pausesDefault = 60
)

// command holds the settings from the command line.
type command struct {
	Config
	source
	// upgradeTo is the new version of an upgrade, or "".
	upgradeTo string
	// args is the value of -args, which check splits into Settings.Args.
	args string
	// pins is the value of -set, which tune applies.
	pins string
	// net is one of netKinds.
	net string
	// noDisk runs the nodes without intercepting their system calls.
	noDisk bool
	// flags holds the flags of the adapter, of this package and of the driver.
	flags *flag.FlagSet
	// adapterFlags are the names of the flags that the adapter defines.
	adapterFlags []string
	// simulated selects simulated time. Unless the user has set it, prepare may change it.
	simulated bool
	// pauses controls how often the nodes' goroutines are delayed.
	pauses int
	// defaults holds the adapter's defaults.
	defaults Defaults
	// checkSetup is set if the runs are preceded by a check.
	checkSetup bool
	// selfArgs are the arguments that make this program call NewDriver for the same system.
	selfArgs []string
	// self is the path of this program's simulated build.
	self string
	// status receives progress messages and warnings.
	status io.Writer
}

// NewDriver returns the driver for the given version of a system, or for the installed version if
// version is "". name is the command without flags. typed holds the arguments that make a new
// instance of this program call NewDriver for the same system. In the process of a simulated run,
// NewDriver does not return.
func NewDriver(a Adapter, version, name string, typed []string) *driver.Driver {
	if os.Getenv(simulatedVariable) != "" {
		// The host reads the outcome from the standard output; see doneLine.
		err := runSimulated(a)
		switch {
		case err == nil:
			fmt.Print(doneLine)
		case harness.IsUsage(err):
			fmt.Println(usagePrefix + err.Error())
		default:
			fmt.Println(err)
		}
		os.Exit(driver.ExitOK)
	}

	c := &command{
		Config:   Config{Adapter: a, Nodes: nodesDefault, Timeout: timeoutDefault},
		source:   source{version: version},
		flags:    flag.NewFlagSet(name, flag.ContinueOnError),
		selfArgs: typed,
		status:   os.Stderr,
	}
	if own, ok := a.(Flags); ok {
		own.Flags(c.flags)
	}
	if own, ok := a.(Defaulter); ok {
		c.defaults = own.Defaults()
		c.Nodes = cmp.Or(c.defaults.Nodes, c.Nodes)
	}
	c.adapterFlags = driver.FlagsExcept(c.flags) // no others are defined yet
	c.defineFlags(c.flags)
	d := driver.New(name, c.flags, harness.Config{
		Wall:     true,
		Duration: durationDefault,
		Clients:  clientsDefault,
		Known:    c.defaults.Known,
	})
	if c.defaults.Check { // defined after the driver's flags, so that it is not recorded
		c.flags.BoolVar(&c.checkSetup, "check", true,
			"check the start of the nodes and the client before the first run")
	}
	d.Prepare = func(ctx context.Context) error { return c.prepare(ctx, d) }
	return d
}

// defineFlags defines the flags that apply to all systems of processes.
func (c *command) defineFlags(fs *flag.FlagSet) {
	fs.IntVar(&c.Nodes, "nodes", c.Nodes, "`number` of data nodes")
	fs.StringVar(&c.bin, "bin", "", "`path` of the system's executable")
	fs.StringVar(&c.upgradeTo, upgradeFlag, "", "upgrade the nodes one at a time to this `version`: a release, "+
		"a commit or a branch, or the path of a checkout or an executable; adds upgrade to -nemesis")
	fs.StringVar(&c.args, "args", "", "additional `arguments` for each node, separated by spaces")
	fs.StringVar(&c.pins, "set", "", "comma-separated `name=value` pairs for settings that seeds otherwise choose; "+
		"\"default\" selects the first choice of all others")
	fs.StringVar(&c.Settings.Read, "read", "", "read `mode` of the clients; list prints the valid modes")
	fs.DurationVar(&c.Timeout, "timeout", c.Timeout, "timeout for each request")
	fs.StringVar(&c.net, "net", netAuto, "network `type`: namespaces, proxies, or plain (loopback without link "+
		"faults); auto selects the first that this machine supports")
	fs.BoolVar(&c.noDisk, "no-disk", false, "disable disk faults and the loss of unsynced writes")
	fs.BoolVar(&c.simulated, "simulated", false, "run nodes and clients in simulated time, so that a seed "+
		"reproduces a run exactly; Go systems only, and the default for an ordeal.yaml where possible")
	fs.IntVar(&c.pauses, "pauses", pausesDefault, "with -simulated, delay a node's goroutine at one in `n` "+
		"allocations to expose races; 0 disables it")
}

// prepare builds the system's executables and enters the sandbox. It runs twice: in the process
// that the user started, and again inside the sandbox.
//
// The first call builds, waits in sandbox.Enter until all runs are over, and returns their exit
// code as a driver.Exit. The second call takes over the results of the build, checks the setup and
// returns nil, so that the driver performs the runs.
//
// If the adapter requests a check and the user has not chosen the kind of time, prepare tries
// simulated time. It falls back to real time if a flag, the build or the check rules that out.
func (c *command) prepare(ctx context.Context, d *driver.Driver) (err error) {
	// A replay runs in the kind of time that was recorded, and nightly runs have their own default.
	chosen := c.simulated || driver.IsSet(c.flags, "simulated") || d.ReplayPath != ""
	automatic := c.defaults.Check && !chosen
	if automatic {
		c.simulated = true
		if reason := c.needsRealTime(); reason != "" {
			if err := c.useRealTime(reason, !sandbox.Inside()); err != nil {
				return err
			}
		}
	}
	if err := c.check(); err != nil {
		return harness.Usagef("%w", err)
	}
	if err := c.chooseWorkloads(&d.Config); err != nil {
		return harness.Usagef("%w", err)
	}

	c.dryRun = d.Nemesis == driver.ListValue
	requested := "@" + c.version
	if err := c.build(automatic); err != nil {
		return harness.Usagef("%w", err)
	}
	c.recordVersion(d, requested)
	c.enableUpgrades(d)

	box, code, err := sandbox.Enter()
	if box == nil {
		// This is the first call. The runs are over, or the sandbox could not be started.
		return cmp.Or(err, error(driver.Exit(code)))
	}
	// The nodes' data is on the same disk as the report, and is removed with the sandbox.
	dir, err := box.MkdirTemp(d.Out)
	if err != nil {
		return fmt.Errorf("create data directory: %w", err)
	}
	if err := os.Setenv("TMPDIR", dir); err != nil {
		return err
	}

	c.install(d, box)
	if c.checkSetup && d.ReplayPath == "" && !c.dryRun {
		if err := c.checkOrFallBack(ctx, d, box, automatic); err != nil {
			return harness.Usagef("%w", err)
		}
	}
	if c.simulated {
		d.Options["simulated"] = "true"
		if d.ReplayPath == "" {
			d.SetDefault("duration", c.defaultSimulatedDuration())
		}
	}
	return nil
}

// checkOrFallBack checks the setup. With fallBack, a check that fails in simulated time is repeated
// in real time, which the runs then use too.
func (c *command) checkOrFallBack(ctx context.Context, d *driver.Driver, box *sandbox.Sandbox, fallBack bool) error {
	checkErr := c.runCheck(ctx, d)
	if checkErr == nil || !fallBack || !c.simulated {
		return checkErr
	}
	if err := c.useRealTime("in simulated time, "+checkErr.Error(), true /* announce */); err != nil {
		return err
	}
	c.install(d, box)
	return c.runCheck(ctx, d)
}

// defaultSimulatedDuration returns the default length of the fault phase in simulated time.
func (c *command) defaultSimulatedDuration() time.Duration {
	duration := max(simulatedDuration, simulatedElections*electionMax(c.Adapter))
	if c.Upgrade != nil {
		duration *= upgradeDurationFactor
	}
	return duration
}

// recordVersion replaces a branch in the recorded command with its commit, which a replay needs.
func (c *command) recordVersion(d *driver.Driver, requested string) {
	if name, ok := strings.CutSuffix(d.Name, requested); ok && len(c.selfArgs) > 0 {
		last := &c.selfArgs[len(c.selfArgs)-1]
		*last = strings.Replace(*last, requested, "@"+c.version, 1)
		d.Name = name + "@" + c.version
	}
}

// install makes the driver perform its runs in the selected kind of time.
func (c *command) install(d *driver.Driver, box *sandbox.Sandbox) {
	c.Settings.Simulated = c.simulated
	d.Wall = !c.simulated || c.dryRun
	switch {
	case !c.simulated:
		c.selectFeatures(box.Features)
		d.System = New(c.Config)
		d.Executor = nil
	case c.dryRun:
		// Listing the faults needs no simulation, only a system with the same capabilities.
		c.Network = networks[netProxies]
		c.Disks = true
		c.Clocks = true
		c.simulation = new(simulation)
		d.System = New(c.Config)
		d.Executor = nil
	default:
		// The guest of each run creates its own System.
		d.System = nil
		d.Executor = &simulator{
			Config:  c.Config,
			sandbox: box,
			program: c.self,
			args:    c.selfArgs,
			pauses:  c.pauses,
		}
	}
}

// needsRealTime returns the reason why simulated time cannot be the default, or "".
func (c *command) needsRealTime() string {
	realTimeFlags := append([]string{"bin", "net", "no-disk", "repeat"}, c.adapterFlags...)
	for _, name := range realTimeFlags {
		if driver.IsSet(c.flags, name) {
			return "-" + name + " requires it"
		}
	}
	if c.upgradesToExecutable() {
		return "an executable in -" + upgradeFlag + " requires it"
	}
	return c.defaults.RealTime
}

// useRealTime gives up on simulated time, and prints the reason if announce is set. It returns a
// usage error if a flag requires simulated time.
func (c *command) useRealTime(reason string, announce bool) error {
	if driver.IsSet(c.flags, "pauses") {
		return harness.Usagef("-pauses does not apply in real time; remove it. "+
			"Simulated time is unavailable: %s", reason)
	}
	c.simulated = false
	if announce {
		fmt.Fprintf(c.status, "running in real time, so failures cannot be replayed exactly: %s\n", reason)
	}
	return nil
}

// builtVariable passes the results of build into the sandbox.
const builtVariable = "ORDEAL_BUILT"

// build builds the system and, for simulated time, this program. With fallBack, it selects real
// time if they can be built only for that.
func (c *command) build(fallBack bool) error {
	// The sandbox may have no network, so it cannot repeat the build. These are the fields that a
	// build changes.
	results := []any{&c.Settings, &c.simulated, &c.self, &c.version, &c.Upgrade, &c.upgradeTo}
	if sandbox.Inside() {
		return json.Unmarshal([]byte(os.Getenv(builtVariable)), &results)
	}

	err := c.fetch(c.simulated)
	if err == nil && c.simulated && !c.dryRun {
		c.self, err = build.Self(c.status)
	}
	if err != nil && c.simulated && fallBack {
		reason := err
		err = c.fetch(false /* forSimulation */)
		if err == nil {
			err = c.useRealTime(reason.Error(), true /* announce */)
		}
	}
	if err != nil {
		return err
	}

	if !c.dryRun {
		if err := c.tune(&c.Settings); err != nil {
			return err
		}
		if c.Upgrade != nil {
			if err := c.tune(&c.Upgrade.Settings); err != nil {
				return err
			}
		}
	}
	text, err := json.Marshal(results)
	if err != nil {
		return err
	}
	return os.Setenv(builtVariable, string(text))
}

// check checks the flags. It returns a driver.Exit if they only request a list.
func (c *command) check() error {
	c.Settings.Args = strings.Fields(c.args)
	listsReads := c.Settings.Read == driver.ListValue
	if err := cmp.Or(
		driver.RejectFlags(c.flags, listsReads, "with -read=list", driver.FlagsExcept(c.flags, "read")...),
		driver.RejectFlags(c.flags, c.simulated, "with -simulated", append(c.adapterFlags, "net", "no-disk")...),
		driver.RejectFlags(c.flags, !c.simulated, "without -simulated", "pauses"),
	); err != nil {
		return err
	}
	switch {
	case c.Nodes < 1 || c.Nodes > NodesMax:
		return fmt.Errorf("-nodes=%d: want 1 to %d", c.Nodes, NodesMax)
	case c.Timeout <= 0:
		return fmt.Errorf("-timeout=%v: want a positive duration", c.Timeout)
	case !slices.Contains(netKinds, c.net):
		return fmt.Errorf("-net=%s: want %s", c.net, strings.Join(netKinds, ", "))
	}
	return c.checkRead()
}

// checkRead validates -read against the adapter's read modes.
//
// For -read=list, it prints the modes and returns a driver.Exit.
func (c *command) checkRead() error {
	if c.Settings.Read == "" {
		return nil
	}
	var names []string
	if r, ok := c.Adapter.(Reads); ok {
		for _, read := range r.Reads() {
			names = append(names, read.Name)
			if c.Settings.Read == driver.ListValue {
				fmt.Fprintf(c.status, "%s: %s\n", read.Name, read.About)
			}
		}
	}
	switch {
	case len(names) == 0:
		return fmt.Errorf("-read=%s: this system has only one read mode", c.Settings.Read)
	case c.Settings.Read == driver.ListValue:
		return driver.Exit(driver.ExitOK)
	case !slices.Contains(names, c.Settings.Read):
		return fmt.Errorf("-read=%s: want %s", c.Settings.Read, strings.Join(names, ", "))
	}
	return nil
}
