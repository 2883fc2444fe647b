package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/cluster/daemon"
	"ordeal/cmd/internal/ctl"
	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/world/secure"
)

const (
	// ctlTimeout is the default timeout of a ctl operation.
	ctlTimeout = 5 * time.Second
	// benchCommand is the name of the subcommand that measures a cluster; see benchOptions.
	benchCommand = "bench"
)

// clusterFlags holds the flags that identify a running cluster.
type clusterFlags struct {
	// dir is the data directory of a cluster that `ordeal up` has started.
	dir string
	// at is the client address of any node. If it is not "", it is used instead of dir.
	at string
	// certificates holds the paths of the client's TLS files.
	certificates daemon.Certificates
}

// register adds the flags that locate a cluster and authenticate the client to fs.
func (f *clusterFlags) register(fs *flag.FlagSet) {
	fs.StringVar(&f.dir, "data", localDir, "data `directory` of a cluster started by \"ordeal up\"")
	fs.StringVar(&f.at, "at", "",
		"client `address` of any node, such as 127.0.0.1:7401, for clusters not started by \"ordeal up\"")
	f.certificates.Register(fs)
}

// find returns the cluster's topology and the client's TLS identity. The topology comes from the
// node at -at if that is set, and otherwise from the file that `ordeal up` has written. The
// identity is nil without TLS.
func (f *clusterFlags) find(ctx context.Context) (topology daemon.Topology, id *secure.Identity, err error) {
	id, err = f.certificates.Identity()
	if err != nil {
		return topology, id, harness.Usagef("%v", err)
	}

	if f.at != "" {
		if err := daemon.NewStatusClient(id).GetJSON(ctx, f.at, daemon.TopologyPath, &topology); err != nil {
			return topology, id, asFailure(fmt.Errorf("no node responded at -at=%s: %w", f.at, err))
		}
		return topology, id, nil
	}

	topology, err = daemon.ReadTopology(filepath.Join(f.dir, daemon.TopologyFile))
	if err != nil {
		return topology, id, harness.Usagef("no local cluster found: %v; start one with `ordeal up`, or "+
			"specify its directory with -data", err)
	}
	return topology, id, nil
}

// ctlCommand is `ordeal ctl`. Package ctl implements its subcommands, except for bench. A negative
// result, such as a missing key, has exit code 1.
var ctlCommand = command{
	name:  "ctl",
	args:  "COMMAND [ARGUMENTS]",
	short: "Query and administer a running cluster",
	examples: ctl.SubcommandHelp() +
		"  bench                            measure throughput and latency\n\n" +
		"Write -- before a key or value that begins with a dash, unless it is a number.",
	flags: func(fs *flag.FlagSet) func(context.Context, []string) error {
		a := &ctlArgs{flags: fs, opts: ctl.Options{Out: os.Stdout, Progress: os.Stderr}}
		a.register(fs)
		return a.run
	},
}

// ctlArgs holds the flags of `ordeal ctl`.
type ctlArgs struct {
	// flags tells which flags the user has set.
	flags *flag.FlagSet
	// cluster identifies the cluster.
	cluster clusterFlags
	// opts configures the subcommands. run adds the topology and the identity.
	opts ctl.Options
	// bench configures the subcommand bench.
	bench benchOptions
}

func (a *ctlArgs) register(fs *flag.FlagSet) {
	a.cluster.register(fs)
	a.bench.register(fs)
	fs.Uint64Var(&a.opts.Cluster, "cluster", 0,
		"expected cluster `ID`, as printed by doctor; the command fails if the ID differs")
	fs.DurationVar(&a.opts.Timeout, "timeout", ctlTimeout, "timeout of an operation, including retries")
	fs.BoolVar(&a.opts.JSON, "json", false, "print JSON, with keys and values in base64")
	fs.BoolVar(&a.opts.Yes, "yes", false, "execute the plan of "+ctl.RemoveFailedCommand+" instead of printing it")
}

// rejectUnusedFlags returns an error for a flag that has no effect on the subcommand in args. All
// subcommands share one set of flags, so parsing accepts any of them.
func (a *ctlArgs) rejectUnusedFlags(args []string) error {
	fs := a.flags
	isBench := isSubcommand(args, benchCommand)
	isRemoval := isSubcommand(args, ctl.RemoveFailedCommand)
	return cmp.Or(
		driver.RejectFlags(fs, !isBench, "without bench", "for", "clients", "reads", "keys", "bytes"),
		driver.RejectFlags(fs, isBench, "to bench", "json", "timeout"),
		driver.RejectFlags(fs, !isRemoval, "without "+ctl.RemoveFailedCommand, "yes"),
		driver.RejectFlags(fs, a.cluster.at != "", "with -at", "data"),
		driver.RejectFlags(fs, ctl.IsOffline(args), "to offline commands", driver.FlagsExcept(fs, "json")...),
	)
}

// isSubcommand reports whether args selects the named subcommand.
func isSubcommand(args []string, name string) bool { return len(args) > 0 && args[0] == name }

// run finds the cluster and runs the subcommand in args.
func (a *ctlArgs) run(ctx context.Context, args []string) (err error) {
	if err := a.rejectUnusedFlags(args); err != nil {
		return err
	}
	o := a.opts
	if !ctl.IsOffline(args) {
		o.Topology, o.Identity, err = a.cluster.find(ctx)
		if err != nil {
			return err
		}
	}

	if isSubcommand(args, benchCommand) {
		if len(args) > 1 {
			return harness.Usagef("bench: unexpected argument %q: only flags are accepted", args[1])
		}
		o.Topology.Cluster = cmp.Or(o.Cluster, o.Topology.Cluster)
		err = a.bench.run(ctx, o.Topology, o.Identity, os.Stdout)
		return asFailure(err)
	}

	err = ctl.Run(ctx, o, args)
	if !errors.Is(err, ctl.ErrNegative) {
		return asFailure(err)
	}
	// A bare ErrNegative comes from a subcommand that has printed its own explanation.
	if reason := strings.TrimPrefix(err.Error(), ctl.ErrNegative.Error()); reason != "" {
		fmt.Fprintln(os.Stderr, "no"+reason)
	}
	return exitWith(checker.FAIL)
}
