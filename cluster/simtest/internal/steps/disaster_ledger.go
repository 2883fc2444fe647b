package steps

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

// A recovery from the loss of a majority may lose writes, so the history check does not apply. The
// ledger checks two weaker guarantees instead:
//   - In a range that an executed plan lists, a write remains if a surviving store had applied it.
//   - In all other ranges, acknowledged writes remain and rejected writes never appear.

var (
	// CheckSurvivorWrites bounds the writes that a disaster may lose.
	CheckSurvivorWrites = state.NewCheck("recovery loses a write that a survivor had applied",
		"When failed stores are removed, every write that a surviving replica has applied remains.")
	checkOtherRanges = state.NewCheck("recovery changes a range outside its plan",
		"Outside the ranges that a recovery lists, acknowledged writes remain and rejected writes never appear.")
)

const (
	// ledgerWriters is the number of clients.
	ledgerWriters = 4
	// ledgerWritesMax bounds the writes of each client.
	ledgerWritesMax = 60
	// ledgerPauseMax bounds the pause between two writes of a client before the disaster. After it,
	// pauses are longer by ledgerSlowdown, so that writes continue during the recovery.
	ledgerPauseMax = 30 * time.Millisecond
	// ledgerSlowdown is the factor by which the pauses grow after the disaster.
	ledgerSlowdown = 10
)

// ledger writes keys during a disaster, and tracks which of them must remain. Each key is written
// once, with itself as the value, so that no later write can hide a loss.
type ledger struct {
	*disaster
	// prefixes holds an early key of each region at the start of the step.
	prefixes []string
	// entries lists all writes, including those in progress.
	entries []*ledgerEntry
	// beforeDisaster is true until the disaster strikes.
	beforeDisaster bool
	// committed is the set of attempts whose plan some store has executed.
	committed map[uint64]bool
}

// ledgerEntry is one write.
type ledgerEntry struct {
	// key is both the key and the value.
	key string
	// acknowledged is true if the write has succeeded.
	acknowledged bool
	// rejected is true if the client was told that the write had no effect.
	rejected bool
	// beforePowerLoss lists the survivors' replicas that had applied the write when they lost
	// power.
	beforePowerLoss []event.Peer
	// plans lists the prepared plans that replace the key's region, once for each store.
	plans []plannedLoss
}

// plannedLoss records that a store has prepared a plan that replaces the region of a key.
type plannedLoss struct {
	// attempt identifies the attempt of the recovery. Its plan counts only if it was executed.
	attempt uint64
	// store is the store that has prepared the plan.
	store world.NodeID
	// applied is true if the store had applied the write.
	applied bool
}

// newLedger returns an empty ledger that follows the plans of the recovery.
func newLedger(d *disaster) *ledger {
	l := &ledger{
		disaster:       d,
		prefixes:       xslices.Map(d.Cluster.Regions(), d.ledgerPrefix),
		beforeDisaster: true,
		committed:      map[uint64]bool{},
	}
	event.On(&d.Observer.Stores.PlanPrepared, func(e event.PlanPrepared) {
		d.World.RunAfterStep(func() { l.recordPlan(e.Store, e.Plan) })
	})
	event.On(&d.Observer.Stores.Resumed, func(e event.Resumed) {
		if e.Plan != nil {
			l.committed[e.Attempt] = true
		}
	})
	return l
}

// ledgerPrefix returns the start of the ledger's keys in a region. The step splits regions at those
// keys, so they leave room for the workload's keys before them, unless the region is too narrow.
func (d *disaster) ledgerPrefix(r target.Region) string {
	keys := d.Cluster.KeysBetween(r.Start, r.End)
	prefix := max(keys.Start, workloads.KeyRange().Start+"00") + "-"
	if keys.Contains(prefix + "~") {
		return prefix
	}
	return d.Cluster.FirstKey(r)
}

// newKey returns an unused key in a random region.
func (l *ledger) newKey(rng *rand.Rand) string {
	return fmt.Sprintf("%sledger/%016x", l.prefixes[rng.IntN(len(l.prefixes))], rng.Uint64())
}

// size returns the bytes of all keys and values that may have been written.
func (l *ledger) size() uint64 {
	return xslices.Sum(l.entries, func(e *ledgerEntry) uint64 { return 2 * uint64(len(e.key)) })
}

// write runs one client until the step stops it.
func (l *ledger) write(p world.Proc, _ int) {
	kv := l.Cluster.KV(p, kvclient.Leader)
	for i := 0; i < ledgerWritesMax && !l.stopped; i++ {
		e := &ledgerEntry{key: l.newKey(p.Rand())}
		l.entries = append(l.entries, e)
		err := kv.Put(context.Background(), e.key, e.key)
		e.acknowledged = err == nil
		e.rejected = errors.Is(err, workloads.ErrNoEffect)
		pause := time.Duration(p.Rand().Int64N(int64(ledgerPauseMax)))
		if !l.beforeDisaster {
			pause *= ledgerSlowdown
		}
		p.Sleep(pause)
	}
}

// recordBeforePowerLoss records the writes that a survivor has applied.
func (l *ledger) recordBeforePowerLoss(store world.NodeID) {
	for _, e := range l.entries {
		if holder, found := l.Cluster.FindKey(store, []byte(e.key)); found {
			e.beforePowerLoss = append(e.beforePowerLoss, holder)
		}
	}
}

// recordPlan records which of the keys in a plan's ranges a store holds. The store is suspended, so
// the result is final.
func (l *ledger) recordPlan(store world.NodeID, plan *ordealpb.RecoveryPlan) {
	peers := l.Cluster.Peers(nil)
	// A replica that has lost applied writes in a power loss still has them in its log. They must
	// be applied again, unless the replica is gone or has lost a split or merge too.
	isUnchanged := func(was event.Peer) bool {
		if was.Store != store {
			return false
		}
		version := was.Region.GetRegionEpoch().GetVersion()
		return slices.ContainsFunc(peers, func(p event.Peer) bool {
			return p.Peer == was.Peer && p.Region.GetRegionEpoch().GetVersion() == version
		})
	}
	for _, e := range l.entries {
		key := l.Cluster.Boundary([]byte(e.key))
		replaces := func(r *ordealpb.RecoveredRegion) bool { return region.Contains(r.GetRegion(), key) }
		if !slices.ContainsFunc(plan.GetRegions(), replaces) {
			continue
		}
		_, applied := l.Cluster.FindKey(store, []byte(e.key))
		applied = applied || slices.ContainsFunc(e.beforePowerLoss, isUnchanged)
		e.plans = append(e.plans, plannedLoss{attempt: plan.GetAttempt(), store: store, applied: applied})
	}
}

// readAll reads every key, and compares the result with what the recovery may have done.
func (l *ledger) readAll(service *checks.Service) {
	var lockTime time.Duration
	if l.Workload.Transactions {
		lockTime = checks.LockTTLMax + checks.TimestampStallMax
	}
	service.Demand(disasterProc, ledgerWriters, lockTime, func(d *checks.Demander, reader int) {
		for i := reader; i < len(l.entries) && !l.HasViolation(); i += ledgerWriters {
			e := l.entries[i]
			var got workloads.Value
			err := d.Repeat(checker.Get, e.key, func() (err error) {
				got, err = d.KV.Get(context.Background(), e.key)
				return err
			})
			if err != nil {
				return // the harness has judged the outage
			}
			if bad := l.checkValue(e, got); bad != nil {
				l.Handle.Violate(bad.Prefix("after the loss of %s, key %q ", l.describe(), phrase.Key(e.key)))
			}
		}
	})
}

// checkValue checks the value that was read for an entry.
func (l *ledger) checkValue(e *ledgerEntry, got workloads.Value) *checker.Violation {
	executed := xslices.Filter(e.plans, func(p plannedLoss) bool { return l.committed[p.attempt] })
	witness := xslices.Find(executed, func(p plannedLoss) bool { return p.applied })
	if witness.applied {
		l.CountChecks(CheckSurvivorWrites, 1)
	} else if len(executed) == 0 {
		l.CountChecks(checkOtherRanges, 1)
	}
	switch {
	case got.Found && got.Value != e.key:
		return checkOtherRanges.Violation("has the value %q, which was never written", got.Value)
	case !got.Found && witness.applied:
		return CheckSurvivorWrites.Violation("is missing, although %s had applied the write",
			phrase.Store(witness.store))
	case len(executed) > 0:
		// An executed plan has announced that writes in this range may be lost.
		return nil
	case !got.Found && e.acknowledged:
		return checkOtherRanges.Violation("is missing, although its write was acknowledged and no plan listed it")
	case got.Found && e.rejected:
		return checkOtherRanges.Violation("exists, although its write was rejected and no plan listed it")
	}
	return nil
}
