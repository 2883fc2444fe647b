// Command versus compares the store with etcd on every kind of call, and on starts, failovers and
// backups, and with Dragonboat on writes to many groups. ../README.md describes the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"time"

	"ordeal/internal/xslices"
)

// options holds the command-line flags.
type options struct {
	// run selects the rows by their names.
	run *regexp.Regexp
	// pairs is the number of measurements of each system per row.
	pairs int
	// warmUp and window are the durations of the load before and during a measurement.
	warmUp, window time.Duration
	// seed determines the keys.
	seed uint64
	// dir receives the executables and the data.
	dir string
	// ordeal is the path of Ordeal's executable.
	ordeal string
}

func main() {
	o := options{run: regexp.MustCompile("")}
	flag.Func("run", "`regexp` that selects rows, such as 'put, 1 client' or "+lifecycleName, func(s string) (err error) {
		o.run, err = regexp.Compile(s)
		return err
	})
	flag.IntVar(&o.pairs, "pairs", 3, "number of measurements of each system per row")
	flag.DurationVar(&o.warmUp, "warm", 300*time.Millisecond, "duration of the load before each measurement")
	flag.DurationVar(&o.window, "window", 2*time.Second, "duration of each measurement")
	flag.Uint64Var(&o.seed, "seed", 1, "seed from which the clients choose their keys")
	flag.StringVar(&o.dir, "dir", os.TempDir(), "`directory` in which a temporary one holds the data")
	flag.StringVar(&o.ordeal, "ordeal", "", "`executable` of the store's nodes (default a build of the working copy)")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "versus:", err)
		os.Exit(1)
	}
}

// run prints the tables of the rates and one of the lifecycle. Progress goes to standard error.
func run(ctx context.Context, o options) (err error) {
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected arguments %q; see -help", flag.Args())
	}
	if o.pairs < 1 || o.window <= 0 {
		return errors.New("-pairs and -window must be positive")
	}
	rows, hasLifecycle := selectRows(o.run), o.run.MatchString(lifecycleName)
	hasEtcd, hasDragonboat := len(rows) > 0 || hasLifecycle, o.run.MatchString(dragonboatRow.String())
	if !hasEtcd && !hasDragonboat {
		return fmt.Errorf("-run=%s selects no row", o.run)
	}
	if o.dir, err = os.MkdirTemp(o.dir, "ordeal-versus-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.dir)) }()
	store, err := storeSystem(o)
	if err == nil && hasDragonboat {
		var rates []rateResult
		rates, err = compareRates(ctx, o, pair[system]{store, dragonboatSystem}, []row{dragonboatRow})
		printRates(os.Stdout, dragonboatSystem.name, rates)
	}
	if err != nil || !hasEtcd {
		return err
	}
	etcd, err := etcdSystem()
	if err != nil {
		return err
	}

	systems := pair[system]{store, etcd}
	rates, err := compareRates(ctx, o, systems, rows)
	for _, isSeparate := range []bool{false, true} {
		isListed := func(r rateResult) bool { return r.row.isSeparate() == isSeparate }
		printRates(os.Stdout, etcd.name, xslices.Filter(rates, isListed))
	}
	if err != nil || !hasLifecycle {
		return err
	}
	figures, err := compareLifecycles(ctx, o, systems)
	printLifecycles(os.Stdout, figures)
	return err
}
