package simtest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// script provides the primitives from which steps and checks are built. For example, this is a step
// that checks that a region stays available while its leader's store is down:
//
//	restart := sc.crash(g.Leader)
//	problem := sc.write(1, limit, g)
//	sc.verifyText(nil, problem, "%s is down", phrase.Store(g.Leader))
//	restart()
//	sc.settle(nil, "after %s restarted", phrase.Store(g.Leader))
//
// The primitives that disturb the cluster are in script_actions.go. A primitive that waits runs the
// simulation, so it must not be called from a proc or an event handler. All limits are in virtual
// time.
//
// Outside of steps, a proc's name seeds its random numbers, so renaming it changes the trace hash.
type script struct {
	*runState
	// action is the number of the actions that the script records, or 0; see numbered.
	action int
}

// must fails the run if a command that cannot fail in a healthy cluster has returned an error.
// It reports whether err is nil.
func (sc script) must(err error, format string, args ...any) bool {
	if err != nil {
		sc.fail("%s: %v", phrase.Format(format, args...), err)
	}
	return err == nil
}

// verify reports a violation of c unless the problem string is empty. The format and its arguments
// describe the situation. If c is nil, the violation is a general failure to recover.
func (sc script) verify(c *check, problem, format string, args ...any) {
	sc.verifyText(c, phrase.Format("%s", problem), format, args...)
}

// verifyText is like verify for a problem that may mention regions and stores.
func (sc script) verifyText(c *check, problem phrase.Text, format string, args ...any) {
	if problem.String() == "" {
		return
	}
	situation := phrase.Format(format, args...)
	if c == nil {
		sc.fail("%s: %s", situation, problem)
		return
	}
	sc.violate(c, "%s: %s", situation, problem)
}

// reportViolation fails the run with v unless that is nil. The format and its arguments describe the
// situation.
func (sc script) reportViolation(v *checker.Violation, format string, args ...any) {
	if v != nil {
		sc.handle.Violate(v.Prefix("%s: ", phrase.Format(format, args...)))
	}
}

// settle waits until the cluster is quiescent, and reports a violation of c if that takes too long.
// The format and its arguments describe when the cluster should have become quiescent. A run that
// has already failed does not wait.
func (sc script) settle(c *check, format string, args ...any) {
	if limit := settleTimeout + sc.snapshotTime(); !sc.hasViolation() && sc.cluster.WaitQuiescent(limit) != "" {
		sc.verifyText(c, sc.cluster.ExplainQuiescence(), "the cluster is not quiescent %v %s",
			limit, phrase.Format(format, args...))
	}
}

// onState runs f in a proc when the region reaches the declared state.
// Region 0 means any region.
func (sc script) onState(state string, region uint64, f func(world.Proc, nemesis.Match)) (cancel func()) {
	cancel, err := sc.cluster.Await(nemesis.Condition{State: state}, region, f)
	if !sc.must(err, "wait for state %s of %s", state, phrase.Region(region)) {
		return func() {}
	}
	return cancel
}

// advance runs the simulation for the duration d.
func (sc script) advance(d time.Duration) { sc.handle.WaitWhile(func() bool { return true }, d) }

// poll evaluates a condition at the given interval until the condition is true or the limit has
// passed. It returns the condition's last value.
// It evaluates the condition first, so it does not wait if the condition already holds.
func (sc script) poll(limit, step time.Duration, done func() bool) bool {
	for end := sc.w.Now().Add(limit); !done(); sc.advance(step) {
		if sc.w.Now() >= end {
			return false
		}
	}
	return true
}

// spawn runs f in n procs on a node. The returned function waits for the procs, and reports whether
// all of them have returned within its limit. Otherwise it cuts the current check short.
// Each proc receives its index, from 0 to n-1.
func (sc script) spawn(
	on world.NodeID, name string, n int, f func(world.Proc, int),
) (wait func(limit time.Duration) bool) {
	await := sc.spawnOverlapping(on, name, n, f)
	return func(limit time.Duration) bool {
		returned := await(limit)
		if !returned {
			sc.cutShort("the proc %s did not return within %v", name, limit)
		}
		return returned
	}
}

// spawnOverlapping is like spawn for procs that check nothing, and may overlap with later work.
func (sc script) spawnOverlapping(
	on world.NodeID, name string, n int, f func(world.Proc, int),
) (wait func(limit time.Duration) bool) {
	running := n
	step := sc.step
	for i := range n {
		sc.w.Go(on, name, func(p world.Proc) {
			if step != nil {
				p = step.seed(p, sc.action)
			}
			f(p, i)
			running--
		})
	}
	return func(limit time.Duration) bool { return sc.handle.WaitWhile(func() bool { return running > 0 }, limit) }
}

// do runs f in a proc, and waits until it returns or limit has passed, which cuts the check short.
// The proc is not stopped at the limit, so f may still be running when do returns.
func (sc script) do(name string, limit time.Duration, f func(world.Proc)) {
	sc.spawn(cluster.SetupNode, name, 1, func(p world.Proc, _ int) { f(p) })(limit)
}

// retry repeats f in a proc until it succeeds or limit has passed, and returns its last error.
// An attempt that starts in time gets up to drainTimeout to finish.
func (sc script) retry(name string, limit time.Duration, f func(world.Proc) error) error {
	err := errors.New("no response")
	sc.do(name, limit+drainTimeout, func(p world.Proc) {
		for end := p.Now().Add(limit); err != nil && p.Now() < end; p.Sleep(probePause) {
			err = f(p)
		}
	})
	return err
}

// retryUntil repeats an operation until it succeeds, returns a wrongResult, or the time is past
// end.
// It makes at least one attempt, and returns the last error. Unlike the primitives above, it must be
// called from the proc p.
func retryUntil(p world.Proc, end world.Time, do func() error) error {
	for ; ; p.Sleep(probePause) {
		if err := do(); err == nil || errors.As(err, new(*wrongResult)) || p.Now() >= end {
			return err
		}
	}
}

// startWrites starts n writes to each of the regions. The returned function waits for the writes.
// It returns a description of a write that did not succeed within the limit, or "".
// The regions are written concurrently, each at its first key.
func (sc script) startWrites(n int, limit time.Duration, regions ...nemesis.Region) (wait func() phrase.Text) {
	end := sc.w.Now().Add(limit)
	var problem phrase.Text
	await := sc.spawn(cluster.ProbeNode, "writer", len(regions), func(p world.Proc, i int) {
		g := regions[i]
		kv := sc.cluster.KV(p, kvclient.Leader)
		put := func() error { return kv.Put(context.Background(), sc.cluster.FirstKey(g), uniqueValue(p)) }
		for range n {
			if err := retryUntil(p, end, put); err != nil {
				problem = phrase.Format("%s does not accept writes: %v (%s)",
					phrase.Region(g.ID), err, sc.cluster.Describe(g.ID))
				return
			}
		}
	})
	return func() phrase.Text {
		await(limit + drainTimeout)
		return problem
	}
}

// write is like startWrites, but waits for the result.
func (sc script) write(n int, limit time.Duration, regions ...nemesis.Region) phrase.Text {
	return sc.startWrites(n, limit, regions...)()
}

// uniqueValue returns a unique value. An invariant treats a repeated value as a repeated write.
func uniqueValue(p world.Proc) string { return fmt.Sprintf("written at %d", p.Now()) }

// untilViolated calls functions in order until a violation is found. Later failures are mostly
// consequences, and are slow to detect.
func (sc script) untilViolated(parts ...func()) {
	for _, part := range parts {
		if sc.hasViolation() {
			return
		}
		part()
	}
}

// awaitResolved calls the problem function once per idlePollInterval until that function returns
// "". If the limit passes first, awaitResolved reports a violation of c. It returns whether the
// problem was resolved. Unlike poll, it does not run the watchdog while it waits.
// limit is a function because the time that a cluster needs may become known only while it works.
func (sc script) awaitResolved(c *check, limit func() time.Duration, problem func() string) bool {
	for began := sc.w.Now(); ; sc.w.Run(sc.w.Now().Add(idlePollInterval)) {
		if why := problem(); why == "" || sc.w.Now().Sub(began) >= limit() {
			sc.verify(c, why, "%v"+harness.AfterHealing, limit())
			return why == ""
		}
		sc.handle.ReportProgress()
	}
}

// awaitHibernation waits until all regions hibernate. It gives up after a while, because PD may be
// moving a region.
func (sc script) awaitHibernation() {
	sc.poll(10*time.Second, progressStep, func() bool {
		hibernating, peers := sc.cluster.CountHibernating()
		return hibernating == peers
	})
}
