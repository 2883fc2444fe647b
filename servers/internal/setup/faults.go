package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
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
	// hastyWrites is the number of writes that each client abandons if the check must not pause the nodes.
	hastyWrites = 3
)

// checkFaults tests the client with the faults that the step allows.
func (c *Check) checkFaults() (err error) {
	switch hasFaults := c.step.Nemesis == nil || len(c.step.Nemesis) > 0; {
	case c.step.Allows(machines.PauseVariant):
		// The connections stay open, so only its deadline can end a call.
		err = c.checkFault("pause all", "the nodes were paused", func() error { return nil })
	case hasFaults: // any fault can make a call time out
		err = c.checkWrites("calls timed out", func(all []*checkWriter) error {
			return wait.Each(all, (*checkWriter).writeHastily)
		})
	}
	if err != nil || !c.step.Allows(machines.KillVariant) {
		return err
	}
	return c.checkFault("kill all process", "the nodes were killed", c.checkRefusals)
}

// during injects and records a fault, which is written as in a schedule, for as long as f runs.
func (c *Check) during(fault string, f func() error) error {
	schedule, err := nemesis.ParseSchedule("+0s for 1s " + fault) // an injector ignores the times
	if err != nil {
		return err
	}
	injection := c.step.Injector().Inject(c.proc, 0 /* action */, schedule[0].Fault)
	defer func() { _ = injection.Heal(c.proc) }() // awaitReady reports a node that does not start
	if !injection.Accepted() {
		return fmt.Errorf("%s: %w", fault, cmp.Or(injection.Err, errors.New(injection.Skipped)))
	}
	return f()
}

// checkRefusals checks that writes to killed stores are reported to have no effect.
func (c *Check) checkRefusals() error {
	n := c.cluster.Machines()[0].Node
	key := c.newKey()
	if n.Listen(machines.AnyPort) != n.Addr(machines.AnyPort) {
		return nil // a proxy accepts connections even if its node is down
	}

	err := callWithin(refusalTimeout, func(ctx context.Context) error {
		return servers.WithClient(ctx, c.params.Adapter, n, func(client servers.Client) error {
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

// blameServer wraps errServer around an error that is not permanent. It is for calls that have
// already worked with this client.
func blameServer(err error) error {
	if err == nil || harness.IsPermanent(err) {
		return err
	}
	return fmt.Errorf("%w: %w", errServer, err)
}

// checkWriter is a client that writes new keys and remembers the results.
type checkWriter struct {
	// recorder has no client until connect has dialed.
	recorder
	// acked is the last key whose write succeeded, or "".
	acked string
	// latency is the duration of that write.
	latency time.Duration
	// rejected lists the writes that were reported to have no effect, apart from those of connect.
	rejected []rejection
	// stopping is set from the start of a fault's injection, and stopped while no store can respond.
	stopping, stopped atomic.Bool
}

// rejection is a write that was reported to have no effect.
type rejection struct {
	key string
	err error
	// byClient is set if the error has evidently not come from a server.
	byClient bool
}

// put writes a new key, and keeps the result for verify.
func (w *checkWriter) put(ctx context.Context) error {
	key := w.check.newKey()
	stopped := w.stopped.Load()
	began := time.Now()
	err := w.Put(ctx, key, one.Value)
	if err == nil {
		w.acked, w.latency = key, time.Since(began)
	} else if errors.Is(err, workloads.ErrNoEffect) {
		deadline, _ := ctx.Deadline() // every call of the check has one
		timedOut := !time.Now().Before(deadline)
		// Unlike a stock client, a program may take a broken connection for a refusal.
		mayBeReset := w.stopping.Load() && servers.TraitsOf(w.check.params.Adapter).ClientProgram
		w.rejected = append(w.rejected, rejection{key: key, err: err, byClient: stopped || timedOut || mayBeReset})
	}
	return err
}

// checkFault injects a fault that stops all stores while clients write, calls meanwhile, and heals the
// fault. event completes the phrase "while ...".
func (c *Check) checkFault(fault, event string, meanwhile func() error) error {
	return c.checkWrites(event, func(writers []*checkWriter) error {
		injected, markInjected := context.WithCancel(context.Background())
		defer markInjected()
		written := make(chan error, 1)
		go func() {
			written <- wait.Each(writers, func(w *checkWriter) error { return w.writeThrough(injected, event) })
		}()
		time.Sleep(writeDuration)
		for _, w := range writers {
			w.stopping.Store(true)
		}
		return c.during(fault, func() error {
			markInjected()
			return cmp.Or(<-written, meanwhile())
		})
	})
}

// checkWrites connects writers, passes them to disturb, and verifies the results of their writes. After an
// error, the clients stay open, because a call may still be in progress.
func (c *Check) checkWrites(event string, disturb func([]*checkWriter) error) error {
	writers, err := c.connectWriters()
	if err != nil {
		return err
	}
	if err := disturb(writers); err != nil {
		return fmt.Errorf("while %s: %w", event, err)
	}
	if err := c.verify(writers); err != nil {
		return fmt.Errorf("after %s: %w", event, err)
	}
	for _, w := range writers {
		w.Close()
	}
	return nil
}

// connectWriters returns writers whose first writes have succeeded. It omits those of the stores that
// do not serve, which may be followers.
func (c *Check) connectWriters() (writers []*checkWriter, err error) {
	stores := c.stores()
	for i := range checkWriters {
		id := len(c.cluster.Machines()) + i // follows those of newRecorder
		writers = append(writers, &checkWriter{recorder: recorder{check: c, node: stores[i%len(stores)], id: id}})
	}
	if err := wait.Each(writers, func(w *checkWriter) error { return permanentOnly(w.connect()) }); err != nil {
		return nil, err
	}
	writers = slices.DeleteFunc(writers, func(w *checkWriter) bool { return w.acked == "" })
	if len(writers) == 0 {
		return nil, blameServer(errors.New("no node accepts writes anymore"))
	}
	return writers, nil
}

// connect dials, and writes until that succeeds.
func (w *checkWriter) connect() error {
	return w.check.retry(w.check.patience(), func(ctx context.Context) error {
		if w.Client == nil {
			client, err := w.check.params.Adapter.Dial(ctx, w.node)
			if err != nil {
				return err
			}
			w.Client = client
		}
		defer func() { w.rejected = nil }()
		return w.put(ctx)
	})
}

// writeThrough writes until the fault has been injected, and then makes calls that must time out
// or fail.
func (w *checkWriter) writeThrough(injected context.Context, event string) (err error) {
	for i := 0; i < writesMax && err == nil && injected.Err() == nil; i++ {
		err = callWithin(shortDeadline, w.put)
	}
	<-injected.Done()

	w.stopped.Store(true)
	get := func(ctx context.Context) error { return servers.ProbeRead(ctx, w.Client) }
	for _, call := range []func(context.Context) error{w.put, get, w.put} {
		if harness.IsPermanent(err) {
			break
		}
		err = callWithin(shortDeadline, call)
		if err == nil {
			w.check.warn("a call succeeded while %s", event)
		}
	}
	return permanentOnly(err)
}

// writeHastily makes writes whose deadlines pass before the server can respond.
func (w *checkWriter) writeHastily() error {
	timeout := w.latency
	for range hastyWrites {
		timeout /= 2
		if err := permanentOnly(callWithin(timeout, w.put)); err != nil {
			return err
		}
	}
	time.Sleep(w.latency + writeDuration) // lets the writes take effect
	return nil
}

// awaitReady restarts the nodes that are down, and waits until all are ready. It writes nothing.
func (c *Check) awaitReady() error {
	return wait.Retry(c.params.StartTimeout, readyPollInterval, func() error {
		startErr := wait.Each(c.cluster.Machines(), (*machines.Machine).Start)
		readyErr := c.cluster.Startup.Ready()
		return cmp.Or(startErr, readyErr)
	})
}

// verify reads the keys of the writers, and checks that their clients work again.
func (c *Check) verify(writers []*checkWriter) error {
	if err := c.awaitReady(); err != nil {
		return fmt.Errorf("%w: %w", errServer, err)
	}
	for _, w := range writers {
		if err := w.verify(); err != nil {
			return blameServer(err)
		}
	}
	return wait.Each(writers, (*checkWriter).reconnect)
}

// verify reads the last acknowledged write and the rejected ones, and submits the writer's history. A rejected
// write that is visible proves the client wrong only if no server has sent the error.
func (w *checkWriter) verify() error {
	const applied = "a put took effect, but its error (%v) was reported to have no effect"
	reads := &attempts{}
	reads.run = func(c *callCheck) {
		for _, r := range w.rejected {
			var got workloads.Value
			switch got, c.err = c.Get(c.ctx, r.key); {
			case c.err != nil:
				return
			case got.Found && r.byClient:
				c.err = harness.Permanent(fmt.Errorf(applied, r.err))
				return
			case got.Found:
				c.warn(applied+"; unless the server promises that, fix the client", r.err)
			}
		}
		_, c.err = awaitValue(c.ctx, c, w.acked, one)
	}
	stores := w.check.stores()
	p := &prober{Check: w.check, next: max(0, slices.Index(stores, w.node))}
	err := p.perform(reads, stores)
	if harness.IsPermanent(err) && !errors.Is(err, errWrongResult) {
		return err
	}
	if reads.wrong != nil {
		p.warn("if the server keeps its data only in memory, test it without kills, as with -nemesis=pause,net")
	}
	p.submit(w.ops)
	return cmp.Or(p.submitAttempts(reads), err)
}

// reconnect checks that the writer's client works again if a new client of its store does.
func (w *checkWriter) reconnect() error {
	if err := w.connect(); err == nil || harness.IsPermanent(err) {
		return err
	}
	c := w.check
	put := func(ctx context.Context) error { return c.putThrough(ctx, w.node, c.newKey()) }
	newClientWrites := func() bool { return callWithin(c.callTimeout(), put) == nil }
	// The store may recover or fail again at any time, so it must serve before and after.
	if !newClientWrites() {
		return nil
	}
	err := c.retry(c.params.StartTimeout, w.put) // a library may back off for long
	if err == nil || harness.IsPermanent(err) || !newClientWrites() {
		return permanentOnly(err)
	}
	return fmt.Errorf("new clients of %s can write, but an old one does not reconnect: %w", w.node.Name, err)
}
