package simtest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ordeal/cluster"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/phrase"
)

// This file defines the steps from which phases are built. A step that injects a fault returns the
// function that heals it.
//
// A proc's name seeds its random numbers, so renaming a proc changes the trace hash.

// must fails the run if a step that cannot fail in a healthy cluster has returned an error.
func (r *run) must(err error, format string, args ...any) bool {
	if err != nil {
		r.Fail("%s: %v", phrase.Format(format, args...), err)
	}
	return err == nil
}

// verify reports a violation of c unless the problem string is empty. The format and its arguments
// describe the situation. If c is nil, the violation is a general failure to recover.
func (r *run) verify(c *check, problem, format string, args ...any) {
	r.reportFinding(c.newFinding("%s", problem), format, args...)
}

// reportFinding is like verify for a problem that may mention regions and stores.
func (r *run) reportFinding(f finding, format string, args ...any) {
	if f.why.String() == "" {
		return
	}
	situation := phrase.Format(format, args...)
	if f.check == nil {
		r.Fail("%s: %s", situation, f.why)
		return
	}
	r.violate(f.check, "%s: %s", situation, f.why)
}

// settle waits until the cluster is quiescent, and reports a violation of c if that takes too long.
// The format and its arguments describe when the cluster should have become quiescent. A run that
// has already failed does not wait.
func (r *run) settle(c *check, format string, args ...any) {
	if limit := settleTimeout + r.snapshotTime(); !r.hasViolation() {
		r.verify(c, r.cluster.WaitQuiescent(limit), "the cluster is not quiescent %v %s", limit, phrase.Format(format, args...))
	}
}

// crash powers off a node.
func (r *run) crash(n world.NodeID) (restart func()) {
	_, err := r.cluster.Crash(n)
	r.must(err, "power off node %d", n)
	return func() { r.must(r.cluster.Restart(n), "restart node %d", n) }
}

// powerCycle powers off a node and restarts it immediately.
func (r *run) powerCycle(n world.NodeID) { r.crash(n)() }

// breakDisks injects f into the disks of the stores.
func (r *run) breakDisks(f nemesis.DiskFault, stores ...world.NodeID) (healAll func()) {
	for _, n := range stores {
		r.must(r.cluster.InjectDiskFault(n, f), "inject a disk fault into %s", phrase.Store(n))
	}
	return func() { r.cluster.HealDisks() }
}

// partition cuts the links between n and the other nodes, in both directions.
func (r *run) partition(n world.NodeID, others ...world.NodeID) (healAll func()) {
	for _, other := range others {
		if other != n {
			r.cluster.Cut(n, other)
			r.cluster.Cut(other, n)
		}
	}
	return func() { r.cluster.HealNetwork() }
}

// onState runs f in a proc when the region reaches the declared state.
func (r *run) onState(state string, region uint64, f func(world.Proc, nemesis.Match)) (cancel func()) {
	cancel, err := r.cluster.Await(nemesis.Condition{State: state}, region, f)
	if !r.must(err, "wait for state %s of %s", state, phrase.Region(region)) {
		return func() {}
	}
	return cancel
}

// advance runs the simulation for the duration d.
func (r *run) advance(d time.Duration) { r.Await(func() bool { return true }, d) }

// poll evaluates a condition at the given interval until the condition is true or the limit has
// passed. It returns the condition's last value.
func (r *run) poll(limit, step time.Duration, done func() bool) bool {
	for end := r.w.Now().Add(limit); !done(); r.advance(step) {
		if r.w.Now() >= end {
			return false
		}
	}
	return true
}

// spawn runs f in n procs on a node. The returned function waits for the procs, and reports whether
// all of them have returned within its limit.
func (r *run) spawn(on world.NodeID, name string, n int, f func(world.Proc, int)) (wait func(limit time.Duration) bool) {
	running := n
	for i := range n {
		r.w.Go(on, name, func(p world.Proc) {
			f(p, i)
			running--
		})
	}
	return func(limit time.Duration) bool { return r.Await(func() bool { return running > 0 }, limit) }
}

// do runs f in a proc, and waits until it returns or limit has passed.
func (r *run) do(name string, limit time.Duration, f func(world.Proc)) {
	r.spawn(cluster.SetupNode, name, 1, func(p world.Proc, _ int) { f(p) })(limit)
}

// retry repeats f in a proc until it succeeds or limit has passed, and returns its last error.
func (r *run) retry(name string, limit time.Duration, f func(world.Proc) error) error {
	err := errors.New("no response")
	r.do(name, limit+drainTimeout, func(p world.Proc) {
		for end := p.Now().Add(limit); err != nil && p.Now() < end; p.Sleep(probePause) {
			err = f(p)
		}
	})
	return err
}

// retryUntil repeats an operation until it succeeds, returns a wrongResult, or the time is past end.
func retryUntil(p world.Proc, end world.Time, do func() error) error {
	for ; ; p.Sleep(probePause) {
		if err := do(); err == nil || errors.As(err, new(*wrongResult)) || p.Now() >= end {
			return err
		}
	}
}

// startWrites starts n writes to each of the regions. The returned function waits for the writes.
// It returns a description of a write that did not succeed within the limit, or "".
func (r *run) startWrites(n int, limit time.Duration, regions ...nemesis.Region) (wait func() phrase.Text) {
	end := r.w.Now().Add(limit)
	var problem phrase.Text
	await := r.spawn(cluster.ProbeNode, "writer", len(regions), func(p world.Proc, i int) {
		g, kv := regions[i], r.cluster.KV(p, kvclient.Leader)
		for range n {
			if err := retryUntil(p, end, func() error { return kv.Put(context.Background(), r.cluster.FirstKey(g), uniqueValue(p)) }); err != nil {
				problem = phrase.Format("%s does not accept writes: %v (%s)", phrase.Region(g.ID), err, r.cluster.Describe(g.ID))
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
func (r *run) write(n int, limit time.Duration, regions ...nemesis.Region) phrase.Text {
	return r.startWrites(n, limit, regions...)()
}

// uniqueValue returns a unique value. An invariant treats a repeated value as a repeated write.
func uniqueValue(p world.Proc) string { return fmt.Sprintf("written at %d", p.Now()) }
