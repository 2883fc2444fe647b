package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/workloads"
	"ordeal/world"
)

// checkDir is the directory, below -out, that a failed check leaves behind.
const checkDir = "check"

// runCheck starts the system, calls CheckSetup and prints its warnings. It returns an error if the
// system does not start or fails the check.
func (c *command) runCheck(ctx context.Context, d *driver.Driver) error {
	fmt.Fprintln(c.status, "checking the start of the nodes and the client")
	run := harness.Config{System: d.System, Wall: d.Wall, Workload: harness.DefaultWorkload, Nemesis: "none", Seed: d.Seed,
		Duration: time.Millisecond, Clients: 1, Unhealed: d.Unhealed, SetupOnly: true, FailedOnly: true}
	logs := ""
	if d.Out != "" {
		run.Out = filepath.Join(d.Out, checkDir)
		logs = "\nthe logs of the nodes are in " + run.Out
	}
	system, _ := d.System.(*System) // nil in simulated time, where waiting takes no time
	stop := startBackground(ctx, func(ctx context.Context) {
		if system != nil && Sleep(ctx, slowStart) {
			system.explainWait(c.status)
		}
	})
	s, err := d.Run(ctx, run)
	if stop(); err != nil {
		return err
	}
	for _, warning := range s.Warnings {
		fmt.Fprintln(c.status, "warning:", warning)
	}
	if s.Kind == harness.KindNotStarted {
		return fmt.Errorf("the check failed: %s%s%s", strings.Join(s.Reasons, "; "), system.startAdvice(), logs)
	} else if s.Err() != nil {
		return fmt.Errorf("the check failed: %s; -check=false skips it%s", strings.Join(s.Reasons, "; "), logs)
	}
	return nil
}

const (
	// A call must return within deadlineGrace after its deadline. shortDeadline is the timeout of
	// the calls that are expected to fail.
	shortDeadline, deadlineGrace = 300 * time.Millisecond, 2 * time.Second
	// anyPort is a port whose addresses show whether the network has proxies.
	anyPort = 20101
	// callsTimeout bounds one attempt of checkCalls, and refusalTimeout the writes to a killed store.
	callsTimeout, refusalTimeout = 30 * time.Second, 5 * time.Second
	// checkRetryInterval is the pause before a failed step of the check is repeated.
	checkRetryInterval = 100 * time.Millisecond
	// Before a fault, checkWriters clients write for writeDuration, at most writesMax times each.
	checkWriters, writeDuration, writesMax = 8, 100 * time.Millisecond, 1000
)

// setupCheck holds the state of CheckSetup. Its methods are safe for concurrent use.
type setupCheck struct {
	sys  *System
	keys atomic.Int64

	mu sync.Mutex
	// warnings holds the first warning of each format.
	warnings map[string]string
}

// CheckSetup implements harness.SetupChecker. It tests each call of every store's client with
// unusual values, and then pauses and kills the nodes during writes. The system must be ready.
//
// An error describes a client that would falsify verdicts. A warning describes a result that a
// correct client may have: a missing operation, an imprecise error, or an anomaly of the server.
func (s *System) CheckSetup(kill bool) (warnings []string, err error) {
	c := &setupCheck{sys: s, warnings: map[string]string{}}
	err = c.run(kill)
	if errors.Is(err, errNoRecovery) {
		c.warn("the check is incomplete: %v", err)
		err = nil // the runs will report the server
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Values(c.warnings)), err
}

// run performs the steps of the check, up to the first error.
func (c *setupCheck) run(kill bool) error {
	s := c.sys
	// Concurrent transactions could conflict even on different keys.
	for _, n := range s.Stores() {
		err := c.retry(callsTimeout, n, func(ctx context.Context) error {
			// A key's value is unknown after an error, so each attempt has its own.
			return WithClient(ctx, s.cfg.Adapter, n, func(client Client) error { return checkCalls(ctx, client, c.newKey()+"/2", c.warn) })
		})
		if err != nil {
			return fmt.Errorf("%w%s", err, logSuffix(s.nodes[n.ID-1].likelyCause()))
		}
	}
	if err := checkLeader(s.cfg.Adapter, s.Stores(), leaderCheckTimeout); err != nil {
		return err
	}
	if err := c.checkFault("paused", c.pauseAll); err != nil || !kill {
		return err
	}
	return c.checkFault("killed", c.killStores)
}

func (c *setupCheck) warn(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.warnings[format] = cmp.Or(c.warnings[format], fmt.Sprintf(format, args...))
}

func (c *setupCheck) newKey() string { return fmt.Sprint("check/", c.keys.Add(1)) }

// retry repeats f, which uses a client of n, until it succeeds or fails permanently, for at most
// harness.StartTimeout. timeout applies to each attempt. Nodes that have exited are restarted,
// because a crash of the server is no flaw of the client.
func (c *setupCheck) retry(timeout time.Duration, n *Node, f func(context.Context) error) error {
	var first error
	err := retry(harness.StartTimeout, checkRetryInterval, func() error {
		for _, m := range c.sys.nodes {
			if m.unexpectedExit() != "" {
				c.warn("during the check, %s %v", m.title(), m.exits())
			}
		}
		c.sys.Supervise()
		err := cmp.Or(harness.Permanent(c.sys.Aborted()), callWithin(timeout, f))
		first = cmp.Or(first, err)
		return err
	})
	if err != nil && err.Error() != first.Error() {
		err = fmt.Errorf("%w (the first attempt failed with: %v)", err, first)
	}
	if err != nil {
		return fmt.Errorf("client of %s: %w", n.Name, err)
	}
	return nil
}

var (
	errIgnoresDeadline = harness.Permanent(fmt.Errorf("a call did not return within %v after the deadline of its context", deadlineGrace))
	errNoRecovery      = errors.New(harness.KindNoRecovery)
)

// callWithin is like withTimeout, but abandons f and returns errIgnoresDeadline if f is late.
func callWithin(limit time.Duration, f func(context.Context) error) error {
	done := make(chan error, 1)
	go func() { done <- withTimeout(limit, f) }()
	// With two timers, a stall of this whole process cannot use up the grace period.
	for _, wait := range []time.Duration{limit, deadlineGrace} {
		select {
		case err := <-done:
			return err
		case <-time.After(wait):
		}
	}
	return errIgnoresDeadline
}

func (c *setupCheck) pauseAll() error {
	return eachConcurrently(c.sys.nodes, func(m *machine) error { return processes{c.sys}.Pause(world.NodeID(m.ID)) })
}

// killStores kills the stores, and checks that writes are then reported to have no effect.
func (c *setupCheck) killStores() error {
	n, key := c.sys.nodes[0].Node, c.newKey()
	if err := eachConcurrently(c.sys.stores(), (*machine).kill); err != nil || n.Listen(anyPort) != n.Addr(anyPort) {
		return err // a proxy accepts connections even if its node is down
	}
	return permanentOnly(callWithin(refusalTimeout, func(ctx context.Context) error {
		return WithClient(ctx, c.sys.cfg.Adapter, n, func(client Client) error {
			_ = client.Put(ctx, key, "x") // it may use a connection that was open before the kill
			_, swapErr := client.CompareAndSwap(ctx, key, absent, "x")
			for _, err := range []error{swapErr, client.Put(ctx, key, "x"), client.Delete(ctx, key)} {
				if !errors.Is(err, workloads.ErrNoEffect) {
					c.warn("a write whose connection was refused is not reported to have no effect, which weakens the verdicts: %v; "+
						`a client program should respond with "outcome":"failed", and an adapter should return workloads.NoEffect`, err)
				}
			}
			return nil
		})
	}))
}

// permanentOnly returns err if it is permanent, and nil otherwise.
func permanentOnly(err error) error {
	if harness.IsPermanent(err) {
		return err
	}
	return nil
}

// blameServer wraps errNoRecovery around an error that is not permanent. It is for calls that have
// already worked with this client.
func blameServer(err error) error {
	if err == nil || harness.IsPermanent(err) {
		return err
	}
	return fmt.Errorf("%w: %w", errNoRecovery, err)
}

// checkWriter is a client that writes new keys and remembers the results.
type checkWriter struct {
	Client
	*setupCheck
	node *Node
	// acked is the last key whose write succeeded. rejected has the writes that were reported to
	// have no effect.
	acked    string
	rejected map[string]rejection
	// stopped is set while no store can respond.
	stopped atomic.Bool
}

// rejection is the error of a write that was reported to have no effect.
type rejection struct {
	err error
	// byClient is set if the error cannot have come from a server.
	byClient bool
}

func (w *checkWriter) put(ctx context.Context) error {
	key, stopped := w.newKey(), w.stopped.Load()
	err := w.Put(ctx, key, "x")
	if err == nil {
		w.acked = key
	} else if errors.Is(err, workloads.ErrNoEffect) {
		deadline, _ := ctx.Deadline() // every call of the check has one
		w.rejected[key] = rejection{err, stopped || !time.Now().Before(deadline)}
	}
	return err
}

// checkFault injects a fault that stops all stores while clients write, and heals it. state
// describes the nodes during the fault. After an error, the clients stay open, because a call may
// still be in progress.
func (c *setupCheck) checkFault(state string, inject func() error) error {
	stores := c.sys.Stores()
	var writers []*checkWriter
	for i := range checkWriters {
		writers = append(writers, &checkWriter{setupCheck: c, node: stores[i%len(stores)], rejected: map[string]rejection{}})
	}
	if err := eachConcurrently(writers, (*checkWriter).connect); err != nil {
		return blameServer(err)
	}
	injected, done := context.WithCancelCause(context.Background())
	time.AfterFunc(writeDuration, func() { done(inject()) })
	err := eachConcurrently(writers, func(w *checkWriter) error { return w.writeThrough(injected, state) })
	if <-injected.Done(); context.Cause(injected) != context.Canceled {
		err = context.Cause(injected)
	}
	processes{c.sys}.Resume()
	if err != nil {
		return fmt.Errorf("while the nodes were %s: %w", state, err)
	}
	if err = c.awaitRecovery(); err == nil {
		err = eachConcurrently(writers, (*checkWriter).verify)
	}
	if err != nil {
		return fmt.Errorf("after the nodes were %s: %w", state, err)
	}
	for _, w := range writers {
		w.Close()
	}
	return nil
}

// connect dials, and writes until that succeeds.
func (w *checkWriter) connect() error {
	return w.retry(commandTimeout, w.node, func(ctx context.Context) error {
		if w.Client == nil {
			client, err := w.sys.cfg.Adapter.Dial(ctx, w.node)
			if err != nil {
				return err
			}
			w.Client = client
		}
		return w.put(ctx)
	})
}

// writeThrough writes until the fault has been injected, and then makes calls that must time out
// or fail.
func (w *checkWriter) writeThrough(injected context.Context, state string) (err error) {
	for i := 0; i < writesMax && err == nil && injected.Err() == nil; i++ {
		err = callWithin(shortDeadline, w.put)
	}
	<-injected.Done()
	w.stopped.Store(true)
	defer w.stopped.Store(false)
	get := func(ctx context.Context) error { return ProbeRead(ctx, w) }
	for _, call := range []func(context.Context) error{w.put, get, w.put} {
		if harness.IsPermanent(err) {
			break
		} else if err = callWithin(shortDeadline, call); err == nil {
			w.warn("a call succeeded while the nodes were %s", state)
		}
	}
	return permanentOnly(err)
}

// awaitRecovery restarts the nodes that are down, and waits until a new client can write to each
// store. The error wraps errNoRecovery.
func (c *setupCheck) awaitRecovery() error {
	err := retry(harness.StartTimeout, watchInterval, func() error {
		return cmp.Or(eachConcurrently(c.sys.nodes, (*machine).start), c.sys.Ready(nil))
	})
	if err == nil {
		err = eachConcurrently(c.sys.Stores(), func(n *Node) error {
			return c.retry(commandTimeout, n, func(ctx context.Context) error {
				return WithClient(ctx, c.sys.cfg.Adapter, n, func(client Client) error { return client.Put(ctx, c.newKey(), "x") })
			})
		})
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errNoRecovery, err)
	}
	return nil
}

// verify checks that the client works again, and that the results of its writes hold.
func (w *checkWriter) verify() error {
	acked := w.acked
	if err := w.connect(); err != nil {
		// The server may have failed again in the meantime.
		return cmp.Or(w.awaitRecovery(), fmt.Errorf("new clients can write, but an old one does not reconnect: %w", err))
	}
	return blameServer(w.retry(commandTimeout, w.node, func(ctx context.Context) error {
		for key, r := range w.rejected {
			const applied = "a put took effect, but its error (%v) was reported to have no effect"
			if got, err := w.Get(ctx, key); err != nil {
				return err
			} else if got.Found && r.byClient {
				return wrongResult(applied, r.err)
			} else if got.Found {
				w.warn(applied+"; unless the server promises that, fix the client, or the runs report false violations", r.err)
			}
		}
		if len(w.sys.Stores()) > 1 {
			return nil // replication may lose acknowledged writes
		}
		_, err := awaitValue(ctx, w, acked, workloads.Some("x"))
		if harness.IsPermanent(err) {
			w.warn("an acknowledged write was lost: %v", err)
			return nil
		}
		return err
	}))
}
