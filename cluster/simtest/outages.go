package simtest

import (
	"context"
	"math/rand/v2"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/invariants"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// The workload keeps most regions awake, and its faults end before the liveness limits have passed.
// Some runs therefore continue with long outages on the healed cluster, where simulated time is
// cheap. The faults come from the generator, as all others do, and the invariants check the outcome.

const (
	// outageElections is the length of the phase in election timeouts. Its longest outage then
	// exceeds the limits of all liveness invariants.
	outageElections = 3*invariants.LeaderlessMax + 6
	// outageWriters is the number of regions that are written to. The others hibernate.
	outageWriters = 2
	// outageWritesMin is the number of writes to each of those regions. If at most outageWritesMax
	// writes suffice to outgrow the Raft log, there are that many instead.
	outageWritesMin = 20
	outageWritesMax = 512
)

// outages runs the phase with long outages.
type outages struct {
	script
	// pd repairs PD's membership after the faults.
	pd *pdChecks
	// quiescence checks the cluster after the faults.
	quiescence *quiescence
}

// generateOutages returns the schedule of the phase, from the families that the run has enabled.
func (o *outages) generateOutages(rng *rand.Rand) nemesis.Schedule {
	families, _ := nemesis.ParseFamilies(o.Nemesis) // Decode has reported the error
	return nemesis.GenerateOutages(rng, families, o.length(), o.cfg.Stores, *o.FaultOptions)
}

// length returns the duration of the phase's faults.
func (o *outages) length() time.Duration { return o.knobs.Elections(outageElections) }

// runOutages injects the faults, heals them, and waits until the cluster is quiescent again.
func (o *outages) runOutages(rng *rand.Rand) {
	schedule := o.generateOutages(rng)
	o.observer.inv.Limits.WakeUp += schedule.MessageDelayMax()
	if o.knobs.Store.HibernateTicks > 0 {
		o.awaitHibernation()
	}
	wait := o.startWriters(rng)
	if o.InjectLateFaults(schedule, o.length(), o.hasViolation) {
		return
	}
	o.Heal()
	if o.cluster.NeedsPDRepair() {
		o.pd.completePD()
	}
	wait(drainTimeout)
	o.untilViolated(o.quiescence.settleAndCompare)
}

// startWriters writes to some random regions at a steady rate during the long outage. The returned
// function waits for the last writes.
func (o *outages) startWriters(rng *rand.Rand) (wait func(limit time.Duration) bool) {
	// The log must exceed its limit early enough for the invariant to notice.
	writes := 2 * invariants.LongLogFactor * int(o.knobs.Store.LogEntriesMax)
	if writes > outageWritesMax {
		writes = outageWritesMin
	}
	regions := o.cluster.Regions()
	order := rng.Perm(len(regions))
	end := o.w.Now().Add(o.length())
	return o.spawn(cluster.ProbeNode, "writer", min(outageWriters, len(regions)), func(p world.Proc, i int) {
		// The regions must still hibernate when the long outage begins, after a third of the phase.
		p.Sleep(o.length()/3 + o.knobs.WakeUpMax())
		pause := max(time.Microsecond, end.Sub(p.Now())/time.Duration(writes))
		kv := o.cluster.KV(p, kvclient.Leader)
		key := o.cluster.FirstKey(regions[order[i]])
		for next := p.Now(); p.Now() < end; next = next.Add(pause) {
			p.Sleep(max(0, next.Sub(p.Now())))
			// A write may fail during faults. The invariants know when it must not.
			_ = kv.Put(context.Background(), key, uniqueValue(p))
		}
	})
}
