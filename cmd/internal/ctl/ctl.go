// Package ctl implements the command-line client of a running cluster. It reads and writes keys,
// lists regions and stores, and runs administrative commands. It uses only the API that is
// available to every client.
package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/daemon"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/secure"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/real"
)

// callTimeout is the timeout of one request, so that a stalled node cannot use up the timeout of
// the whole operation. Writes are not retried and may use all of it.
const callTimeout = 500 * time.Millisecond

// interruptGrace is the grace period for a command to exit after an interrupt.
const interruptGrace = time.Second

// Options configure the connection to the cluster and the output.
type Options struct {
	// Topology holds the addresses of the cluster's nodes. It is unused by an offline subcommand.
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
	// Out receives the results.
	Out io.Writer
	// Terminal is set if Out is a terminal, which would obey the control characters in a value.
	Terminal bool
	// Progress receives progress reports from long-running commands.
	Progress io.Writer
}

// NegativeError is a negative result, such as a missing key or a failed compare-and-swap.
type NegativeError struct {
	// Reason is empty if the subcommand has printed its own explanation.
	Reason string
}

// Error implements error.
func (e *NegativeError) Error() string { return "no: " + e.Reason }

// negativef returns a NegativeError with a formatted reason.
func negativef(format string, args ...any) error {
	return &NegativeError{Reason: fmt.Sprintf(format, args...)}
}

// invocation holds the state of a running command.
type invocation struct {
	Options
	// ctx ends when the user interrupts the command.
	ctx context.Context
	// world connects to the nodes' peer addresses.
	world *real.World
	// proc is the proc that runs the subcommand.
	proc world.Proc
	// kv is the client for single operations, bound to proc. It is nil for an offline subcommand.
	kv *kvclient.Client
	// status queries the nodes' client addresses.
	status *daemon.StatusClient
}

// Run runs the subcommand with arguments that have passed CheckArgs. A negative result wraps a
// NegativeError, and runs.IsUsage identifies invalid arguments. The subcommand runs as a proc of
// a real world, because the client of package kvclient requires one. Run returns when it ends, when
// all members of PD have refused the connection, or shortly after ctx ends.
func (s Subcommand) Run(ctx context.Context, o Options, args []string) (err error) {
	if o.Identity != nil && o.Identity.Role() < secure.Administer {
		return fmt.Errorf("certificate has role %s, but ctl requires the organizational unit (OU) to be \"administer\"",
			o.Identity.Role())
	}

	config := daemon.WorldConfig(o.Identity)
	refused := make(chan error, 1)
	config.Listen = o.Topology.Listen()
	// A PD that has lost its data refuses the cluster's ID, which doctor explains better.
	if s.Name != doctorCommand || o.Cluster != 0 {
		config.Refused = reportAllRefused(o.Topology.PDs(), refused)
	}
	w := real.New(config)
	w.SetClusterID(cmp.Or(o.Cluster, o.Topology.Cluster))

	// Both channels are buffered, so that their senders do not block once Run has returned.
	ended := make(chan error, 1)
	if !s.IsOffline() {
		w.Go(cluster.ProbeNode, "reach", o.discoverStores(w))
	}
	w.Go(cluster.FirstClient, "ctl", func(p world.Proc) {
		inv := &invocation{
			Options: o,
			ctx:     ctx,
			world:   w,
			proc:    p,
			status:  daemon.NewStatusClient(o.Identity),
		}
		if !s.IsOffline() {
			inv.kv = inv.client(kvclient.Options{
				CallTimeout:  min(callTimeout, o.Timeout),
				WriteTimeout: o.Timeout,
				OpTimeout:    o.Timeout,
			})
		}
		ended <- s.run(inv, args)
	})

	select {
	case err = <-ended:
	case err = <-refused:
	case <-ctx.Done():
		// A long-running command watches ctx and can explain how to resume, so give it time to do
		// so.
		select {
		case err = <-ended:
		case <-time.After(interruptGrace):
			err = errors.New("interrupted: requests already sent may still take effect")
		}
	}
	shutdownErr := w.Shutdown()
	return errors.Join(err, shutdownErr)
}

// reportAllRefused returns a real.Config.Refused callback that sends an error to report once all PD
// members have refused the connection, at which point retrying is pointless.
func reportAllRefused(members []world.Addr, report chan<- error) func(world.NodeID, error) {
	var mu sync.Mutex // guards members, which shrinks to those that have not refused
	return func(to world.NodeID, err error) {
		mu.Lock()
		defer mu.Unlock()
		if len(members) == 0 {
			return // already reported
		}
		members = slices.DeleteFunc(members, func(a world.Addr) bool { return a.Node == to })
		if len(members) == 0 {
			report <- fmt.Errorf("placement driver refused the connection (check -data, -at and -cluster): %w",
				daemon.ExplainRefusal(err))
		}
	}
}

// client returns a client that also discovers PD members that joined later.
func (inv *invocation) client(o kvclient.Options) *kvclient.Client {
	o.PDChanged = func(list *ordealpb.PDMembers) { inv.Topology = inv.registerMembers(inv.world, list) }
	return kvclient.New(inv.proc, inv.Topology.PDs(), o)
}

// registerMembers registers the addresses of new members with w and returns the updated topology.
func (o Options) registerMembers(w *real.World, list *ordealpb.PDMembers) daemon.Topology {
	topology := o.Topology.WithMembers(list, o.Topology.PD)
	for _, at := range topology.PD {
		w.SetAddr(daemon.PDNode(at.ID), at.Peers)
	}
	return topology
}

// discoverInterval is the interval at which ctl refreshes store addresses.
const discoverInterval = 200 * time.Millisecond

// discoverStores returns a proc that keeps discovering store addresses. The initial topology can be
// incomplete: a node that has just started does not know all stores, and stores may have joined
// after `ordeal up` wrote its file.
func (o Options) discoverStores(w *real.World) func(world.Proc) {
	return func(p world.Proc) {
		c := kvclient.New(p, o.Topology.PDs(), kvclient.Options{
			CallTimeout: callTimeout,
			PDChanged:   func(list *ordealpb.PDMembers) { o.registerMembers(w, list) },
		})
		for ; ; p.Sleep(discoverInterval) {
			all, err := c.Stores()
			if err != nil {
				continue // the command itself reports the error
			}
			for _, s := range all {
				at := daemon.StoreAddrs(s)
				node := cluster.StoreNode(at.ID)
				if at.Peers != "" && w.Addr(node) != at.Peers {
					w.SetAddr(node, at.Peers)
				}
			}
		}
	}
}
