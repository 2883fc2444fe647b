package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v3"

	"ordeal/checker"
	"ordeal/cluster/daemon"
	"ordeal/cluster/daemon/local"
	"ordeal/cmd/internal/ctl"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/secure"
	"ordeal/internal/xslices"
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
	// at lists client addresses of nodes, separated by commas. If it is not "", it replaces dir.
	at string
	// certificates holds the paths of the client's TLS files.
	certificates daemon.Certificates
}

// register adds the flags that locate a cluster and authenticate the client to fs.
func (f *clusterFlags) register(fs *flag.FlagSet) {
	fs.StringVar(&f.dir, "data", localDir, "data `directory` of a cluster started by \"ordeal up\"")
	fs.StringVar(&f.at, "at", "",
		"comma-separated client `addresses` of any nodes, such as 127.0.0.1:7401, for clusters not started by "+
			"\"ordeal up\"")
	f.certificates.Register(fs)
}

// find returns the cluster's topology and the client's TLS identity. The topology comes from the
// first responding node of -at if that is set, and otherwise from the file that `ordeal up` has
// written. The identity is nil without TLS.
func (f *clusterFlags) find(ctx context.Context) (topology daemon.Topology, id *secure.Identity, err error) {
	id, err = f.certificates.Identity()
	if err != nil {
		return topology, id, runs.Usagef("%v", err)
	}

	if f.at != "" {
		topology, err = daemon.NewStatusClient(id).Topology(ctx, strings.Split(f.at, ","))
		if err != nil {
			return topology, id, asFailure(fmt.Errorf("no node responded at -at=%s: %w", f.at, err))
		}
		return topology, id, nil
	}

	topology, err = daemon.ReadTopology(filepath.Join(f.dir, local.TopologyFile))
	if err != nil {
		return topology, id, runs.Usagef("no local cluster found: %v; start one with `ordeal up`, or "+
			"specify its directory with -data", err)
	}
	return topology, id, nil
}

// dashHelp explains how to pass an argument that looks like a flag.
const dashHelp = "Write -- before a key or value that begins with a dash, unless it is a number."

// buildCtl returns `ordeal ctl`. Package ctl implements its subcommands, except for bench. A
// negative result, such as a missing key, has exit code 1.
//
// All subcommands parse one set of flags, so a flag may also precede its subcommand. Each lists and
// accepts only its own flags.
func buildCtl() *urfave.Command {
	a := &ctlArgs{
		flags: flag.NewFlagSet("ctl", flag.ContinueOnError),
		opts:  ctl.Options{Out: os.Stdout, Terminal: search.IsTerminal(os.Stdout), Progress: os.Stderr},
	}
	a.register(a.flags)
	bench := ctl.Subcommand{Name: benchCommand, Summary: "measure throughput and latency"}
	c := subcommand{
		name:        "ctl",
		args:        "COMMAND",
		short:       "Query and administer a running cluster of the built-in store",
		details:     "`ordeal ctl COMMAND -h` describes a command and its flags.\n" + dashHelp,
		examples:    "  ordeal ctl put a 1\n  ordeal ctl -at=127.0.0.1:7401 regions",
		subcommands: xslices.Map(append(slices.Clip(ctl.Subcommands), bench), a.subcommand),
	}
	list := cli.FlagList{FlagSet: a.flags, Groups: []cli.FlagGroup{connectionFlags}}
	return c.bind(list, func(context.Context, []string) error {
		return runs.Usagef("ctl: missing command; `ordeal ctl -h` lists the commands")
	})
}

// connectionFlags lists the flags of every subcommand that needs a cluster.
var connectionFlags = cli.FlagGroup{
	Title: "Connection",
	Names: []string{"data", "at", "cluster", "authority", "cert", "key"},
}

// subcommand returns one subcommand of ctl.
func (a *ctlArgs) subcommand(d ctl.Subcommand) *urfave.Command {
	own := cli.FlagGroup{Title: "Flags", Names: []string{"json", "timeout"}}
	connection := connectionFlags
	switch {
	case d.Name == benchCommand:
		own.Names = benchFlags
	case d.MayDestroy:
		own.Names = append(own.Names, "yes")
	case d.IsOffline():
		own.Names = []string{"json"}
		connection.Names = nil
	}
	list := cli.FlagList{FlagSet: a.flags, Groups: []cli.FlagGroup{own, connection}}

	c := subcommand{name: "ctl " + d.Name, args: d.Args, short: strings.ToUpper(d.Summary[:1]) + d.Summary[1:]}
	if strings.Contains(d.Args, "KEY") {
		c.details = dashHelp
	}
	return c.bind(list, func(ctx context.Context, args []string) error {
		err := cmp.Or(
			cli.RejectFlags(a.flags, true, "to "+c.name, cli.FlagsExcept(a.flags, list.Names()...)...),
			cli.RejectFlags(a.flags, a.cluster.at != "", "with -at", "data"))
		if err != nil {
			return err
		}
		return a.run(ctx, d, args)
	})
}

// ctlArgs holds the flags of `ordeal ctl`.
type ctlArgs struct {
	// flags records which flags the user has set.
	flags *flag.FlagSet
	// cluster identifies the cluster.
	cluster clusterFlags
	// opts configures the subcommands. run adds the topology and the identity.
	opts ctl.Options
	// bench configures the subcommand bench.
	bench benchOptions
}

// register defines the flags of all subcommands.
func (a *ctlArgs) register(fs *flag.FlagSet) {
	a.cluster.register(fs)
	a.bench.register(fs)
	fs.Uint64Var(&a.opts.Cluster, "cluster", 0,
		"expected cluster `ID`, as printed by doctor; the command fails if the ID differs")
	fs.DurationVar(&a.opts.Timeout, "timeout", ctlTimeout, "timeout of an operation, including retries")
	fs.BoolVar(&a.opts.JSON, "json", false, "print JSON, with keys and values in base64")
	fs.BoolVar(&a.opts.Yes, "yes", false, "destroy what the command would otherwise only describe")
}

// run finds the cluster and runs a subcommand.
func (a *ctlArgs) run(ctx context.Context, sub ctl.Subcommand, args []string) (err error) {
	isBench := sub.Name == benchCommand
	if isBench {
		err = a.bench.validate()
	} else {
		err = sub.CheckArgs(args)
	}
	if err != nil {
		return err
	}
	o := a.opts
	if !sub.IsOffline() {
		o.Topology, o.Identity, err = a.cluster.find(ctx)
		if err != nil {
			return err
		}
	}

	if isBench {
		o.Topology.Cluster = cmp.Or(o.Cluster, o.Topology.Cluster)
		err = a.bench.run(ctx, o.Topology, o.Identity, os.Stdout)
		return asFailure(err)
	}

	err = sub.Run(ctx, o, args)
	negative, isNegative := errors.AsType[*ctl.NegativeError](err)
	if !isNegative {
		return asFailure(err)
	}
	if negative.Reason != "" {
		fmt.Fprintln(os.Stderr, err)
	}
	return exitWith(checker.FAIL)
}
