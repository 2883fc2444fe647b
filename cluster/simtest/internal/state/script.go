package state

import (
	"errors"
	"fmt"
	"time"

	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Script provides the primitives from which steps and checks are built. For example, this is a step
// that checks that the cluster recovers from the loss of a leader's store:
//
//	sc.Inject(nemesis.PowerLoss(sc.Cluster, g.Leader))
//	sc.Advance(limit)
//	sc.Heal()
//	sc.Settle(checks.Settles, "after %s restarted", phrase.Store(g.Leader))
//
// The primitives that disturb the cluster need a step. A primitive that waits runs the
// simulation, so it must not be called from a proc or an event handler. All limits are in virtual
// time.
//
// Outside of steps, a proc's name seeds its random numbers, so renaming it changes the trace hash.
type Script struct {
	*Run
	// Action is the number of the actions that the script records, or 0; see Numbered.
	Action int
}

// Must fails the run if a command that cannot fail in a healthy cluster has returned an error.
// It reports whether err is nil.
func (sc Script) Must(err error, format string, args ...any) bool {
	if err != nil {
		sc.Fail("%s: %v", phrase.Format(format, args...), err)
	}
	return err == nil
}

// Verify reports a violation of c unless the problem string is empty. The format and its arguments
// describe the situation.
func (sc Script) Verify(c *Check, problem, format string, args ...any) {
	sc.VerifyText(c, phrase.Format("%s", problem), format, args...)
}

// VerifyText is like Verify for a problem that may mention regions and stores.
func (sc Script) VerifyText(c *Check, problem phrase.Text, format string, args ...any) {
	if problem.String() != "" {
		sc.Violate(c, "%s: %s", phrase.Format(format, args...), problem)
	}
}

// Settle waits until the cluster is quiescent, and reports a violation of c if that takes too long.
// The format and its arguments describe when the cluster should have become quiescent. A run that
// has already failed does not wait.
func (sc Script) Settle(c *Check, format string, args ...any) {
	if limit := SettleTimeout + sc.SnapshotTime(); !sc.HasViolation() && sc.Cluster.WaitQuiescent(limit) != "" {
		sc.VerifyText(c, sc.Cluster.ExplainQuiescence(), "the cluster is not quiescent %v %s",
			limit, phrase.Format(format, args...))
	}
}

// ScratchKey returns a key of a region that a check may write once the clients have stopped.
func (sc Script) ScratchKey(r target.Region) string {
	key := sc.Cluster.FirstKey(r)
	sc.Handle.Overwrite(key)
	return key
}

// OnState runs f in a proc when the region reaches the declared state.
// Region 0 means any region.
func (sc Script) OnState(state string, region uint64, f func(world.Proc, target.Match)) (cancel func()) {
	cancel, err := sc.Cluster.Await(target.Condition{State: state}, region, f)
	if !sc.Must(err, "wait for state %s of %s", state, phrase.Region(region)) {
		return func() {}
	}
	return cancel
}

// Advance runs the simulation for the duration d.
func (sc Script) Advance(d time.Duration) { sc.Handle.WaitWhile(func() bool { return true }, d) }

// Poll evaluates a condition at the given interval until the condition is true or the limit has
// passed. It returns the condition's last value.
// It evaluates the condition first, so it does not wait if the condition already holds.
func (sc Script) Poll(limit, interval time.Duration, done func() bool) bool {
	for end := sc.World.Now().Add(limit); !done(); sc.Advance(interval) {
		if sc.World.Now() >= end {
			return false
		}
	}
	return true
}

// Spawn runs f in n procs on a node. The returned function waits for the procs, and reports whether
// all of them have returned within its limit. Otherwise it cuts the current check short.
// Each proc receives its index, from 0 to n-1.
func (sc Script) Spawn(
	on world.NodeID, name string, n int, f func(world.Proc, int),
) (wait func(limit time.Duration) bool) {
	await := sc.SpawnOverlapping(on, name, n, f)
	return func(limit time.Duration) bool {
		returned := await(limit)
		if !returned {
			sc.CutShort("the proc %s did not return within %v", name, limit)
		}
		return returned
	}
}

// SpawnOverlapping is like Spawn for procs that check nothing, and may overlap with later work.
func (sc Script) SpawnOverlapping(
	on world.NodeID, name string, n int, f func(world.Proc, int),
) (wait func(limit time.Duration) bool) {
	running := n
	step := sc.Step
	for i := range n {
		sc.World.Go(on, name, func(p world.Proc) {
			if step != nil {
				p = step.seed(p, sc.Action)
			}
			f(p, i)
			running--
		})
	}
	return func(limit time.Duration) bool { return sc.Handle.WaitWhile(func() bool { return running > 0 }, limit) }
}

// Do runs f in a proc, and waits until it returns or limit has passed, which cuts the check short.
// The proc is not stopped at the limit, so f may still be running when Do returns.
func (sc Script) Do(name string, limit time.Duration, f func(world.Proc)) {
	sc.Spawn(cluster.SetupNode, name, 1, func(p world.Proc, _ int) { f(p) })(limit)
}

// Retry repeats f in a proc until it succeeds or limit has passed, and returns its last error.
// An attempt that starts in time gets up to DrainTimeout to finish.
func (sc Script) Retry(name string, limit time.Duration, f func(world.Proc) error) error {
	err := errors.New("no response")
	sc.Do(name, limit+DrainTimeout, func(p world.Proc) {
		for end := p.Now().Add(limit); err != nil && p.Now() < end; p.Sleep(ProbePause) {
			err = f(p)
		}
	})
	return err
}

// RetryUntil repeats an operation until it succeeds, or the time is past end.
// It makes at least one attempt, and returns the last error. Unlike the primitives above, it must
// be called from the proc p.
func RetryUntil(p world.Proc, end world.Time, do func() error) error {
	for ; ; p.Sleep(ProbePause) {
		if err := do(); err == nil || p.Now() >= end {
			return err
		}
	}
}

// UniqueValue returns a unique value. An invariant treats a repeated value as a repeated write.
func UniqueValue(p world.Proc) string { return fmt.Sprintf("written at %d", p.Now()) }

// UntilViolated calls functions in order until a violation is found. Later failures are mostly
// consequences, and are slow to detect.
func (sc Script) UntilViolated(parts ...func()) {
	for _, part := range parts {
		if sc.HasViolation() {
			return
		}
		part()
	}
}

// AwaitResolved calls the problem function once per IdlePollInterval until that function returns
// "". If the limit passes first, AwaitResolved reports a violation of c. It returns whether the
// problem was resolved. Unlike Poll, it does not poll the invariants while it waits.
// limit is a function because the time that a cluster needs may become known only while it works.
func (sc Script) AwaitResolved(c *Check, limit func() time.Duration, problem func() phrase.Text) bool {
	for began := sc.World.Now(); ; sc.World.Run(sc.World.Now().Add(IdlePollInterval)) {
		if why := problem(); why.IsEmpty() || sc.World.Now().Sub(began) >= limit() {
			sc.VerifyText(c, why, "%v"+harness.AfterHealing, limit())
			return why.IsEmpty()
		}
		sc.Handle.ReportProgress()
	}
}
