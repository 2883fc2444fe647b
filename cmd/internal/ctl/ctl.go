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
	"sync"
	"text/tabwriter"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/daemon"
	"ordeal/harness/search"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/secure"
	"ordeal/internal/xslices"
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
	// Progress receives progress reports from long-running commands.
	Progress io.Writer
}

// ErrNegative indicates a negative result, such as a missing key or a failed compare-and-swap.
var ErrNegative = errors.New("no")

// invocation holds the state of a running command.
type invocation struct {
	Options
	// ctx ends when the user interrupts the command.
	ctx context.Context
	// w connects to the nodes' peer addresses.
	w *real.World
	// p is the proc that runs the subcommand.
	p world.Proc
	// c is the client for single operations, bound to p. It is nil for an offline subcommand.
	c *kvclient.Client
	// status queries the nodes' client addresses.
	status *daemon.StatusClient
}

// Run runs the subcommand in args. A negative result wraps ErrNegative, and harness.IsUsage
// identifies invalid arguments. The subcommand runs as a proc of a real world, because the client
// of package kvclient requires one. Run returns when it ends, when all members of PD have refused
// the connection, or shortly after ctx ends.
func Run(ctx context.Context, o Options, args []string) error {
	sub, err := findSubcommand(args)
	if err != nil {
		return err
	}
	if o.Identity != nil && o.Identity.Role() < secure.Administer {
		return fmt.Errorf("certificate has role %s, but ctl requires the organizational unit (OU) to be \"administer\"",
			o.Identity.Role())
	}

	net := daemon.World(o.Identity)
	refused := make(chan error, 1)
	net.Listen = o.Topology.Listen()
	// A PD that has lost its data refuses the cluster's ID, which doctor explains better.
	if sub.name != doctorCommand || o.Cluster != 0 {
		net.Refused = reportAllRefused(o.Topology.PDs(), refused)
	}
	w := real.New(net)
	w.SetClusterID(cmp.Or(o.Cluster, o.Topology.Cluster))

	// Both channels are buffered, so that their senders do not block once Run has returned.
	ended := make(chan error, 1)
	if !IsOffline(args) {
		w.Go(cluster.ProbeNode, "reach", o.discoverStores(w))
	}
	w.Go(cluster.FirstClient, "ctl", func(p world.Proc) {
		inv := &invocation{
			Options: o,
			ctx:     ctx,
			w:       w,
			p:       p,
			status:  daemon.NewStatusClient(o.Identity),
		}
		if !IsOffline(args) {
			inv.c = inv.client(kvclient.Options{
				CallTimeout:  min(callTimeout, o.Timeout),
				WriteTimeout: o.Timeout,
				OpTimeout:    o.Timeout,
			})
		}
		ended <- sub.run(inv, args[1:])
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
	o.PDChanged = func(list *ordealpb.PDMembers) { inv.Topology = inv.registerMembers(inv.w, list) }
	return kvclient.New(inv.p, inv.Topology.PDs(), o)
}

// print writes v as JSON if JSON output was requested, and otherwise calls plain. plain may be nil
// only if JSON output was requested.
func (inv *invocation) print(v any, plain func()) error {
	if !inv.JSON {
		plain()
		return nil
	}
	return json.NewEncoder(inv.Out).Encode(v)
}

// confirm prints that the command succeeded if err is nil, and otherwise returns err.
func (inv *invocation) confirm(err error) error {
	if err != nil {
		return err
	}
	return inv.print(map[string]bool{"ok": true}, func() { fmt.Fprintln(inv.Out, "OK") })
}

// printTable prints views as JSON, or as a table with the given header and one row for each view.
// views should not be nil, which JSON shows as null.
func printTable[V any](inv *invocation, views []V, header []any, row func(V) []any) error {
	return inv.print(views, func() {
		const padding = 2 // spaces between columns
		w := tabwriter.NewWriter(inv.Out, 0, 0, padding, ' ', 0)
		printRow := func(cells []any) {
			fmt.Fprintln(w, xslices.Join(cells, "\t", func(cell any) string { return fmt.Sprint(cell) }))
		}
		printRow(header)
		for _, v := range views {
			printRow(row(v))
		}
		w.Flush()
	})
}

const (
	// logInterval is the minimum interval between two updates in a log.
	logInterval = time.Second
	// repeatInterval is the interval at which a log repeats a line that has not changed.
	repeatInterval = 30 * time.Second
	// updateColumnsMax limits an update on a terminal, because a wrapped line cannot be
	// overwritten.
	updateColumnsMax = 79
	// eraseLine moves a terminal's cursor to the start of the line and erases the line.
	eraseLine = "\r\x1b[K"
)

// progress shows the progress of a long-running command. Each line starts with the elapsed time. On
// a terminal, an update replaces the previous one; in a log, updates are separate lines.
type progress struct {
	// w receives the output. It is not the command's standard output, which scripts may parse.
	w io.Writer
	// terminal is true if w can overwrite a line.
	terminal bool
	// began is when the command started.
	began time.Time
	// lastLine is when the last complete line was written.
	lastLine time.Time
	// lastText is the text of the last complete line.
	lastText string
}

// newProgress returns a progress that writes to w, with times that count from now.
func newProgress(w io.Writer) *progress {
	return &progress{w: w, terminal: search.IsTerminal(w), began: time.Now()}
}

// note writes a line that stays visible, unless it has just been written.
func (p *progress) note(text string) {
	if text == p.lastText && time.Since(p.lastLine) < repeatInterval {
		return
	}
	p.erase()
	fmt.Fprintln(p.w, p.withTime(text))
	p.lastLine = time.Now()
	p.lastText = text
}

// update shows the current state.
func (p *progress) update(text string) {
	switch {
	case p.terminal:
		fmt.Fprintf(p.w, "%s%.*s", eraseLine, updateColumnsMax, p.withTime(text))
	case time.Since(p.lastLine) >= logInterval:
		p.note(text)
	}
}

// erase removes the last update from a terminal. It must be called before other output.
func (p *progress) erase() {
	if p.terminal {
		fmt.Fprint(p.w, eraseLine)
	}
}

// withTime prefixes text with the elapsed time, as in "[1m5s] text".
func (p *progress) withTime(text string) string {
	return fmt.Sprintf("[%v] %s", time.Since(p.began).Round(time.Second), text)
}
