// Package ctl implements the command-line client of a running cluster. It reads and writes keys,
// lists regions and stores, and runs administrative commands. It uses only the API that is
// available to every client.
package ctl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/daemon"
	"ordeal/harness"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/real"
	"ordeal/world/secure"
)

// callTimeout is the timeout of one request, so that a stalled node cannot use up the timeout of the
// whole operation. Writes are not retried and may use all of it.
const callTimeout = 500 * time.Millisecond

// interruptGrace is the grace period for a command to exit after an interrupt.
const interruptGrace = time.Second

// Options configure the connection to the cluster and the output.
type Options struct {
	Topology daemon.Topology
	// Cluster is the expected cluster ID, or 0 if the caller specified none.
	Cluster uint64
	// Identity holds the client's TLS credentials. If nil, connections are not encrypted.
	Identity *secure.Identity
	// Timeout bounds one operation.
	Timeout time.Duration
	// JSON selects machine-readable output.
	JSON bool
	// Yes confirms a command that loses data.
	Yes bool
	Out io.Writer
	// Progress receives progress reports from long-running commands.
	Progress io.Writer
}

// ErrNegative indicates a negative result, such as a missing key or a failed compare-and-swap.
var ErrNegative = errors.New("no")

// subcommand is a subcommand of ctl.
type subcommand struct {
	name, args, help string
	// minArgs and maxArgs bound the number of arguments.
	minArgs, maxArgs int
	run              func(*invocation, []string) error
}

// subcommands lists the subcommands in the order in which the help shows them.
var subcommands = []subcommand{
	{"get", "KEY", "print a value", 1, 1, withKVClient(get)},
	{"put", "KEY VALUE", "write a value", 2, 2, withKVClient(put)},
	{"delete", "KEY", "delete a key", 1, 1, withKVClient(remove)},
	{"scan", "[FROM [TO]]", "print the pairs in [FROM, TO), at most " + fmt.Sprint(scanMax), 0, 2, withKVClient(scan)},
	{"cas", "KEY OLD NEW", "write NEW if the value is OLD; use - as OLD for an absent key", 3, 3, withKVClient(cas)},
	{"backup", "DIR [FROM [TO]]", "back up the pairs in [FROM, TO) to DIR", 1, 3, backUp},
	{"restore", "DIR [replace]", "restore a backup; with replace, first delete all keys in its range", 1, 2, restore},
	{verifyCommand, "DIR", "verify the integrity of a backup (needs no cluster)", 1, 1, verify},
	{"regions", "", "show regions, their leaders and replicas", 0, 0, regions},
	{"region", "KEY", "show the region that holds KEY", 1, 1, regionOf},
	{"stores", "", "show stores", 0, 0, stores},
	{"operators", "", "show the placement driver's running and finished operators", 0, 0, operators},
	{doctorCommand, "", "diagnose problems with the cluster", 0, 0, doctor},
	{"version", "[hold|release]", "show the cluster version, or hold it during an upgrade", 0, 1, clusterVersion},
	{"members", "", "show the members of the placement driver", 0, 0, members},
	{"remove-member", "MEMBER", "permanently remove a member of the placement driver", 1, 1, removeMember},
	{"split", "KEY", "split a region at KEY", 1, 1, split},
	{"merge", "REGION INTO", "merge a region into its neighbor INTO", 2, 2, merge},
	{"transfer-leader", "REGION STORE", "transfer a region's leadership to STORE", 2, 2, withRegionAndStore(transferLeader)},
	{"add-peer", "REGION STORE", "add a replica on STORE; PD later removes any excess replicas", 2, 2, withRegionAndStore(addPeer)},
	{"remove-peer", "REGION STORE", "remove the replica on STORE; PD later replaces missing replicas", 2, 2, withRegionAndStore(removePeer)},
	{"move-peer", "REGION FROM TO", "move a replica from one store to another", 3, 3, withRegionAndStore(movePeer)},
	{"decommission", "STORE", "drain a store and wait until it is removed permanently", 1, 1, decommission},
	{"recommission", "STORE", "cancel decommissioning, unless the store is already drained", 1, 1, recommission},
	{"compact", "[STORE...]", "free the disk space of deleted data now, on all stores by default", 0, cluster.StoresMax, compact},
	{RemoveFailedCommand, "STORE...", "recover from the permanent loss of stores; needs -yes, or only prints the plan",
		1, cluster.StoresMax, removeFailedStores},
	{"schedulers", "[add|remove NAME]", "list, add or remove the placement driver's schedulers", 0, 2, schedulers},
}

// SubcommandHelp returns the help text for the subcommands, one per line.
func SubcommandHelp() string {
	return xslices.Join(subcommands, "", func(v subcommand) string {
		return fmt.Sprintf("  %-32s %s\n", strings.TrimSpace(v.name+" "+v.args), v.help)
	})
}

// invocation holds the state of a running command.
type invocation struct {
	Options
	ctx    context.Context
	w      *real.World
	p      world.Proc
	c      *kvclient.Client
	status *daemon.StatusClient
}

// Run runs the subcommand in args. A negative result wraps ErrNegative, and harness.IsUsage
// identifies invalid arguments.
func Run(ctx context.Context, o Options, args []string) error {
	v, err := findSubcommand(args)
	if err != nil {
		return err
	}
	if o.Identity != nil && o.Identity.Role() < secure.Administer {
		return fmt.Errorf("certificate has role %s, but ctl requires the organizational unit (OU) to be \"administer\"", o.Identity.Role())
	}
	net := daemon.World(o.Identity)
	refused := make(chan error, 1)
	net.Listen = o.Topology.Listen()
	// A PD that has lost its data refuses the cluster's ID, which doctor explains better.
	if v.name != doctorCommand || o.Cluster != 0 {
		net.Refused = reportAllRefused(o.Topology.PDs(), refused)
	}
	w := real.New(net)
	w.SetClusterID(cmp.Or(o.Cluster, o.Topology.Cluster))
	ended := make(chan error, 1)
	if !IsOffline(args) {
		w.Go(cluster.ProbeNode, "reach", o.discoverStores(w))
	}
	w.Go(cluster.FirstClient, "ctl", func(p world.Proc) {
		inv := &invocation{Options: o, ctx: ctx, w: w, p: p, status: daemon.NewStatusClient(o.Identity)}
		if !IsOffline(args) {
			inv.c = inv.client(kvclient.Options{CallTimeout: min(callTimeout, o.Timeout), WriteTimeout: o.Timeout, OpTimeout: o.Timeout})
		}
		ended <- v.run(inv, args[1:])
	})
	select {
	case err = <-ended:
	case err = <-refused:
	case <-ctx.Done():
		select {
		case err = <-ended:
		case <-time.After(interruptGrace):
			err = errors.New("interrupted: requests already sent may still take effect")
		}
	}
	return errors.Join(err, w.Shutdown())
}

// reportAllRefused returns a real.Config.Refused callback that sends an error to report once all PD
// members have refused the connection, at which point retrying is pointless.
func reportAllRefused(members []world.Addr, report chan<- error) func(world.NodeID, error) {
	var mu sync.Mutex
	return func(to world.NodeID, err error) {
		mu.Lock()
		defer mu.Unlock()
		if len(members) == 0 {
			return
		}
		if members = slices.DeleteFunc(members, func(a world.Addr) bool { return a.Node == to }); len(members) == 0 {
			report <- fmt.Errorf("placement driver refused the connection (check -data, -at and -cluster): %w",
				daemon.ExplainRefusal(err))
		}
	}
}

// client returns a client that also discovers PD members that joined later.
func (inv *invocation) client(o kvclient.Options) *kvclient.Client {
	o.PDChanged = func(list *ordealpb.PDMembers) { inv.Topology = inv.registerMembers(inv.w, list) }
	return kvclient.New(inv.p, inv.Topology.PDs(), o)
}

// verifyCommand is the only subcommand that needs no cluster.
const verifyCommand = "verify"

// IsOffline reports whether the subcommand in args runs without a cluster.
func IsOffline(args []string) bool { return len(args) > 0 && args[0] == verifyCommand }

func findSubcommand(args []string) (subcommand, error) {
	if len(args) == 0 {
		return subcommand{}, harness.Usagef("missing subcommand; valid subcommands:\n%s", SubcommandHelp())
	}
	i := slices.IndexFunc(subcommands, func(v subcommand) bool { return v.name == args[0] })
	if i < 0 {
		return subcommand{}, harness.Usagef("unknown subcommand %q; valid subcommands:\n%s", args[0], SubcommandHelp())
	}
	v := subcommands[i]
	if n := len(args) - 1; n < v.minArgs || n > v.maxArgs {
		return v, harness.Usagef("usage: ordeal ctl %s %s", v.name, v.args)
	}
	return v, nil
}

// print writes v as JSON if JSON output was requested, and otherwise calls plain.
func (inv *invocation) print(v any, plain func()) error {
	if !inv.JSON {
		plain()
		return nil
	}
	return json.NewEncoder(inv.Out).Encode(v)
}

// printTable prints views as JSON, or as a table with the given header and one row for each view.
func printTable[V any](inv *invocation, views []V, header []any, row func(V) []any) error {
	return inv.print(views, func() {
		w := tabwriter.NewWriter(inv.Out, 0, 0, 2, ' ', 0)
		for _, cells := range slices.Insert(xslices.Map(views, row), 0, header) {
			fmt.Fprintf(w, strings.Repeat("%v\t", len(cells)-1)+"%v\n", cells...)
		}
		w.Flush()
	})
}
