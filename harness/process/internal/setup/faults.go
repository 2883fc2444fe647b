package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"ordeal/harness"
	"ordeal/harness/internal/wait"
	"ordeal/harness/process"
	"ordeal/harness/process/internal/machines"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// shortDeadline is the timeout of the calls that are expected to fail.
	shortDeadline = 300 * time.Millisecond
	// refusalTimeout bounds the writes to a killed store.
	refusalTimeout = 5 * time.Second
	// readyPollInterval is the interval at which restarted nodes are probed.
	readyPollInterval = 250 * time.Millisecond
	// checkWriters is the number of clients that write when a fault begins.
	checkWriters = 8
	// writeDuration is how long they write before the fault.
	writeDuration = 100 * time.Millisecond
	// writesMax bounds the writes of each client in that time.
	writesMax = 1000
)

// pauseAll pauses all nodes. Their connections stay open, so only its deadline can end a call.
func (c *Check) pauseAll() error {
	return wait.Each(c.cluster.Machines(), func(m *machines.Machine) error {
		return c.cluster.Signals().Pause(world.NodeID(m.ID))
	})
}

// killStores kills the stores, and checks that writes are then reported to have no effect.
func (c *Check) killStores() error {
	n := c.cluster.Machines()[0].Node
	key := c.newKey()
	if err := wait.Each(c.cluster.Stores(), (*machines.Machine).Kill); err != nil {
		return err
	}
	if n.Listen(machines.AnyPort) != n.Addr(machines.AnyPort) {
		return nil // a proxy accepts connections even if its node is down
	}

	err := callWithin(refusalTimeout, func(ctx context.Context) error {
		return process.WithClient(ctx, c.params.Adapter, n, func(client process.Client) error {
			for range c.cluster.Stores() {
				_ = client.Put(ctx, key, "x") // it may use a connection that was open before the kill
			}
			errs := []error{client.Put(ctx, key, "x")}
			if workloads.CanSwap(client, absent) {
				_, err := client.CompareAndSwap(ctx, key, absent, "x")
				errs = append(errs, err)
			}
			if workloads.Supports(client, "Delete") {
				errs = append(errs, client.Delete(ctx, key))
			}
			for _, err := range errs {
				if !errors.Is(err, workloads.ErrNoEffect) {
					c.warn("a write whose connection was refused is not reported to have no effect, "+
						`which weakens the verdicts: %v; a client program should report it as rejected ("failed"), `+
						"and an adapter should return workloads.NoEffect", err)
				}
			}
			return nil
		})
	})
	// A client that connects eagerly cannot even dial, which is no flaw.
	return permanentOnly(err)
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
	if err == nil || harness.IsPermanent(err) || errors.Is(err, errNoRecovery) {
		return err
	}
	return fmt.Errorf("%w: %w", errNoRecovery, err)
}

// checkWriter is a client that writes new keys and remembers the results.
type checkWriter struct {
	// Client is nil until connect has dialed.
	process.Client
	*Check
	// node is the store that the client dials.
	node *process.Node
	// acked is the last key whose write succeeded.
	acked string
	// rejected holds, by key, the writes that were reported to have no effect.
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

// put writes a new key, and records the result for verify.
func (w *checkWriter) put(ctx context.Context) error {
	key := w.newKey()
	stopped := w.stopped.Load()
	err := w.Put(ctx, key, "x")
	if err == nil {
		w.acked = key
	} else if errors.Is(err, workloads.ErrNoEffect) {
		deadline, _ := ctx.Deadline() // every call of the check has one
		timedOut := !time.Now().Before(deadline)
		w.rejected[key] = rejection{err: err, byClient: stopped || timedOut}
	}
	return err
}

// checkFault injects a fault that stops all stores while clients write, and heals it. state
// describes the nodes during the fault. After an error, the clients stay open, because a call may
// still be in progress.
func (c *Check) checkFault(state string, inject func() error) error {
	stores := c.stores()
	var writers []*checkWriter
	for i := range checkWriters {
		writers = append(writers, &checkWriter{
			Check:    c,
			node:     stores[i%len(stores)],
			rejected: map[string]rejection{},
		})
	}
	if err := wait.Each(writers, (*checkWriter).connect); err != nil {
		return blameServer(err)
	}

	// The fault begins while writes are in flight. injected ends once inject has returned, and its
	// cause is the error of inject, if any.
	injected, done := context.WithCancelCause(context.Background())
	time.AfterFunc(writeDuration, func() {
		err := inject()
		done(err)
	})
	err := wait.Each(writers, func(w *checkWriter) error { return w.writeThrough(injected, state) })
	<-injected.Done()
	if cause := context.Cause(injected); cause != context.Canceled {
		err = cause
	}
	for _, id := range machines.IDsOf(c.cluster.Machines()) {
		c.cluster.Signals().Resume(id)
	}
	if err != nil {
		return fmt.Errorf("while the nodes were %s: %w", state, err)
	}

	if err := c.awaitRecovery(); err != nil {
		return fmt.Errorf("after the nodes were %s: %w", state, err)
	}
	if err := wait.Each(writers, (*checkWriter).verify); err != nil {
		return fmt.Errorf("after the nodes were %s: %w", state, err)
	}
	for _, w := range writers {
		w.Close()
	}
	return nil
}

// connect dials, and writes until that succeeds.
func (w *checkWriter) connect() error {
	return w.retry(machines.CommandTimeout, w.node, func(ctx context.Context) error {
		if w.Client == nil {
			client, err := w.params.Adapter.Dial(ctx, w.node)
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
	get := func(ctx context.Context) error { return process.ProbeRead(ctx, w) }
	for _, call := range []func(context.Context) error{w.put, get, w.put} {
		if harness.IsPermanent(err) {
			break
		}
		err = callWithin(shortDeadline, call)
		if err == nil {
			w.warn("a call succeeded while the nodes were %s", state)
		}
	}
	return permanentOnly(err)
}

// awaitReady restarts the nodes that are down, and waits until all are ready. It writes nothing.
func (c *Check) awaitReady() error {
	return wait.Retry(c.params.StartTimeout, readyPollInterval, func() error {
		startErr := wait.Each(c.cluster.Machines(), (*machines.Machine).Start)
		readyErr := c.cluster.Ready()
		return cmp.Or(startErr, readyErr)
	})
}

// awaitRecovery restarts the nodes that are down, and waits until a new client can write to each
// store. The error wraps errNoRecovery.
func (c *Check) awaitRecovery() error {
	if err := c.awaitReady(); err != nil {
		return fmt.Errorf("%w: %w", errNoRecovery, err)
	}
	err := wait.Each(c.stores(), func(n *process.Node) error {
		return c.retry(machines.CommandTimeout, n, func(ctx context.Context) error {
			return process.WithClient(ctx, c.params.Adapter, n, func(client process.Client) error {
				return client.Put(ctx, c.newKey(), "x")
			})
		})
	})
	if err != nil {
		return fmt.Errorf("%w: %w", errNoRecovery, err)
	}
	return nil
}

// verify checks that the client works again, and that the results of its writes hold.
//
// A rejected write that is visible proves the client wrong only if no server could have sent the
// error. Otherwise the server may be at fault, which is for the runs to report.
func (w *checkWriter) verify() error {
	acked := w.acked // connect writes another key
	if err := w.connect(); err != nil {
		// The server may have failed again in the meantime.
		if err := w.awaitRecovery(); err != nil {
			return err
		}
		return fmt.Errorf("new clients can write, but an old one does not reconnect: %w", err)
	}

	err := w.retry(machines.CommandTimeout, w.node, func(ctx context.Context) error {
		for key, r := range w.rejected {
			const applied = "a put took effect, but its error (%v) was reported to have no effect"
			got, err := w.Get(ctx, key)
			switch {
			case err != nil:
				return err
			case got.Found && r.byClient:
				return wrongResult(applied, r.err)
			case got.Found:
				w.warn(applied+"; unless the server promises that, fix the client, "+
					"or the runs report false violations", r.err)
			}
		}
		if len(w.stores()) > 1 {
			return nil // replication may lose acknowledged writes
		}
		_, err := awaitValue(ctx, w, acked, workloads.Some("x"))
		if harness.IsPermanent(err) {
			w.warn("an acknowledged write was lost when the check paused or killed the server: %v; "+
				"-nemesis=kill turns that into a failed run, whereas a short search may miss it; "+
				"if the server keeps its data only in memory, use -nemesis=pause,net", err)
			return nil
		}
		return err
	})
	return blameServer(err)
}
