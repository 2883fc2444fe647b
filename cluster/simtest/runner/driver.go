package runner

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	clustersim "ordeal/cluster/sim"
	"ordeal/cluster/simtest"
	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/workloads"
)

// Program is the name under which runs of Ordeal's store are recorded.
const Program = "ordeal run"

// Default flag values for Ordeal's store.
const (
	defaultSeeds   = 5
	defaultClients = 8
)

// NewDriver returns the driver for Ordeal's store and adds its flags to fs.
//
// The driver's Prepare function checks the flags and creates the pool of workers. With -bug or
// -cover, it first builds a worker from the source tree.
func NewDriver(fs *flag.FlagSet) *driver.Driver {
	var options simtest.Config
	options.DefineOptions(fs)
	d := driver.New(Program, fs, harness.Config{
		Workload: strings.Join(workloads.Defaults(), ","),
		Clients:  defaultClients,
		Subject:  harness.Subject{Name: "ordeal", Version: harness.Revision()},
	})
	d.SetDefault("seeds", defaultSeeds)
	d.ReplayCommand = ReplayCommand
	d.Passes = simtest.Passes
	d.Traits = simtest.Traits
	d.States = map[string]string{}
	for _, s := range clustersim.States() {
		d.States[s.Name] = s.About
	}
	cover := fs.Bool("cover", false,
		"measure the statement coverage of the store, and write "+harness.CoveragePage+" to -out")
	d.Prepare = func(ctx context.Context) error {
		if err := checkLists(d, options.Bug); err != nil {
			return err
		}
		if d.Nemesis == driver.ListValue {
			return nil // nothing will run, so no pool is needed
		}
		if err := driver.RejectFlags(fs, *cover, "with -cover", "bug"); err != nil {
			return err
		}
		if d.Workload == "all" {
			d.Workload = strings.Join(workloads.ForStore(), ",")
		}
		// Report invalid options now, before a worker is built or started.
		for _, name := range d.Workloads() {
			if _, err := simtest.Decode(d.ConfigFor(name, d.Seed)); err != nil {
				return err
			}
		}

		pool, err := NewPool(ctx, d.Console, options.Bug != "")
		d.Executor = pool
		if options.Bug != "" {
			d.Suffix = "-" + options.Bug
		}
		if err == nil && *cover {
			return pool.MeasureCoverage(ctx, d.Console)
		}
		return err
	}
	return d
}

// checkLists handles -bug=list and -nemesis=list. It rejects flags that do not apply to them, and
// for -bug=list prints each planted bug with the flags that find it quickly.
func checkLists(d *driver.Driver, bug string) error {
	others := func(names ...string) []string {
		// In a test, the flag set also holds the flags of package testing.
		return slices.DeleteFunc(driver.FlagsExcept(d.FlagSet, names...), func(n string) bool {
			return strings.HasPrefix(n, "test.")
		})
	}
	if bug != driver.ListValue {
		return driver.RejectFlags(d.FlagSet, d.Nemesis == driver.ListValue, "with -nemesis=list",
			others("nemesis", "v", "json")...)
	}
	if err := driver.RejectFlags(d.FlagSet, true, "with -bug=list", others("bug")...); err != nil {
		return err
	}
	table := tabwriter.NewWriter(d.Stdout, 0, 0, 2, ' ', 0)
	for _, b := range simtest.Bugs() {
		fmt.Fprintf(table, "%s\t-workload=%s -nemesis=%s  %s\n", b.Name, b.Workload, b.Nemesis, b.Defect)
	}
	table.Flush()
	return driver.Exit(driver.ExitOK)
}

// ReplayCommand returns the `ordeal replay` command for a directory, as the user would type it. Its
// paths stay relative, so it also works for a copy of the directory on another machine.
func ReplayCommand(dir string) string { return command() + " replay " + harness.ShellQuote(dir) }

// command returns the shell command that starts this program.
func command() string {
	if strings.Contains(os.Args[0], "go-build") { // go run or go test
		return "go run ./cmd/ordeal"
	}
	return harness.ShellQuote(os.Args[0])
}
