package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/workloads"
)

// A wrong client makes a correct server look broken, or hides the bugs of an incorrect one. Before
// the first run, the check therefore tests the setup itself:
//
//  1. The nodes must start (check_start.go explains why they do not).
//  2. Each call of the client must return the right result without faults (check_calls.go,
//     check_multi_key.go and check_updates.go).
//  3. A node must report that it is the leader (check_leader.go).
//  4. The user's operations must work, and the user's views must be stable (check_declared.go and
//     check_views.go).
//  5. While the nodes are paused or killed, calls must respect their deadlines, and must not claim
//     that a write had no effect if it had one. Afterward, the client must reconnect
//     (check_faults.go).
//
// If the check fails, check_layers.go determines whether Ordeal itself is the cause.

const (
	// shortDeadline is the timeout of the calls that are expected to fail.
	shortDeadline = 300 * time.Millisecond
	// deadlineGrace is how long after its deadline a call must have returned.
	deadlineGrace = 2 * time.Second
	// anyPort is a port whose addresses show whether the network has proxies.
	anyPort = 20101
	// callsTimeout bounds one attempt of checkCalls.
	callsTimeout = 30 * time.Second
	// refusalTimeout bounds the writes to a killed store.
	refusalTimeout = 5 * time.Second
	// checkRetryInterval is the pause before a failed step of the check is repeated.
	checkRetryInterval = 100 * time.Millisecond
	// checkWriters is the number of clients that write when a fault begins.
	checkWriters = 8
	// writeDuration is how long they write before the fault.
	writeDuration = 100 * time.Millisecond
	// writesMax bounds the writes of each client in that time.
	writesMax = 1000
	// patientStarts is the time after which the check repeats no failed call, as a multiple of the start limit.
	// It leaves time to restart the nodes before setupCheckStarts ends the check.
	patientStarts = 2
)

// setupCheck holds the state of CheckSetup. Its methods are safe for concurrent use.
type setupCheck struct {
	sys *System
	// keys is the number of keys that newKey has returned.
	keys atomic.Int64

	// step limits the faults of the check.
	step nemesis.Step
	// began is the time at which the check has begun.
	began time.Time
	// mu guards warnings, to which abandoned calls may add even after the check has ended.
	mu sync.Mutex
	// warnings holds the first warning of each format.
	warnings map[string]string
}

// CheckSetup tests each call of every store's client with unusual values. It then pauses and kills the
// nodes during writes, as far as the step allows those faults; the zero step allows both. The system
// must be ready.
//
// An error describes a client that would falsify verdicts. A warning describes a result that a
// correct client may have: a missing operation, an imprecise error, or an anomaly of the server.
func (s *System) CheckSetup(step nemesis.Step) (warnings []string, err error) {
	c := &setupCheck{sys: s, step: step, began: time.Now(), warnings: map[string]string{}}
	err = c.run()
	if errors.Is(err, errNoRecovery) {
		c.warn("the check is incomplete, probably because of the server, which the runs will test: %v", err)
		s.incompleteCheck.Store(true)
		err = nil // the runs will report the server
	}
	s.passedCheck.Store(err == nil)
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Values(c.warnings)), err
}

// run performs the steps of the check, up to the first error.
func (c *setupCheck) run() error {
	s := c.sys
	if err := s.resizer.addSpares(); err != nil {
		return err
	}
	if !c.hasKeys() {
		// The run without faults tests the client's calls instead.
		return c.checkAdmin()
	}
	// The stores are checked one at a time, because concurrent transactions could conflict even on
	// different keys.
	for _, n := range s.Stores() {
		err := c.retry(callsTimeout, n, func(ctx context.Context) error {
			// A key's value is unknown after an error, so each attempt has its own.
			return WithClient(ctx, s.cfg.Adapter, n, func(client Client) error {
				err := checkCalls(ctx, client, c.newKey()+"/2", s.ValueBytesMax(), c.warn)
				if err != nil || n.ID > 1 {
					return err
				}
				if err := c.checkLargeValue(ctx, client); err != nil {
					return err
				}
				if err := c.checkMultiKeyCalls(ctx, client); err != nil {
					return err
				}
				return c.checkUpdates(ctx, client)
			})
		})
		if err != nil {
			if n.ID > 1 && !harness.IsPermanent(err) {
				err = fmt.Errorf("%w (the client of n1 works; if followers reject requests, give the client all "+
					"nodes, and mark that response with no_effect, Rejected or errRejected)", err)
			}
			return fmt.Errorf("%w%s", err, logSuffix(s.nodes[n.ID-1].likelyCause()))
		}
	}
	if err := c.checkAdmin(); err != nil {
		return err
	}

	if c.step.Allows(pauseFamily) {
		if err := c.checkFault("paused", c.pauseAll); err != nil {
			return err
		}
	}
	if !c.step.Allows(killFamily) {
		return nil
	}
	return c.checkFault("killed", c.killStores)
}

// checkLargeValue tests the largest value that the runs will write. A refusal only makes them test less,
// but a value that comes back cut short would later look like corruption.
func (c *setupCheck) checkLargeValue(ctx context.Context, client Client) error {
	const advice = "if the server or the client has a limit, declare it with the key value_bytes"
	size := c.sys.ValueBytesMax()
	key := c.newKey()
	value := strings.Repeat("v", size)
	err := withTimeout(commandTimeout, func(ctx context.Context) error { return client.Put(ctx, key, value) })
	if err != nil {
		c.warn("a value of %d bytes cannot be written; "+advice+": %v", size, err)
		return nil
	}
	if _, err := awaitValue(ctx, client, key, workloads.Some(value)); err != nil {
		return fmt.Errorf("a value of %d bytes: %w; "+advice, size, err)
	}
	return nil
}

// checkAdmin tests the calls that no workload makes.
func (c *setupCheck) checkAdmin() error {
	if err := checkLeader(c.sys.cfg.Adapter, c.sys.Stores(), leaderCheckTimeout); err != nil {
		return err
	}
	return c.checkDeclared()
}

// hasKeys reports whether the client reads and writes keys.
func (c *setupCheck) hasKeys() bool {
	client, err := queryNode(c.sys.cfg.Adapter.Dial, c.sys.Stores()[0])
	if err != nil {
		return true // the check reports the error
	}
	defer client.Close()
	return workloads.Supports(client, "Get", "Put")
}

// warn records a warning, unless there is one with the same format. All clients usually have the
// same flaw.
func (c *setupCheck) warn(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.warnings[format] = cmp.Or(c.warnings[format], fmt.Sprintf(format, args...))
}

// newKey returns a key that has never been written. Keys that start with it have the same hash tag, if
// the system has those.
func (c *setupCheck) newKey() string {
	key := fmt.Sprint("check/", c.keys.Add(1))
	if hasHashTags(c.sys.cfg.Adapter) {
		return "{" + key + "}"
	}
	return key
}

// retry repeats f, which uses a client of n, until it succeeds or fails permanently, for at most
// the start limit. timeout applies to each attempt. Nodes that have exited are restarted,
// because a crash of the server is no flaw of the client.
//
// If so many calls have needed repetitions that the check is running out of time, the error wraps
// errNoRecovery. The client evidently works then, but the server is unreliable.
func (c *setupCheck) retry(timeout time.Duration, n *Node, f func(context.Context) error) error {
	var first error
	left := patientStarts*c.sys.checkTimeUnit() - time.Since(c.began)
	err := retry(min(left, c.sys.startTimeout), checkRetryInterval, func() error {
		for _, m := range c.sys.nodes {
			if m.unexpectedExit() != "" {
				c.warn("during the check, %s %v", m.title(), m.exits())
			}
		}
		c.sys.Supervise()

		aborted := c.sys.Aborted()
		err := callWithin(timeout, f)
		if aborted != nil {
			err = harness.Permanent(aborted)
		}
		first = cmp.Or(first, err)
		return err
	})
	if err == nil {
		return nil
	}
	if err.Error() != first.Error() {
		err = fmt.Errorf("%w (the first attempt failed with: %v)", err, first)
	}
	err = fmt.Errorf("client of %s: %w", n.Name, err)
	if left < c.sys.startTimeout {
		return blameServer(err)
	}
	return err
}

// checkTimeUnit returns the start limit of which the limits of the whole check are multiples.
func (s *System) checkTimeUnit() time.Duration {
	return max(harness.DefaultStartTimeout, s.startTimeout)
}

var (
	// errIgnoresDeadline is permanent, because such a client would hold up the end of each run.
	errIgnoresDeadline = harness.Permanent(
		fmt.Errorf("a call did not return within %v after the deadline of its context", deadlineGrace))
	// errNoRecovery marks a failure of the server rather than of the client. CheckSetup turns it
	// into a warning.
	errNoRecovery = errors.New(harness.KindNoRecovery)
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
