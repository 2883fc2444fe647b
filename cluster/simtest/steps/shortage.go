package steps

import (
	"cmp"
	"context"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

// Injected faults end within seconds, but in production a store stays missing, full or slow until
// an operator intervenes. Some runs therefore have a sustained fault that outlasts all timeouts
// of stores and PD. They check that the cluster keeps working during the fault. The code
// calls such a fault a "shortage".

var (
	// CheckShortage is the main check of the step shortage.
	CheckShortage = state.PhaseCheck("region unavailable during a prolonged fault",
		"Regions stay available while one store is partitioned or slow, or PD is unreachable. "+
			"While a disk is full, they serve reads and deletes. Transactions need PD to write.")
	checkReserve = state.PhaseCheck("store with a full disk accepts writes",
		"A leader whose disk has reached its reserve rejects all writes that add data.").CountedAs(CheckShortage)
	checkNoMoveToFullStore = state.PhaseCheck("PD moves a replica to a store with a full disk",
		"A store that reports a full disk receives no new replicas.").CountedAs(CheckShortage)
	checkNoMerges = state.PhaseCheck("regions merged although merging is disabled",
		"Without a merge threshold, regions are never merged.").CountedAs(CheckShortage)
	checkAfterShortage = state.PhaseCheck("region rejects writes after a prolonged fault",
		"Requests that were queued or rejected during a prolonged fault do not block later requests.",
	).CountedAs(CheckShortage)
)

const (
	// ShortageTicks is the duration of a shortage, which is two minutes with the default tick.
	ShortageTicks = 1200
	// shortageRounds is the number of rounds in which clients use the cluster after its start.
	shortageRounds = 6
)

// sustainedFault is a long-lasting fault. It targets the store that leads the most regions, and its
// begin function receives one of those regions.
type sustainedFault struct {
	// Description completes the sentence "Store 3 ...".
	Description string
	// families lists the fault families that the fault needs.
	families []string
	// weight is the relative frequency of the fault.
	weight int
	// begin injects the fault. Healing the network and the disks must end it.
	begin func(sh *shortages, g nemesis.Region)
	// diskFull is true if the store must reject writes.
	diskFull bool
	// unresponsive is true if the store stops responding, so that clients must learn to avoid it.
	unresponsive bool
	// losesQuorum is true if regions may become unavailable.
	losesQuorum bool
	// losesPD is true if the stores cannot verify timestamps, and so refuse transactional writes.
	losesPD bool
}

// SustainedFaults lists the shortages.
var SustainedFaults = []sustainedFault{
	{
		Description:  "is partitioned",
		families:     []string{"partition"},
		weight:       2,
		begin:        (*shortages).isolateLeader,
		unresponsive: true,
	},
	{
		Description: "has a full disk",
		families:    []string{"disk"},
		weight:      1,
		begin:       (*shortages).fillLeaderDisk,
		diskFull:    true,
	},
	{
		Description: "has a slow disk",
		families:    []string{"disk"},
		weight:      1,
		begin:       (*shortages).slowLeaderDisk,
	},
	{
		Description: "is joined by a new store with a full disk",
		families:    []string{"disk", state.AddStoreFamily},
		weight:      1,
		begin:       (*shortages).addFullStore,
	},
	{
		Description: "cannot reach its followers",
		families:    []string{"partition"},
		weight:      1,
		begin:       (*shortages).isolateFollowers,
		losesQuorum: true,
	},
	{
		Description: "and all other stores cannot reach PD",
		families:    []string{"pd-partition"},
		weight:      1,
		begin:       (*shortages).isolatePD,
		losesPD:     true,
	},
}

// SustainedFaultOf returns the shortage of a step, which must allow at least one.
func SustainedFaultOf(step nemesis.Step) *sustainedFault {
	var choices []*sustainedFault
	for i, s := range SustainedFaults {
		if xslices.Count(s.families, step.Allows) == len(s.families) {
			choices = append(choices, slices.Repeat([]*sustainedFault{&SustainedFaults[i]}, s.weight)...)
		}
	}
	return xrand.Pick(step.Rand(0), choices...)
}

// shortages runs the step with a sustained fault.
type shortages struct {
	state.Script
	// costs records the traffic and the timeouts during the fault.
	costs *checks.CostMeter
	// quiescence checks the cluster after the fault.
	quiescence *checks.Quiescence
}

// isolateLeader partitions the store of g's leader.
func (sh *shortages) isolateLeader(g nemesis.Region) { sh.isolate(g.Leader) }

// fillLeaderDisk leaves the store of g's leader with only its reserve.
func (sh *shortages) fillLeaderDisk(g nemesis.Region) { sh.fillDisk(g.Leader) }

// fillDisk leaves a store with only its reserve.
func (sh *shortages) fillDisk(n world.NodeID) {
	sh.Inject(nemesis.DiskFaultOn(n, nemesis.DiskFault{Low: true}))
}

// slowLeaderDisk delays the syncs on the store of g's leader.
func (sh *shortages) slowLeaderDisk(g nemesis.Region) {
	// A sync must be faster than the clients' timeouts, or no write would succeed.
	c := sh.Knobs.Client
	opTimeout := cmp.Or(c.OpTimeout, c.CallTimeout)
	timeout := min(sh.Knobs.Elections(1), c.CallTimeout, opTimeout)
	sh.Inject(nemesis.SlowDiskOn(g.Leader, timeout/8))
}

// addFullStore adds a store without replicas, which attracts the balancer, and fills its disk.
func (sh *shortages) addFullStore(nemesis.Region) {
	if n := sh.AddEmptyStore(state.AddStoreFamily); n != 0 {
		sh.fillDisk(n)
	}
}

// isolateFollowers partitions the stores of all peers of g except the leader.
func (sh *shortages) isolateFollowers(g nemesis.Region) {
	for _, m := range g.Peers {
		if m.Store != g.Leader {
			sh.isolate(m.Store)
		}
	}
}

// isolatePD partitions all PD members from all stores.
func (sh *shortages) isolatePD(nemesis.Region) {
	sh.Inject(nemesis.SeparationFromPD(sh.Cluster, sh.Cluster.Stores()...))
}

// isolate partitions a store from all nodes and from the clients of a shortage.
func (sh *shortages) isolate(on world.NodeID) {
	isolation := nemesis.Isolation(sh.Cluster, on)
	isolation.PD = nemesis.SideOut
	isolation.Clients = nemesis.SideOut
	sh.Inject(isolation)
	sh.Inject(nemesis.SeparationFrom(sh.Cluster, on, cluster.SetupNode, false /* oneWay */))
}

// runSustainedFault injects a random shortage into the store that leads the most regions. If there
// are as many replicas as stores, PD has no spare store to replace that store.
func (sh *shortages) runSustainedFault() {
	sh.Advance(sh.Knobs.Elections(1)) // a merge of an earlier step may be in progress
	sh.Settle(nil, "before a prolonged fault")
	fault := SustainedFaultOf(sh.Step.Step)
	led := sh.BusiestLeaderRegions()
	if len(led) == 0 || sh.HasViolation() {
		sh.Skip("the busiest store leads no region with three peers")
		return
	}

	stores := sh.Cluster.Stores()
	regions := len(sh.Cluster.Regions())
	about := phrase.Format("%s %s", phrase.Store(led[0].Leader), fault.Description)
	duration := sh.Knobs.Ticks(ShortageTicks)
	timeouts, wrong := sh.runClientsDuringFault(fault, led, duration)
	sh.CountChecks(CheckShortage, len(led))
	sh.ReportViolation(wrong, "%s", about)
	sh.checkUnchanged(stores, regions, about)
	if fault.unresponsive {
		sh.costs.RecordCost(checks.CostTimeouts, float64(timeouts), about.String())
	}

	sh.Heal()
	checkWrites := func() {
		problem := sh.Write(1, harness.RecoveryTimeout+sh.SnapshotTime(), led...)
		sh.VerifyText(checkAfterShortage, problem, "after %v in which %s", duration, about)
	}
	sh.UntilViolated(checkWrites, sh.quiescence.SettleAndCompare)
}

// checkUnchanged checks that a shortage caused no merges and moved no peer to a new store. The
// stores and regions arguments describe the cluster before the shortage.
func (sh *shortages) checkUnchanged(stores []world.NodeID, regions int, about phrase.Text) {
	remaining := len(sh.Cluster.Regions())
	if remaining < regions && !sh.Knobs.MayMergeBy(sh.World.Now()) {
		sh.Violate(checkNoMerges, "the region count dropped from %d to %d", regions, remaining)
	}
	for _, p := range sh.Cluster.Peers(nil) {
		if !slices.Contains(stores, p.Store) {
			sh.Violate(checkNoMoveToFullStore, "%s, which received a peer of %s",
				about, phrase.Region(p.Region.GetId()))
			return
		}
	}
}

// runClientsDuringFault starts a shortage and runs rounds in which one client writes to some
// regions and another reads from them. Both clients have warm region caches. It returns the number
// of requests that timed out after the first round.
// It also returns the first violation, which ends the rounds. It does not heal the shortage.
func (sh *shortages) runClientsDuringFault(
	fault *sustainedFault, regions []nemesis.Region, duration time.Duration,
) (timeouts int, wrong *checker.Violation) {
	// Each round, including the first and the one before the shortage, may use its whole time
	// limit.
	limit := duration + (shortageRounds+2)*(harness.RecoveryTimeout+state.DrainTimeout)
	mentions := xslices.Map(regions, func(g nemesis.Region) phrase.Text { return phrase.Region(g.ID) })
	sh.Note("starts to write and read the first keys of %s", phrase.Join(mentions, ", "))
	sh.Do("shortage", limit, func(p world.Proc) {
		var began world.Time
		round := -1 // precedes the shortage and warms the clients' caches
		connect := func() workloads.KV {
			if sh.Workload.Transactions {
				return sh.Cluster.KV(p, kvclient.Leader)
			}
			return cluster.NewKV(sh.Cluster.Client(p), func(o kvclient.OpStats) {
				if round > 0 {
					timeouts += o.Timeouts
				}
			})
		}
		c := &shortageClients{shortages: sh, fault: fault, p: p, connect: connect}
		c.writer = connect()
		c.reader = connect()
		meter := sh.costs.MeterTraffic()
		defer meter.Record("during a prolonged fault")

		for ; round <= shortageRounds && wrong == nil; round++ {
			if round == 0 {
				began = p.Now()
				fault.begin(sh, regions[0])
			}
			// The rounds are spread evenly over the shortage.
			due := began.Add(duration * time.Duration(round) / shortageRounds)
			p.Sleep(max(0, due.Sub(p.Now())))
			if round > 0 {
				meter.EndWindow()
			}
			wrong = c.runRound(round, regions)
		}
	})
	return timeouts, wrong
}

// shortageClients holds the clients that use the cluster during a shortage.
type shortageClients struct {
	*shortages
	// fault is the shortage.
	fault *sustainedFault
	// p runs all clients.
	p world.Proc
	// connect returns a new client, whose region cache is empty.
	connect func() workloads.KV
	// writer makes the writes of all rounds.
	writer workloads.KV
	// reader makes the reads. It has its own cache, so it does not learn from the writer's retries.
	reader workloads.KV
}

// runRound uses each of the regions, and returns the first violation. The leader of the first
// region is the target of the fault.
func (c *shortageClients) runRound(round int, regions []nemesis.Region) *checker.Violation {
	if c.fault.losesQuorum {
		// This write is meant to stay pending in the store.
		_ = c.writer.Put(context.Background(), c.Cluster.FirstKey(regions[0]), state.UniqueValue(c.p))
		return nil
	}

	end := c.p.Now().Add(harness.RecoveryTimeout)
	for _, g := range regions {
		key := c.Cluster.FirstKey(g)
		if err := c.exerciseRegion(c.writer, c.reader, key, end); err != nil {
			return c.explainUnavailable(round, g, err)
		}
		if c.fault.diskFull && round > 0 {
			wrong := checkWritesRejected(c.p, c.writer, key, regions[0].Leader)
			if wrong != nil {
				return wrong
			}
		}
	}
	return nil
}

// explainUnavailable returns the violation for a region that has not served the clients. It tries
// the region again with new clients. If those succeed, the fault lies with the old clients and not
// with the region.
func (c *shortageClients) explainUnavailable(round int, g nemesis.Region, cause error) *checker.Violation {
	// Describe the region now, before the next attempt changes its state.
	unavailable := CheckShortage.Violation("in round %d, %s is unavailable: %v (%s)",
		round, phrase.Region(g.ID), cause, c.Cluster.Describe(g.ID))

	writer := c.connect()
	reader := c.connect()
	end := c.p.Now().Add(c.Knobs.Elections(1))
	if err := c.exerciseRegion(writer, reader, c.Cluster.FirstKey(g), end); err != nil {
		return unavailable
	}
	return checks.CostTimeouts.Check.Violation("%s serves new clients, but not a client that had cached the region: %v",
		phrase.Region(g.ID), cause)
}

// exerciseRegion runs the operations that a region must serve during a shortage, retrying until
// they succeed or the time is past end.
func (c *shortageClients) exerciseRegion(writer, reader workloads.KV, key string, end world.Time) error {
	write := func() error {
		switch {
		case c.Workload.Transactions && (c.fault.losesPD || c.fault.diskFull):
			return nil // only reads are served, since even a delete needs PD and space
		case c.fault.diskFull:
			return writer.Delete(context.Background(), key)
		}
		return writer.Put(context.Background(), key, state.UniqueValue(c.p))
	}
	return state.RetryUntil(c.p, end, func() error {
		if err := write(); err != nil {
			return err
		}
		_, err := reader.Get(context.Background(), key)
		return err
	})
}

// checkWritesRejected tries each kind of raw write on an absent key. The store whose disk is full
// must reject all of them.
func checkWritesRejected(p world.Proc, kv workloads.KV, key string, full world.NodeID) *checker.Violation {
	raw, ok := kv.(*cluster.KV)
	if !ok {
		return nil
	}
	writes := []checks.ProbeStep{
		{What: "compare-and-swap", Do: func() error {
			_, err := raw.CompareAndSwap(context.Background(), key, workloads.Value{}, state.UniqueValue(p))
			return err
		}},
		{What: "put", Do: func() error { return raw.Put(context.Background(), key, state.UniqueValue(p)) }},
		{What: "batch put", Do: func() error {
			return raw.BatchPut(context.Background(), []checker.KV{{Key: key, Value: state.UniqueValue(p)}})
		}},
	}
	// Leadership may have moved to a store that has space.
	onFullStore := func(at workloads.LogPosition) bool { return at.Store == uint64(full) }
	for _, write := range writes {
		err := write.Do()
		if err == nil && slices.ContainsFunc(raw.Positions(), onFullStore) {
			return checkReserve.Violation("the store accepted a %s", write.What)
		}
	}
	return nil
}
