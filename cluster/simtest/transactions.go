package simtest

import (
	"cmp"
	"fmt"
	"time"

	"ordeal/cluster"
	clustersim "ordeal/cluster/sim"
	"ordeal/harness"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// This file holds the steps that apply only to transactional runs.

var checkTimestampsAdvance = phaseCheck("PD's timestamps stall",
	"Timestamps track the clock, so that locks expire.").countedAs(checkTimestamps)

const (
	// lockTTLMax exceeds the lock TTL of every client.
	lockTTLMax = 5 * time.Second
	// timestampStallMax is how long PD's timestamps may stall. Each leader change can add several
	// seconds.
	timestampStallMax = 120 * time.Second
)

// awaitLocks waits for the locks of crashed clients to expire. Lock expiry is based on PD's
// timestamps. Each new PD leader starts above all timestamps that its predecessor may have
// allocated, so its timestamps stay ahead of the clock until the clock catches up.
func (r *run) awaitLocks() {
	passed := time.Duration(0)
	r.do("locks", timestampStallMax, func(p world.Proc) {
		cl, first := r.cluster.Client(p), uint64(0)
		for end := p.Now().Add(timestampStallMax); passed <= lockTTLMax && p.Now() < end; p.Sleep(probePause) {
			if now, err := cl.Timestamp(); err == nil {
				first = cmp.Or(first, now)
				passed = kvclient.Elapsed(first, now)
			}
		}
	})
	if passed <= lockTTLMax {
		r.violate(checkTimestampsAdvance, "PD's timestamps advanced by only %v in %v", passed, timestampStallMax)
	}
}

const (
	// garbageKeys is the number of keys that are written concurrently with garbage collection.
	garbageKeys = 48
	// Their writer crashes before a call with probability 1/garbageCrashEvery. No client reads these
	// keys, so most of its locks remain until a collection resolves them.
	garbageCrashEvery = 6
)

// collector returns a client for garbage collection, which is as impatient as those of the workload. It
// abandons its pass once stop returns true, since a pass in tiny parts may take minutes.
func (r *run) collector(p world.Proc, stop func() bool) *kvclient.Client {
	deadline := r.habitsOf(p).Deadline
	return r.cluster.ClientWith(kvclient.ProcCaller(p), r.knobs.Client, clustersim.Habits{
		Deadline: func(asked time.Duration) (time.Duration, bool) {
			if stop() {
				return deadlineMin, true
			}
			return deadline(asked)
		}})
}

// collectGarbage runs garbage collection during the workload, as PD's leader does in a real
// cluster. The workload only appends to hot keys, so a transaction races each pass to write and
// delete keys that may have been idle since before the safe point. Faults may make either fail.
func (r *run) collectGarbage() {
	if !r.Load.Transactions {
		return
	}
	r.GoTracked(cluster.ProbeNode, "garbage", func(p world.Proc) {
		rng, took := p.Rand(), ms
		for bucket := rng.IntN(256); !r.Stopped(); p.Sleep(max(r.knobs.GCInterval, min(3*took, time.Second))) {
			var writes []*kvrpcpb.Mutation
			for _, n := range rng.Perm(garbageKeys)[:garbageKeys/8] {
				m := &kvrpcpb.Mutation{Op: kvrpcpb.Op_Del, Key: fmt.Appendf(nil, "k%02x/garbage/%d", bucket, n)}
				if writes = append(writes, m); rng.IntN(3) == 0 {
					m.Op, m.Value = kvrpcpb.Op_Put, make([]byte, 1+rng.IntN(400))
				}
			}
			began := p.Now()
			r.GoTracked(cluster.ProbeNode, "garbage writer", func(p world.Proc) {
				p.Sleep(time.Duration(rng.Int64N(int64(min(took, time.Second)) + 1)))
				opts := kvclient.TxnOptions{LockTTL: 200 * ms, Protocol: kvclient.Protocol(rng.IntN(int(kvclient.TwoPhase) + 1)),
					Crash: func() bool { return rng.IntN(garbageCrashEvery) == 0 }}
				if t, err := r.cluster.Client(p).Begin(opts); err == nil {
					_ = t.Commit(writes)
				}
			})
			_ = r.collector(p, r.Stopped).CollectGarbage(r.knobs.GCLifeTime)
			took = p.Now().Sub(began)
		}
	})
}

// finishGarbage collects all garbage before the final reads, if the knob is set, and checks that
// none remains. The first pass advances the safe point, the second resolves any lock that raced the
// first, and the third removes the resulting records.
func (r *run) finishGarbage() {
	if !r.knobs.GCFinishes {
		return
	}
	r.do("garbage", harness.RecoveryTimeout+drainTimeout, func(p world.Proc) {
		end := p.Now().Add(harness.RecoveryTimeout)
		cl := r.collector(p, func() bool { return p.Now() >= end })
		first := cl.CollectGarbage(ms)
		points, err := cl.SafePoints(nil, nil)
		if cmp.Or(first, err, cl.CollectGarbage(ms), cl.CollectGarbage(ms)) == nil {
			r.observer.inv.CheckCollected(points.GetGcSafePoint())
		}
	})
}
