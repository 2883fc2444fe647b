package simtest

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/phrase"
)

// Injected faults end within seconds, but in production a store stays missing, full or slow until
// an operator intervenes. Some runs therefore end with a sustained fault that outlasts all timeouts
// of stores and PD. They check that the cluster keeps working during the fault. The code
// calls such a fault a "shortage".

var (
	checkShortage = phaseCheck("region unavailable during a prolonged fault",
		"Regions stay available while one store is partitioned or slow, or PD is unreachable. While a disk is full, they serve reads and deletes.")
	checkReserve = phaseCheck("store with a full disk accepts writes",
		"A leader whose disk has reached its reserve rejects all writes that add data.").countedAs(checkShortage)
	checkNoMoveToFullStore = phaseCheck("PD moves a replica to a store with a full disk",
		"A store that reports a full disk receives no new replicas.").countedAs(checkShortage)
	checkNoMerges = phaseCheck("regions merged although merging is disabled",
		"Without a merge threshold, regions are never merged.").countedAs(checkShortage)
	checkAfterShortage = phaseCheck("region rejects writes after a prolonged fault",
		"Requests that were queued or rejected during a prolonged fault do not block later requests.").countedAs(checkShortage)
)

// A shortage lasts shortageTicks, which is two minutes with the default tick. Clients use the
// cluster in shortageRounds rounds after it starts.
const shortageTicks, shortageRounds = 1200, 6

// sustainedFault is a long-lasting fault. It targets the store that leads the most regions, and its
// begin function receives one of those regions.
type sustainedFault struct {
	description string
	begin       func(r *run, g nemesis.Region)
	// These flags specify whether the store rejects writes, whether it stops responding, and
	// whether regions may become unavailable.
	diskFull, unresponsive, losesQuorum bool
}

var sustainedFaults = []sustainedFault{
	{description: "is partitioned", unresponsive: true, begin: func(r *run, g nemesis.Region) { r.isolate(g.Leader) }},
	{description: "has a full disk", diskFull: true, begin: func(r *run, g nemesis.Region) {
		r.breakDisks(nemesis.DiskFault{Low: true}, g.Leader)
	}},
	{description: "has a slow disk", begin: func(r *run, g nemesis.Region) {
		// A sync must be faster than the clients' timeouts, or no write would succeed.
		c := r.knobs.Client
		timeout := min(r.knobs.Elections(1), c.CallTimeout, cmp.Or(c.OpTimeout, c.CallTimeout))
		r.breakDisks(nemesis.DiskFault{Slow: timeout / 8}, g.Leader)
	}},
	{description: "is joined by a new store with a full disk", begin: func(r *run, _ nemesis.Region) {
		if n, err := r.cluster.AddEmptyStore(); r.must(err, "add a store") {
			r.breakDisks(nemesis.DiskFault{Low: true}, n)
		}
	}},
	{description: "cannot reach its followers", losesQuorum: true, begin: func(r *run, g nemesis.Region) {
		for _, m := range g.Peers {
			if m.Store != g.Leader {
				r.isolate(m.Store)
			}
		}
	}},
	{description: "and all other stores cannot reach PD", begin: func(r *run, _ nemesis.Region) {
		for _, n := range r.cluster.PDs() {
			r.partition(n, r.cluster.Stores()...)
		}
	}},
}

// isolate partitions a store from all nodes and from the clients of a shortage.
func (r *run) isolate(on world.NodeID) {
	for _, n := range r.cluster.Nodes() {
		r.partition(on, n.ID)
	}
	r.partition(on, cluster.SetupNode)
}

// runSustainedFault injects a random shortage into the store that leads the most regions. If there
// are as many replicas as stores, PD has no spare store to replace that store.
func (r *run) runSustainedFault(rng *rand.Rand) {
	r.advance(r.knobs.Elections(1)) // a merge of an earlier phase may be in progress
	r.settle(nil, "before a prolonged fault")
	// The first shortage is twice as likely as each of the others.
	s, led := cmp.Or(r.forcedFault, &sustainedFaults[rng.IntN(len(sustainedFaults)+1)%len(sustainedFaults)]), r.busiestLeaderRegions()
	if len(led) == 0 || r.cfg.Regions > knobs.ManyRegions || r.hasViolation() {
		return
	}
	stores, regions := r.cluster.Stores(), len(r.cluster.Regions())
	about, duration := phrase.Format("%s %s", phrase.Store(led[0].Leader), s.description), r.knobs.Ticks(shortageTicks)
	timeouts, wrong := r.runClientsDuringFault(s, led, duration)
	r.countChecks(checkShortage, len(led))
	r.reportFinding(wrong, "%s", about)
	r.checkUnchanged(stores, regions, about)
	if s.unresponsive {
		r.recordCost(costTimeouts, float64(timeouts), about.String())
	}
	r.cluster.HealNetwork()
	r.cluster.HealDisks()
	r.untilViolated(func() {
		problem := r.write(1, harness.RecoveryTimeout+r.snapshotTime(), led...)
		r.reportFinding(finding{checkAfterShortage, problem}, "after %v in which %s", duration, about)
	}, r.settleAndCompare)
}

// checkUnchanged checks that a shortage caused no merges and moved no peer to a new store. The
// stores and regions arguments describe the cluster before the shortage.
func (r *run) checkUnchanged(stores []world.NodeID, regions int, about phrase.Text) {
	if now := len(r.cluster.Regions()); now < regions && !r.knobs.MayMergeBy(r.w.Now()) {
		r.violate(checkNoMerges, "the region count dropped from %d to %d", regions, now)
	}
	for _, p := range r.cluster.Peers(nil) {
		if !slices.Contains(stores, p.Store) {
			r.violate(checkNoMoveToFullStore, "%s, which received a peer of %s", about, phrase.Region(p.Region.GetId()))
			return
		}
	}
}

// runClientsDuringFault starts a shortage and runs rounds in which one client writes to some regions and
// another reads from them. Both clients have warm region caches. It returns the number of requests
// that timed out after the first round.
func (r *run) runClientsDuringFault(s *sustainedFault, regions []nemesis.Region, duration time.Duration) (timeouts int, wrong finding) {
	r.do("shortage", duration+(shortageRounds+2)*(harness.RecoveryTimeout+drainTimeout), func(p world.Proc) {
		var began world.Time
		round := -1 // precedes the shortage and warms the clients' caches
		connect := func() workloads.KV {
			if r.Load.Transactions {
				return r.cluster.KV(p, kvclient.Leader)
			}
			return cluster.NewKV(r.cluster.Client(p), func(o kvclient.OpStats) { timeouts += min(max(round, 0), 1) * o.Timeouts })
		}
		writer, reader, meter := connect(), connect(), r.meterTraffic()
		defer meter.record("during a prolonged fault")
		for ; round <= shortageRounds && wrong.check == nil; round++ {
			if round == 0 {
				began = p.Now()
				s.begin(r, regions[0])
			}
			p.Sleep(max(0, began.Add(duration*time.Duration(round)/shortageRounds).Sub(p.Now())))
			if round > 0 {
				meter.endWindow()
			}
			for end, i := p.Now().Add(harness.RecoveryTimeout), 0; i < len(regions) && wrong.check == nil; i++ {
				g, key := regions[i], r.cluster.FirstKey(regions[i])
				if s.losesQuorum {
					// meant to stay pending in the store
					_ = writer.Put(context.Background(), key, uniqueValue(p))
					break
				}
				if err := r.exerciseRegion(p, writer, reader, s, key, end); err != nil {
					wrong = checkShortage.newFinding("in round %d, %s is unavailable: %v (%s)", round, phrase.Region(g.ID), err, r.cluster.Describe(g.ID))
					if r.exerciseRegion(p, connect(), connect(), s, key, p.Now().Add(r.knobs.Elections(1))) == nil {
						wrong = costTimeouts.check.newFinding("%s serves new clients, but not a client that had cached the region: %v", phrase.Region(g.ID), err)
					}
				} else if s.diskFull && round > 0 {
					wrong = checkWritesRejected(p, writer, key, regions[0].Leader)
				}
			}
		}
	})
	return timeouts, wrong
}

// exerciseRegion runs the operations that a region must serve during a shortage, retrying until they
// succeed or the time is past end.
func (r *run) exerciseRegion(p world.Proc, writer, reader workloads.KV, s *sustainedFault, key string, end world.Time) error {
	return retryUntil(p, end, func() (err error) {
		switch {
		case !s.diskFull:
			err = writer.Put(context.Background(), key, uniqueValue(p))
		case !r.Load.Transactions: // a transactional delete also needs space
			err = writer.Delete(context.Background(), key)
		}
		if err == nil {
			_, err = reader.Get(context.Background(), key)
		}
		return err
	})
}

// checkWritesRejected tries each kind of raw write on an absent key. The store whose disk is full must reject
// all of them.
func checkWritesRejected(p world.Proc, kv workloads.KV, key string, full world.NodeID) finding {
	raw, ok := kv.(*cluster.KV)
	if !ok {
		return finding{}
	}
	for _, write := range []probeStep{
		{"compare-and-swap", func() error {
			_, err := raw.CompareAndSwap(context.Background(), key, workloads.Value{}, uniqueValue(p))
			return err
		}},
		{"put", func() error { return raw.Put(context.Background(), key, uniqueValue(p)) }},
		{"batch put", func() error {
			return raw.BatchPut(context.Background(), []checker.KV{{Key: key, Value: uniqueValue(p)}})
		}},
	} {
		if write.do() == nil && slices.ContainsFunc(raw.Positions(), func(at workloads.LogPosition) bool { return at.Store == uint64(full) }) {
			return checkReserve.newFinding("the store accepted a %s", write.what)
		}
	}
	return finding{}
}
