package steps

import (
	"context"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// The workload keeps most regions awake, and its faults end before the liveness limits have passed.
// Runs therefore continue with single races and long outages on the healed cluster. The faults come
// from the generator, as all others do, and the invariants check the outcome.

// shortLogEntries is the largest limit of a Raft log that steps exceed on purpose. A higher
// one would take too many writes.
const shortLogEntries = 32

// idleFaults runs the steps that inject generated faults into the healed cluster.
type idleFaults struct {
	state.Script
	// pd repairs PD's membership after the faults.
	pd *pdChecks
}

// hasEntries reports whether the current step has faults, and otherwise marks it as inapplicable.
func (f *idleFaults) hasEntries() bool {
	if len(f.Step.Schedule) == 0 {
		f.Skip("the plan lists no faults below the step's line")
	}
	return len(f.Step.Schedule) > 0
}

// An idleClient sends requests until stopped returns true. It ignores errors: a request may fail
// during faults, and the invariants know when it must not.
type idleClient func(p world.Proc, stopped func() bool)

// writeUntil writes a key until stopped returns true. It pauses after each write, except after the
// first burst writes.
func (f *idleFaults) writeUntil(p world.Proc, stopped func() bool, key string, burst int, pause time.Duration) {
	kv := f.Cluster.KV(p, kvclient.Leader)
	for i := 0; !stopped(); i++ {
		_ = kv.Put(context.Background(), key, state.UniqueValue(p))
		if i >= burst {
			p.Sleep(pause)
		}
	}
}

// inject executes the current step's schedule while the clients run, and waits until the cluster is
// quiescent again. Generated faults leave nothing behind when they end, except in PD's membership.
func (f *idleFaults) inject(length time.Duration, clients []idleClient) {
	// A delayed message can keep a follower from noticing that its leader is gone.
	limits := &f.Observer.Invariants.Limits
	limits.WakeUp = max(limits.WakeUp, f.Knobs.WakeUpMax()+f.Step.Schedule.MessageDelayMax())
	ended := false
	wait := f.Spawn(cluster.ProbeNode, "idle-client", len(clients), func(p world.Proc, i int) {
		clients[i](p, func() bool { return ended })
	})
	cut := f.Handle.InjectFaults(f.Step.StepRun, length)
	ended = true
	if cut {
		return
	}

	if f.Cluster.NeedsPDRepair() {
		f.pd.CompletePD()
	}
	wait(state.DrainTimeout)
	f.Settle(checks.Settles, "after faults on the idle cluster")
}
