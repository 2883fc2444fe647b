// Command realsize measures how the store splits, moves and writes regions of real size, and
// compares a build with a baseline.
//
// Each scenario starts `ordeal pd` and `ordeal store` processes with their default settings, and
// writes values that cannot be compressed. The exit code is 1 if the build fails a scenario, does
// not finish it, or misses a limit. ../README.md explains the figures. The command runs only on
// Linux.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"text/tabwriter"
	"time"

	"ordeal/cluster/daemon"
	"ordeal/cluster/daemon/local"
	"ordeal/internal/xslices"
)

const mib = 1 << 20

// options holds the command-line flags, which parseOptions describes.
type options struct {
	scenarios, build, baseline, parentDir string
	phases, keepDir                       string
	regions, overloads                    int
	overloadProgram                       string
	fillBytes, growBytes, lifecycleBytes  byteSize
	valueBytes                            byteSize
	sequential, list                      bool
	linkMbits                             float64
	writeRate                             int
	window, deadline                      time.Duration
}

// experiment is one run of a scenario with one build.
type experiment struct {
	options
	*cluster
	result
	ledger *ledger
	// failedPuts counts the attempts that were repeated.
	failedPuts atomic.Int64
}

// byteSize is a flag for a number of bytes with an optional unit, such as 1.5GiB.
type byteSize int64

// String implements flag.Value.
func (s byteSize) String() string {
	if s >= mib {
		return fmt.Sprintf("%gMiB", float64(s)/mib)
	}
	return fmt.Sprint(int64(s))
}

// Set implements flag.Value.
func (s *byteSize) Set(text string) error {
	unit := 1.0
	for suffix, bytes := range map[string]float64{"KiB": 1 << 10, "MiB": mib, "GiB": 1 << 30} {
		if number, ok := strings.CutSuffix(text, suffix); ok {
			text, unit = number, bytes
		}
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || n*unit < 1 {
		return errors.New("expected a positive size such as 4096, 16KiB, 280MiB or 1.5GiB")
	}
	*s = byteSize(n * unit)
	return nil
}

// parseOptions exits the process on -help or a malformed flag.
func parseOptions() options {
	o := options{fillBytes: 280 * mib, growBytes: 1536 * mib, lifecycleBytes: 10 << 30, valueBytes: 4 << 10}
	flag.StringVar(&o.scenarios, "scenarios", "",
		"comma-separated `names` of the scenarios (default all but lifecycle, regions and the upgrades)")
	flag.BoolVar(&o.list, "list", false, "list the scenarios and exit")
	flag.StringVar(&o.build, "build", "", "executable or git `revision` to measure (default the working copy)")
	flag.StringVar(&o.baseline, "baseline", "",
		"executable or git `revision` to compare with; lifecycle starts on it and upgrades to the build")
	flag.StringVar(&o.overloadProgram, "overload", "",
		"`executable` of system/interop/overload, for writers and batch-gets (default the working copy)")
	flag.StringVar(&o.parentDir, "dir", "",
		"`directory` for temporary data, and the logs of failed runs (default $TMPDIR)")
	flag.StringVar(&o.keepDir, "keep", "",
		"`directory` that keeps the clusters of the scenario regions, from which a later run starts")
	flag.IntVar(&o.regions, "regions", 1000, "number of regions in the scenario regions")
	flag.StringVar(&o.phases, "phases", "idle,kill,dead,restart",
		"comma-separated `names` of the phases of the scenario regions that follow the splits")
	flag.IntVar(&o.overloads, "overloads", 0, "number of overloads at the end of the scenario regions")
	flag.Var(&o.fillBytes, "fill-size", "`size` of the data in fill")
	flag.Var(&o.growBytes, "grow-size", "`size` of the data in grow")
	flag.Var(&o.lifecycleBytes, "lifecycle-size", "`size` of the data in lifecycle")
	flag.Var(&o.valueBytes, "value-size", "`size` of the values of loads")
	flag.BoolVar(&o.sequential, "sequential", false, "write ascending keys instead of scattered ones")
	flag.Float64Var(&o.linkMbits, "link", 100, "bandwidth of the link in fill, in Mbit/s")
	flag.IntVar(&o.writeRate, "write-rate", 200,
		"continuous puts per second in grow and lifecycle, and checked operations in regions")
	flag.DurationVar(&o.window, "window", 30*time.Second,
		"duration of a measurement of a rate, and of the loss of a zone")
	flag.DurationVar(&o.deadline, "deadline", 10*time.Minute,
		"time after which a step, such as a load or the moves after it, counts as not finished")
	flag.Parse()
	return o
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, parseOptions())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "realsize:", err)
		os.Exit(1)
	}
}

// run runs the chosen scenarios, and prints a table after each.
func run(ctx context.Context, o options) (err error) {
	switch {
	case flag.NArg() > 0:
		return fmt.Errorf("unexpected arguments %q; see -help", flag.Args())
	case o.valueBytes > valueBytesMax:
		return fmt.Errorf("-value-size must be at most %v", byteSize(valueBytesMax))
	case o.linkMbits <= 0 || o.writeRate <= 0 || o.window <= 0 || o.deadline <= 0:
		return errors.New("-link, -write-rate, -window and -deadline must be positive")
	case o.regions < regionsStores || o.overloads < 0:
		return fmt.Errorf("-regions must be at least %d, and -overloads at least 0", regionsStores)
	case o.list:
		table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
		for _, s := range scenarios {
			fmt.Fprintf(table, "%s\t%s\n", s.name, s.description)
		}
		return table.Flush()
	}
	chosen, err := selectScenarios(o.scenarios)
	if err != nil {
		return err
	}
	if o.keepDir != "" && slices.ContainsFunc(chosen, func(s scenario) bool { return !s.resumes }) {
		return errors.New("-keep supports only the scenarios regions and regions-upgrade")
	}
	programs, err := os.MkdirTemp(o.parentDir, "realsize-programs-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(programs)
	if o.build, err = findProgram(ctx, o.build, filepath.Join(programs, "build")); err != nil {
		return fmt.Errorf("-build: %w", err)
	}
	if o.baseline != "" {
		if o.baseline, err = findProgram(ctx, o.baseline, filepath.Join(programs, "baseline")); err != nil {
			return fmt.Errorf("-baseline: %w", err)
		}
	}

	var failed []string
	for _, s := range chosen {
		progress("%s: build", s.name)
		build, baseline := runExperiment(ctx, o, s, "build", o.build), &result{}
		if o.baseline != "" && !s.upgrades && ctx.Err() == nil {
			progress("%s: baseline", s.name)
			baseline = runExperiment(ctx, o, s, "baseline", o.baseline)
		}
		if !report(os.Stdout, s.name, build, baseline) {
			failed = append(failed, s.name)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("failed scenarios: %s", strings.Join(failed, ", "))
	}
	return nil
}

// selectScenarios returns the scenarios in a comma-separated list, or the default ones for "".
func selectScenarios(list string) (chosen []scenario, err error) {
	if list == "" {
		return slices.DeleteFunc(slices.Clone(scenarios), func(s scenario) bool { return s.optional }), nil
	}
	for name := range strings.SplitSeq(list, ",") {
		i := slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown scenario %q; see -list", name)
		}
		chosen = append(chosen, scenarios[i])
	}
	return chosen, nil
}

// findRepository returns the root directory of the working copy.
func findRepository(ctx context.Context) (string, error) {
	root, err := exec.CommandContext(ctx, "git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return "", fmt.Errorf("find the repository: %w", err)
	}
	return strings.TrimSpace(string(root)), nil
}

// findProgram returns the path of an ordeal executable. Unless name is a file, it builds one in the
// new directory dir: from the git revision name, or from the working copy if name is "".
func findProgram(ctx context.Context, name, dir string) (string, error) {
	if info, err := os.Stat(name); err == nil && !info.IsDir() {
		return filepath.Abs(name)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	source, err := findRepository(ctx)
	if err != nil {
		return "", err
	}
	program := filepath.Join(dir, "ordeal")
	commands := [][]string{{"mkdir", dir}}
	if name != "" {
		archive := filepath.Join(dir, "source.tar")
		commands = append(commands,
			[]string{"git", "-C", source, "archive", "-o", archive, name},
			[]string{"tar", "-C", dir, "-xf", archive})
		source = dir
	}
	for _, args := range append(commands, []string{"go", "-C", source, "build", "-o", program, "./cmd/ordeal"}) {
		if out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, out)
		}
	}
	return program, nil
}

// makeClusterDir returns the directory of a cluster, which is new unless -keep names it. side is
// "build" or "baseline".
func makeClusterDir(o options, s scenario, side string) (string, error) {
	if o.keepDir == "" {
		return os.MkdirTemp(o.parentDir, "realsize-"+s.name+"-")
	}
	dir := filepath.Join(o.keepDir, side)
	return dir, os.MkdirAll(dir, 0o755)
}

// chooseHost returns the loopback address of the earlier cluster in dir, or else a random one.
func chooseHost(dir string) (string, error) {
	earlier, err := daemon.ReadTopology(filepath.Join(dir, local.TopologyFile))
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Sprintf("127.%d.%d.1", 1+rand.IntN(250), rand.IntN(250)), nil
	}
	if err != nil {
		return "", err
	}
	host, _, err := net.SplitHostPort(earlier.PD[0].Clients)
	return host, err
}

// runExperiment runs a scenario with the program of one side, and removes the data afterward unless
// -keep is set. It keeps the nodes' logs if the scenario fails.
func runExperiment(ctx context.Context, o options, s scenario, side, program string) *result {
	dir, err := makeClusterDir(o, s, side)
	if err != nil {
		return &result{err: err}
	}
	host, err := chooseHost(dir)
	if err != nil {
		return &result{err: err}
	}
	ctx, fail := context.WithCancelCause(ctx)
	c := &cluster{program: program, txn: s.txn, dir: dir, host: host, fail: fail}
	e := &experiment{options: o, cluster: c, ledger: &ledger{sequential: o.sequential}}
	e.err = cmp.Or(s.run(e, ctx), context.Cause(ctx))
	fail(nil)
	c.close()

	garbage := []string{dir}
	if e.err != nil {
		progress("%s: %v; the logs are in %s", s.name, e.err, dir)
		garbage = xslices.Map(slices.Concat(c.pds, c.stores), func(n *node) string { return n.Dir })
	}
	if o.keepDir != "" {
		garbage = nil
	}
	for _, path := range garbage {
		e.err = errors.Join(e.err, os.RemoveAll(path))
	}
	return &e.result
}
