package process

import (
	"cmp"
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
)

// Main is the main function of a program that tries the system of an adapter, as `ordeal test` does. See harness.Main
// for flags and exit codes. It must be the first thing that main does.
func Main(a Adapter) {
	Child()
	os.Exit(Test(a, "", harness.ProgramName(), os.Args[1:]))
}

// Child must be the first call in main, and in TestMain, of a program that tries systems: it may have been started as a
// part of a trial, and does not return then.
func Child() {
	disk.Child()
	sandbox.Child()
}

// Defaults of a trial of processes.
const (
	nodesDefault    = 3
	durationDefault = 60 * time.Second
	// simulatedDuration is short: many seeds find more than a long run.
	simulatedDuration = 10 * time.Second
	clientsDefault    = 12
	timeoutDefault    = 2 * time.Second
	pausesDefault     = 60
)

// test is what the command line asks for.
type test struct {
	Config
	version string
	args    string
	net     string
	noDisk  bool
	flags   *flag.FlagSet
	// adapterFlags are the names of the flags that the adapter defines.
	adapterFlags []string
	// simulated asks for simulated time, where pauses is how often goroutines of nodes are held up.
	simulated bool
	pauses    int
	// typed is what stands in front of the flags, without the program.
	typed []string
	// program is how people call all that.
	program string
	// replay is the folder of a simulated trial.
	replay string
	// self is this program, built for simulated time.
	self   string
	status io.Writer
	// console shows how far a trial is.
	console *harness.Console
}

// Test tries a system, in a version of it or "" for what is there, and returns the exit code. program is what its user
// typed in front of the flags.
func Test(a Adapter, version, program string, arguments []string) int {
	if os.Getenv(simulatedVariable) != "" {
		return runSimulated(a)
	}
	t := &test{program: program, typed: os.Args[1 : len(os.Args)-len(arguments)], Config: Config{Adapter: a, Nodes: nodesDefault, Timeout: timeoutDefault}, version: version,
		status: os.Stderr, console: harness.NewConsole(os.Stderr)}
	fs := flag.NewFlagSet(program, flag.ContinueOnError)
	if own, ok := a.(Flags); ok {
		own.Flags(fs)
	}
	t.adapterFlags = harness.FlagsExcept(fs)
	t.define(fs)
	t.flags = fs
	p := harness.Program{Name: program, Flags: fs, Out: os.Stdout, Status: os.Stderr, Prepare: t.prepare}
	return p.Run(harness.Trial{
		System: New(t.Config), Wall: true, Duration: durationDefault, Clients: clientsDefault,
		OnProgress: t.told,
	}, arguments)
}

// told is harness.Trial.OnProgress.
func (t *test) told(now harness.Progress) {
	text := fmt.Sprintf("%3.0f s: %d operations, %d faults", now.VirtualS, now.Ops, now.Faults)
	if now.Fault != "" {
		text += ", " + now.Fault
	}
	t.console.Status(text)
}

func (t *test) define(fs *flag.FlagSet) {
	fs.IntVar(&t.Nodes, "nodes", t.Nodes, "how many nodes keep data")
	fs.StringVar(&t.Settings.Bin, "bin", "", "`path` of the system's program")
	fs.StringVar(&t.args, "args", "", "more arguments for each node, separated by spaces")
	fs.StringVar(&t.Settings.Read, "read", "", "how clients read; list says which ways there are")
	fs.DurationVar(&t.Timeout, "timeout", t.Timeout, "how long a request may take")
	fs.StringVar(&t.net, "net", netAuto, "what joins nodes: namespaces, proxies, or plain loopback, whose links can't "+
		"be hurt; auto takes the first that this machine allows")
	fs.BoolVar(&t.noDisk, "no-disk", false, "leave disks alone: a power loss takes nothing, and they have no trouble")
	fs.BoolVar(&t.simulated, "simulated", false, "run nodes and clients in simulated time: a seed is a run, which repeats "+
		"exactly; for systems in Go")
	fs.StringVar(&t.replay, "replay", "", "`folder` of a simulated trial to repeat, event by event")
	fs.IntVar(&t.pauses, "pauses", pausesDefault, "simulated: a goroutine of a node is held up at one in so many of its "+
		"allocations, which shows races inside of it; 0 for never")
}

// prepare gets the system's program, and a place for processes. It is called twice: by what was started by hand, and
// again inside of that place.
func (t *test) prepare(trial *harness.Trial) (code int, goOn bool) {
	fail := func(code int, err error) (int, bool) {
		fmt.Fprintln(t.status, err)
		return code, false
	}
	if done, err := t.check(); err != nil || done {
		if err != nil {
			return fail(harness.ExitUsage, err)
		}
		return harness.ExitOK, false
	}
	if err := t.chooseWorkloads(trial); err != nil {
		return fail(harness.ExitUsage, err)
	}
	if t.dry = trial.Nemesis == "list" && !t.simulated; !t.dry {
		if err := t.fetch(); err != nil {
			return fail(harness.ExitUsage, err)
		}
	}
	if t.simulated {
		var err error
		if t.self, err = buildSelf(t.status); err != nil {
			return fail(harness.ExitUsage, err)
		}
	}
	here, code, err := sandbox.Enter()
	if here == nil {
		if err != nil {
			return fail(harness.ExitUnknown, err)
		}
		return code, false
	}
	if !t.simulated {
		t.choose(here.Allows)
	}
	if err := t.settle(here, trial); err != nil {
		return fail(harness.ExitUnknown, err)
	}
	if t.simulated {
		sim := &simulator{Config: t.Config, here: here, program: t.self, args: t.typed, name: t.program, pauses: t.pauses}
		if t.replay != "" {
			return sim.replay(t.replay, os.Stdout), false
		}
		trial.Wall, trial.Elsewhere = false, sim.Run
		if !harness.IsSet(t.flags, "duration") {
			trial.Duration = simulatedDuration
		}
		return 0, true
	}
	t.Stopped = t.console.Done
	trial.System = New(t.Config)
	return 0, true
}

// settle gives the trial its folders. The nodes' data are on the disk of the report, and go with the cell.
func (t *test) settle(here *sandbox.Sandbox, trial *harness.Trial) error {
	if trial.Out != "" {
		if err := os.MkdirAll(trial.Out, 0o755); err != nil {
			return err
		}
	}
	dir, err := here.Temporary(trial.Out)
	if err != nil {
		return fmt.Errorf("make a folder for the nodes' data: %w", err)
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	return os.Setenv("TMPDIR", dir)
}

// check finds mistakes of the call. done says that it was only a question.
func (t *test) check() (done bool, err error) {
	t.Settings.Args, t.simulated = strings.Fields(t.args), t.simulated || t.replay != ""
	if err := cmp.Or(
		harness.RejectFlags(t.flags, t.replay != "", "with -replay, which uses the recorded settings",
			harness.FlagsExcept(t.flags, "replay", "simulated", "bin")...),
		harness.RejectFlags(t.flags, t.Settings.Read == harness.ListValue, "with -read=list", harness.FlagsExcept(t.flags, "read")...),
		harness.RejectFlags(t.flags, t.simulated, "with -simulated", append(t.adapterFlags, "net", "no-disk")...),
		harness.RejectFlags(t.flags, !t.simulated, "without -simulated", "pauses"),
	); err != nil {
		return false, err
	}
	switch {
	case t.Nodes < 1 || t.Nodes > nodesMax:
		return false, fmt.Errorf("-nodes=%d: want 1 to %d", t.Nodes, nodesMax)
	case t.Timeout <= 0:
		return false, fmt.Errorf("-timeout=%v: want a time above 0", t.Timeout)
	case !slices.Contains(netKinds, t.net):
		return false, fmt.Errorf("-net=%s: want %s", t.net, strings.Join(netKinds, ", "))
	}
	if own, ok := t.Adapter.(FlagChecker); ok {
		if err := own.CheckFlags(); err != nil {
			return false, err
		}
	}
	return t.checkRead()
}

// checkRead holds -read against what the adapter knows.
func (t *test) checkRead() (listed bool, err error) {
	if t.Settings.Read == "" {
		return false, nil
	}
	var names []string
	if r, ok := t.Adapter.(Reads); ok {
		for _, read := range r.Reads() {
			if names = append(names, read.Name); t.Settings.Read == "list" {
				fmt.Fprintf(t.status, "%s: %s\n", read.Name, read.About)
			}
		}
	}
	switch {
	case len(names) == 0:
		return false, fmt.Errorf("-read=%s: this system is read in one way only", t.Settings.Read)
	case t.Settings.Read == "list":
		return true, nil
	case !slices.Contains(names, t.Settings.Read):
		return false, fmt.Errorf("-read=%s: want %s", t.Settings.Read, strings.Join(names, ", "))
	}
	return false, nil
}
