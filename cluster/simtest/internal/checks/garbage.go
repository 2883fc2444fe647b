package checks

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/state"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/harness"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// garbageKeys is the number of keys that are written concurrently with garbage collection.
	garbageKeys = 48
	// Their writer crashes before a call with probability 1/garbageCrashEvery. No client reads
	// these keys, so most of its locks remain until a collection resolves them.
	garbageCrashEvery = 6
	// garbageLockTTL is the TTL of that writer's locks.
	garbageLockTTL = 200 * time.Millisecond
	// garbageValueMax bounds the size of its values, in bytes.
	garbageValueMax = 400
	// A new client takes over before a pass with probability 1/newCollectorOdds, as after an
	// election in PD.
	newCollectorOdds = 8
)

// collector returns a client for garbage collection, which has the habits of those of the workload.
// It abandons its pass once stop returns true, since a pass in tiny parts may take minutes.
func (tx *Transactions) collector(p world.Proc, opts kvclient.Options, stop func() bool) *kvclient.Client {
	deadline := tx.clients.HabitsOf(p).Deadline
	habits := clustersim.Habits{
		Deadline: func(asked time.Duration) (time.Duration, bool) {
			if stop() {
				return deadlineMin, true
			}
			return deadline(asked)
		},
	}
	return tx.Cluster.ClientWith(kvclient.ProcCaller(p), opts, habits)
}

// CollectGarbage runs garbage collection during the workload, as PD's leader does in a real
// cluster. The workload only appends to hot keys, so a transaction races each pass to write and
// delete keys that may have been idle since before the safe point. Faults may make either fail. The
// transactions are the actions with odd numbers, and the passes those with even numbers.
func (tx *Transactions) CollectGarbage(step *harness.StepRun) {
	bucket := step.Rand(0).IntN(256)
	tx.callBelowSafePoints(bucket)
	tx.Handle.Go(cluster.ProbeNode, "garbage", func(p world.Proc) {
		took := time.Millisecond // the duration of the last pass
		var collector *kvclient.Client
		for pass := 2; !tx.Handle.FaultsEnded(); pass += 2 {
			if step.Performs(pass - 1) {
				tx.startGarbageWriter(step, pass-1, bucket, min(took, time.Second))
			}
			if step.Performs(pass) {
				began := p.Now()
				what := phrase.Format("collects garbage in all regions")
				end := step.Record(state.NewAction(state.NoVariant, pass, what))
				seeded := state.SeededProc{Proc: p, Rng: step.Rand(pass)}
				if collector == nil || xrand.OneIn(seeded.Rng, newCollectorOdds) {
					collector = tx.collector(seeded, tx.Knobs.Client, tx.Handle.FaultsEnded)
				}
				end(state.ResultOf(collector.CollectExpired()))
				took = p.Now().Sub(began)
			}

			// A slow pass is followed by a longer pause.
			backoff := min(3*took, time.Second)
			p.Sleep(max(tx.Knobs.GCInterval, backoff))
		}
	})
}

// startGarbageWriter starts the transaction with the given number at a random time within delayMax.
func (tx *Transactions) startGarbageWriter(step *harness.StepRun, number, bucket int, delayMax time.Duration) {
	rng := step.Rand(number)
	writes := garbageWrites(rng, bucket)
	mutations := xslices.Map(writes, func(m *kvrpcpb.Mutation) phrase.Text {
		return phrase.Format("%v %q", m.GetOp(), phrase.Key(m.GetKey()))
	})
	what := phrase.Format("commits a transaction: %s", phrase.Join(mutations, ", "))
	tx.Handle.Go(cluster.ProbeNode, "garbage writer", func(p world.Proc) {
		p.Sleep(time.Duration(rng.Float64() * float64(delayMax)))
		end := step.Record(state.NewAction(state.NoVariant, number, what))
		// Any outcome leaves garbage or nothing.
		end(state.ResultOf(tx.commitGarbage(p, rng, writes)))
	})
}

// commitGarbage attempts to commit the writes with a random protocol, as a client that often
// crashes.
func (tx *Transactions) commitGarbage(p world.Proc, rng *rand.Rand, writes []*kvrpcpb.Mutation) error {
	opts := kvclient.TxnOptions{
		LockTTL:  garbageLockTTL,
		Protocol: kvclient.Protocol(rng.IntN(int(kvclient.TwoPhase) + 1)),
		Crash:    func() bool { return rng.IntN(garbageCrashEvery) == 0 },
	}
	t, err := tx.Cluster.InterruptibleClient(p).Begin(opts)
	if err != nil {
		return err
	}
	return t.Commit(writes)
}

// garbageWrites returns mutations for two or an eighth of the garbage keys. A third of them are
// puts, and the others deletions. bucket, from 0 to 255, places the keys among those of the
// workload.
func garbageWrites(rng *rand.Rand, bucket int) (writes []*kvrpcpb.Mutation) {
	numbers := rng.Perm(garbageKeys)[:garbageKeys/8]
	if rng.IntN(2) == 0 {
		// Neighbors share a region even after many splits, so they can commit in one phase.
		numbers = []int{numbers[0], (numbers[0] + 1) % garbageKeys}
	}
	for _, n := range numbers {
		m := &kvrpcpb.Mutation{Op: kvrpcpb.Op_Del, Key: fmt.Appendf(nil, "k%02x/garbage/%d", bucket, n)}
		if rng.IntN(3) == 0 {
			m.Op = kvrpcpb.Op_Put
			m.Value = make([]byte, 1+rng.IntN(garbageValueMax))
		}
		writes = append(writes, m)
	}
	return writes
}

// FinishGarbage collects all garbage before the final reads, and checks that none remains.
// The first pass advances the safe point, the second resolves any lock that raced the
// first, and the third removes the resulting records.
func (tx *Transactions) FinishGarbage() {
	const limit = 3 * harness.RecoveryTimeout // for three passes
	tx.Do("garbage", limit+state.DrainTimeout, func(p world.Proc) {
		end := p.Now().Add(limit)
		// The workload's timeout may leave no time to repeat a call, and even healthy links lose
		// some.
		patient := tx.Knobs.Client
		patient.OpTimeout = harness.RecoveryTimeout
		cl := tx.collector(p, patient, func() bool { return p.Now() >= end })
		firstErr := cl.CollectGarbage(time.Millisecond)
		points, pointsErr := cl.SafePoints(nil, nil)
		secondErr := cl.CollectGarbage(time.Millisecond)
		thirdErr := cl.CollectGarbage(time.Millisecond)
		// A pass that failed may leave garbage, so the check needs all of them to succeed.
		if err := cmp.Or(firstErr, pointsErr, secondErr, thirdErr); err != nil {
			tx.CutShort("a pass has failed: %v", err)
			return
		}
		tx.Observer.Invariants.CheckCollected(points.GetGcSafePoint())
	})
}
