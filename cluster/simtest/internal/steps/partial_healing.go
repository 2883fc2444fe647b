package steps

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/kv/diskhealth"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/steps"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// CheckHandover is violated by a store that stays leader although it serves badly. The step
// partial-healing checks this for Ordeal's store, but not for other systems.
var CheckHandover = state.NewCheck("unhealthy store keeps its leaders",
	"A store hands its active leaders over if its disk is much slower than the others', or if it alone "+
		"cannot reach PD.")

// CheckPDHandover is the corresponding check of PD.
var CheckPDHandover = state.NewCheck("PD's leader stays on a slow disk",
	"PD's leader hands over if its disk is much slower than those of the other members.")

const (
	// handoverWindows is the number of windows of package diskhealth in which a node must notice
	// its slow disk. At first, its peers may still remember faults of their own.
	handoverWindows = 4
	// pdWritesMax is the number of writes within which PD's leader must meet a delay of its disk,
	// and hand over.
	pdWritesMax = 30
	// pdElectionTicks is the election timeout of PD.
	pdElectionTicks = 10
	// handoverHeartbeats is the number of store heartbeats in which a store must notice that it
	// alone has lost PD. That is several times what a store waits for.
	handoverHeartbeats = 32
)

const (
	// spreadFaultsAction is the number of the action that gives faults to the majority too.
	spreadFaultsAction = 1
	// One in spreadOdds steps ends with faults of all voters of a region.
	spreadOdds = 2
	// Those faults last for noticeElections election timeouts under load, within which a store
	// notices each of them, and then for idleElections without load.
	noticeElections = 20
	idleElections   = 8
	// Each of the two periods is extended by quietElections election timeouts while reactions still
	// repeat, but at most prolongationsMax times.
	quietElections   = 10
	prolongationsMax = 15
)

// healPartially performs the step partial-healing.
func (r *Set) healPartially(step *harness.StepRun) error {
	return step.HealPartially(harness.PartialHealing{
		Prolonged: true,
		Meanwhile: func(p world.Proc, m *steps.Minority, regions []target.Region) error {
			r.checkHandover(p, m, regions)
			return nil
		},
		Finally: r.spreadFaults,
	})
}

// checkHandover checks that a minority that would be a bad leader gives up the regions that the
// clients use.
func (r *Set) checkHandover(p world.Proc, m *steps.Minority, regions []target.Region) {
	if m.Fault != steps.MinoritySlowDisk && m.Fault != steps.MinorityWithoutPD {
		return
	}
	if slices.Contains(r.Cluster.PDs(), m.Nodes[0]) {
		r.checkPDHandover(p, m)
		return
	}
	k := r.Knobs
	limit := k.Late + k.Elections(checks.FailoverElections) + k.Ticks(handoverHeartbeats*k.Store.StoreHeartbeatTicks) +
		r.SnapshotTime()
	if m.Fault == steps.MinoritySlowDisk {
		limit += k.Elections(handoverWindows * diskhealth.WindowPeriods)
	}
	in := r.Step.Injector()
	for _, region := range regions {
		r.CountChecks(CheckHandover, 1)
		// Only a store that writes can know that its disk is slow, and only an active leader hands
		// over.
		applied, busy, idle := r.appliedIndex(region.ID), time.Duration(0), 0
		for ; idle < checks.FailoverElections && !r.HasViolation(); p.Sleep(in.Election) {
			now := in.RegionAt(region.Start)
			if now.ID != region.ID || !slices.Contains(m.Nodes, now.Leader) {
				break
			}
			idle++
			if next := r.appliedIndex(region.ID); next > applied {
				applied, idle = next, 0
				busy += in.Election
			}
			if busy > limit {
				r.Violate(CheckHandover, "%s has led %s under writes for %v, although only %s",
					phrase.Store(now.Leader), phrase.Region(region.ID), busy, m.Describe())
			}
		}
	}
}

// checkPDHandover checks that a member of PD with a slow disk does not remain the leader. It
// requests timestamps, because a member knows of a slow disk only once a sync has been delayed. The
// limit begins then. The requests have random intervals, or all writes could fall between the
// bursts of a fault.
func (r *Set) checkPDHandover(p world.Proc, m *steps.Minority) {
	r.CountChecks(CheckPDHandover, 1)
	election := pdElectionTicks * r.Knobs.PD.Tick
	limit := r.Knobs.Late + (handoverWindows*diskhealth.WindowPeriods+checks.FailoverElections)*election
	client := r.Cluster.AdminClient(p)
	began, applied := p.Now(), r.Cluster.PD().Applied()
	delayedSyncs := r.Cluster.DiskOperationsAffected(m.Nodes[0])
	rng := r.Step.Rand(0)
	for end := began.Add(limit + state.SettleTimeout); p.Now() < end; p.Sleep(xrand.Between(rng, 0, 2*election)) {
		if r.Cluster.PDLeader() != m.Nodes[0] || r.HasViolation() {
			return
		}
		if r.Cluster.DiskOperationsAffected(m.Nodes[0]) == delayedSyncs {
			began = p.Now()
		}
		if led, writes := p.Now().Sub(began), r.Cluster.PD().Applied()-applied; led > limit && writes > pdWritesMax {
			r.Violate(CheckPDHandover, "PD has kept its leader for %v and %d writes, although only %s",
				led, writes, m.Describe())
			return
		}
		_, _ = client.Timestamp() // a failure only postpones the next write
	}
}

// spreadFaults may give a fault to each voter of a region that is not in the minority.
//
// A store reacts to its own fault by relying on another store. If that one has a fault too, their
// reactions must still end; see checks.Rest.
func (r *Set) spreadFaults(p world.Proc, m *steps.Minority, regions []target.Region) {
	in, rng := r.Step.Injector(), r.Step.Rand(spreadFaultsAction)
	if !xrand.OneIn(rng, spreadOdds) || !r.Step.Performs(spreadFaultsAction) {
		return
	}
	injected := false
	for _, store := range in.RegionAt(regions[0].Start).Voters() {
		faults := xslices.Filter(r.handicapsOf(rng, store), in.CanInject)
		if len(faults) > 0 && !slices.Contains(m.Nodes, store) {
			in.Inject(p, spreadFaultsAction, xrand.Pick(rng, faults...))
			injected = true
		}
	}
	if !injected {
		return
	}
	r.outlastReactions(p, noticeElections)
	defer r.Handle.SuspendClients()()
	r.outlastReactions(p, idleElections)
}

// handicapsOf returns the faults with which a store still runs, but is a bad leader.
func (r *Set) handicapsOf(rng *rand.Rand, store world.NodeID) []fault.Fault {
	threshold := r.Knobs.SlowDiskThreshold()
	delay := xrand.LogBetween(rng, 2*threshold, knobs.SlowDiskFactor*threshold/2)
	return []fault.Fault{
		catalog.DiskFaultOn(store, world.DiskFault{Slow: delay.Round(time.Millisecond)}),
		catalog.DiskFaultOn(store, world.DiskFault{Low: true}),
		catalog.SeparationFromPD(r.Cluster, store),
	}
}

// outlastReactions waits for some election timeouts, and then for as long as reactions repeat. A
// correct store thus pays little for the long wait that a verdict needs.
func (r *Set) outlastReactions(p world.Proc, elections int) {
	for i := 0; i < elections && !r.HasViolation(); i++ {
		p.Sleep(r.Knobs.Elections(1))
	}
	quiet := r.Knobs.Elections(quietElections)
	for i := 0; r.Rest.Check(quiet) && i < prolongationsMax; i++ {
		p.Sleep(quiet)
	}
}

// appliedIndex returns the highest index that a peer of a region has applied.
func (r *Set) appliedIndex(region uint64) (index uint64) {
	for _, p := range r.Cluster.Peers(nil) {
		if p.Region.GetId() == region {
			index = max(index, p.Applied)
		}
	}
	return index
}
