package process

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
	"ordeal/harness/internal/disk"
	"ordeal/harness/internal/sandbox"
	"ordeal/harness/nightly"
)

// Main is the main function of a program that tests an adapter's system, as `ordeal test` does.
// With "nightly" as its first argument, the program works like `ordeal nightly`. See harness.Main
// for flags and exit codes. Main must be the first call in main.
func Main(a Adapter) {
	Child()
	d, args := NewDriver(a, "", harness.ProgramName(), nil), os.Args[1:]
	if len(args) > 0 && args[0] == "nightly" {
		os.Exit(Nightly(d, args[1:]))
	}
	os.Exit(d.Main(args))
}

// Nightly is nightly.Main for a driver from NewDriver. It selects simulated time by default.
func Nightly(d *harness.Driver, args []string) int {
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
	nodesDefault    = 3
	durationDefault = 60 * time.Second
	// simulatedDuration is short because many seeds find more bugs than one long run.
	simulatedDuration = 10 * time.Second
	clientsDefault    = 12
	timeoutDefault    = 2 * time.Second
	pausesDefault     = 60
)

// command holds the settings from the command line.
type command struct {
	Config
	version string
	args    string
	net     string
	noDisk  bool
	flags   *flag.FlagSet
	// adapterFlags are the names of the flags that the adapter defines.
	adapterFlags []string
	// simulated selects simulated time. pauses controls how often the nodes' goroutines are
	// delayed.
	simulated bool
	pauses    int
	// selfArgs are the arguments that make this program call NewDriver for the same system.
	selfArgs []string
	// self is the path of this program's simulated build.
	self   string
	status io.Writer
}

// NewDriver returns the driver for the given version of a system, or for the installed version if
// version is "". name is the command without flags. typed holds the arguments that make a new
// instance of this program call NewDriver for the same system. In the process of a simulated run,
// NewDriver does not return.
func NewDriver(a Adapter, version, name string, typed []string) *harness.Driver {
	if os.Getenv(simulatedVariable) != "" {
		switch err := runSimulated(a); {
		case err == nil:
			fmt.Print(doneLine)
		case harness.IsUsage(err):
			fmt.Println(usagePrefix + err.Error())
		default:
			fmt.Println(err)
		}
		os.Exit(harness.ExitOK)
	}
	t := &command{selfArgs: typed, Config: Config{Adapter: a, Nodes: nodesDefault, Timeout: timeoutDefault}, version: version,
		status: os.Stderr, flags: flag.NewFlagSet(name, flag.ContinueOnError)}
	if own, ok := a.(Flags); ok {
		own.Flags(t.flags)
	}
	t.adapterFlags = harness.FlagsExcept(t.flags)
	t.defineFlags(t.flags)
	d := harness.NewDriver(name, t.flags, harness.Config{Wall: true, Duration: durationDefault, Clients: clientsDefault})
	d.Prepare = func(context.Context) error { return t.prepare(d) }
	return d
}

func (c *command) defineFlags(fs *flag.FlagSet) {
	fs.IntVar(&c.Nodes, "nodes", c.Nodes, "`number` of data nodes")
	fs.StringVar(&c.Settings.Bin, "bin", "", "`path` of the system's executable")
	fs.StringVar(&c.args, "args", "", "additional `arguments` for each node, separated by spaces")
	fs.StringVar(&c.Settings.Read, "read", "", "read `mode` of the clients; list prints the valid modes")
	fs.DurationVar(&c.Timeout, "timeout", c.Timeout, "timeout for each request")
	fs.StringVar(&c.net, "net", netAuto, "network `type`: namespaces, proxies, or plain (loopback without link "+
		"faults); auto selects the first that this machine supports")
	fs.BoolVar(&c.noDisk, "no-disk", false, "disable disk faults and the loss of unsynced writes")
	fs.BoolVar(&c.simulated, "simulated", false, "run nodes and clients in simulated time, so that a seed reproduces a run "+
		"exactly; Go systems only")
	fs.IntVar(&c.pauses, "pauses", pausesDefault, "with -simulated, delay a node's goroutine at one in `n` "+
		"allocations to expose races; 0 disables it")
}

// prepare fetches the system's executable and enters the sandbox. It runs twice: in the process
// that the user started, and again inside the sandbox.
func (c *command) prepare(d *harness.Driver) (err error) {
	if err := cmp.Or(c.check(), c.chooseWorkloads(&d.Config)); err != nil {
		return harness.Usagef("%w", err)
	}
	if c.dryRun = d.Nemesis == harness.ListValue && !c.simulated; !c.dryRun {
		if err := c.fetch(); err != nil {
			return harness.Usagef("%w", err)
		}
	}
	if c.simulated {
		if c.self, err = buildSelf(c.status); err != nil {
			return harness.Usagef("%w", err)
		}
	}
	box, code, err := sandbox.Enter()
	if box == nil {
		return cmp.Or(err, error(harness.Exit(code)))
	}
	if c.simulated {
		d.Wall, d.Executor = false, &simulator{Config: c.Config, sandbox: box, program: c.self, args: c.selfArgs, pauses: c.pauses}
		if d.ReplayPath == "" {
			d.SetDefault("duration", simulatedDuration)
		}
	} else {
		c.selectFeatures(box.Features)
		c.Stopped = d.Console.Done
		d.System = New(c.Config)
	}
	return c.createDirs(box, &d.Config)
}

// createDirs creates the run's directories. The nodes' data is on the same disk as the report and is
// removed with the sandbox.
func (c *command) createDirs(box *sandbox.Sandbox, cfg *harness.Config) error {
	if cfg.Out != "" {
		if err := os.MkdirAll(cfg.Out, 0o755); err != nil {
			return err
		}
	}
	dir, err := box.MkdirTemp(cfg.Out)
	if err != nil {
		return fmt.Errorf("create data directory: %w", err)
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	return os.Setenv("TMPDIR", dir)
}

// check checks the flags. It returns a harness.Exit if they only request a list.
func (c *command) check() error {
	c.Settings.Args = strings.Fields(c.args)
	if err := cmp.Or(
		harness.RejectFlags(c.flags, c.Settings.Read == harness.ListValue, "with -read=list", harness.FlagsExcept(c.flags, "read")...),
		harness.RejectFlags(c.flags, c.simulated, "with -simulated", append(c.adapterFlags, "net", "no-disk")...),
		harness.RejectFlags(c.flags, !c.simulated, "without -simulated", "pauses"),
	); err != nil {
		return err
	}
	switch {
	case c.Nodes < 1 || c.Nodes > nodesMax:
		return fmt.Errorf("-nodes=%d: want 1 to %d", c.Nodes, nodesMax)
	case c.Timeout <= 0:
		return fmt.Errorf("-timeout=%v: want a positive duration", c.Timeout)
	case !slices.Contains(netKinds, c.net):
		return fmt.Errorf("-net=%s: want %s", c.net, strings.Join(netKinds, ", "))
	}
	if own, ok := c.Adapter.(FlagChecker); ok {
		if err := own.CheckFlags(); err != nil {
			return err
		}
	}
	return c.checkRead()
}

// checkRead validates -read against the adapter's read modes.
func (c *command) checkRead() error {
	if c.Settings.Read == "" {
		return nil
	}
	var names []string
	if r, ok := c.Adapter.(Reads); ok {
		for _, read := range r.Reads() {
			if names = append(names, read.Name); c.Settings.Read == "list" {
				fmt.Fprintf(c.status, "%s: %s\n", read.Name, read.About)
			}
		}
	}
	switch {
	case len(names) == 0:
		return fmt.Errorf("-read=%s: this system has only one read mode", c.Settings.Read)
	case c.Settings.Read == "list":
		return harness.Exit(harness.ExitOK)
	case !slices.Contains(names, c.Settings.Read):
		return fmt.Errorf("-read=%s: want %s", c.Settings.Read, strings.Join(names, ", "))
	}
	return nil
}
