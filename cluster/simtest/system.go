package simtest

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/txn"
	"ordeal/cluster"
	clustersim "ordeal/cluster/sim"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/pd/schedule"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// Execute performs a run of the store in this process. It is harness.Execute for a configuration
// without a System.
//
// Runs in one process must not overlap if one of them has a planted bug, because failpoints are
// global.
func Execute(h harness.Config) (*harness.Summary, error) {
	cfg, err := Decode(h)
	if err != nil {
		return nil, err
	}
	h.System = system{assembleRun(cfg)}
	return harness.Execute(h)
}

// prepare creates the cluster and the plan of the run, whose configuration is h, without running the
// simulation.
func (r *run) prepare(h harness.Config) (*harness.Prepared, error) {
	h.System = system{r}
	return harness.Prepare(h)
}

// system adapts a run to the interfaces of the harness. It is a separate type so that the run's methods
// are not mistaken for capabilities of the system.
type system struct{ r *run }

var _ interface {
	harness.Configurer
	harness.Extender
	harness.LeaderHistory
	harness.Reporter
	harness.Stopper
} = system{}

// Isolation implements harness.Isolated.
func (system) Isolation() txn.Level { return txn.StrongSnapshotIsolation }

// Configure implements harness.Configurer. It generates the knobs.
func (sys system) Configure(p *harness.Parameters) {
	r := sys.r
	cfg := r.cfg
	r.knobs = knobs.Generate(cfg.knobParams())
	k := &r.knobs
	if r.tune != nil {
		r.tune(k)
	}
	if r.workload.Transactions {
		// PD's timestamps follow the wall clock, which must be the same for all members
		k.Store.ClockDrift = 0
	}
	p.World = sim.Config{
		Seed:       harness.WorldSeed(cfg.randSeed(), cfg.SecondSeed),
		Net:        k.Net,
		Bandwidth:  k.Bandwidth,
		Disk:       k.Disk,
		TurnDelay:  k.TurnDelay,
		ClockDrift: k.Store.ClockDrift,
		KindOf:     clustersim.KindOf,
	}
	// The flags override the generated traffic.
	k.Traffic.Rate = cmp.Or(p.Knobs.Rate, k.Traffic.Rate)
	k.Traffic.Readers = cmp.Or(p.Knobs.Readers, k.Traffic.Readers)
	p.Knobs = k.Traffic
	p.Engine = cfg.Checker
	p.Stores = cfg.Stores
	p.NodeIDs = harness.NodeIDs{
		FirstClient: cluster.FirstClient,
		Nemesis:     cluster.NemesisNode,
		Helper:      cluster.SetupNode,
	}
	if k.Burst {
		p.Burst = &workloads.Burst{
			Before:   5 * time.Millisecond,
			After:    40 * time.Millisecond,
			PauseMax: 80 * time.Millisecond,
		}
	}
	opts := nemesis.Options{
		Clients:         cfg.Clients,
		FullyReplicated: cfg.Replicas == cfg.Stores,
		PDs:             k.PDs,
		States:          awaitedStates,
		Light:           cfg.Join > 0,
	}
	if r.workload.Transactions {
		opts.InterruptionGap = txnInterruptionGap
	}
	// The store's failpoints let faults strike at chosen lines of its code.
	opts.CrashPoints, opts.ErrorPoints = nemesis.SplitPoints(clustersim.Failpoints())
	if cfg.Regions > knobs.ManyRegions {
		// A fault that picks one of thousands of regions at random would rarely hit one that
		// clients use.
		opts.BusyRegions = r.workload.Busy(k.Traffic)
		opts.Regions = uint64(cfg.Regions)
	}
	r.faultOptions = opts
	p.FaultOptions = &r.faultOptions
	p.FaultRand = cfg.rand(scheduleStream)
}

// Start implements harness.System. It creates the cluster, which boots in the phase Starting.
func (sys system) Start(testbed *harness.Testbed) (err error) {
	r := sys.r
	r.w = testbed.World()
	r.observer = newObserver(r.w, r.cfg.Regions)
	r.observer.keepsMoments = r.cfg.Observe
	r.observer.watchSituations(&r.knobs)
	journal, err := r.openLog(testbed.Out)
	if err := cmp.Or(r.enableBug(), err); err != nil {
		return harness.Usagef("%w", err)
	}
	cc := r.knobs.ClusterConfig(r.cfg.knobParams())
	cc.Store.Events = r.observer.stores
	cc.PD.Events = r.observer.pds
	cc.Journal = journal
	if r.workload.Transactions {
		cc.EnableTransactions()
	}
	if r.cluster, err = clustersim.New(r.w, cc); err != nil {
		return harness.Usagef("%w", err)
	}
	testbed.SetTarget(r.cluster)
	r.cluster.OnOutdatedAddress = r.clients.checkOutdatedCalls
	r.cluster.OnFailedRestart = func(node world.NodeID, crash string, err error) {
		r.fail("node %d does not start after a crash (%s): %v", node, crash, err)
	}
	r.observer.inv.View = r.cluster
	r.observer.members.View = r.cluster
	r.observer.inv.Limits = r.knobs.LivenessLimits()
	return r.delaySnapshots()
}

// Client implements harness.System.
// Client i reads from the replicas, and uses the protocol, that the knobs select for it.
func (sys system) Client(p world.Proc, i int) workloads.KV {
	r := sys.r
	cs := r.clients
	return r.cluster.WorkloadKV(p, cs.appOf(i), r.knobs.ReadFrom[i], cs.habitsOf(p), cs.checkAttemptCount)
}

// Stop implements harness.Stopper. It resets the state that the runs of a process share.
func (sys system) Stop() error {
	sys.r.disableBug()
	return sys.r.log.Close()
}

// Details is the store's part of a summary.
type Details struct {
	// Stores is the number of stores that the run was configured with, including joining ones.
	Stores int `json:"stores"`
	// Replicas is the number of replicas per region.
	Replicas int `json:"replicas"`
	// Hibernation is the number of hibernating peers at some points of the run.
	Hibernation []HibernationSample `json:"hibernation,omitempty"`
	// Operators counts the operators that PD has started, by kind.
	Operators map[schedule.Kind]int `json:"operators,omitempty"`
	// Balance describes how peers were moved, if stores joined and the run reached its end.
	Balance *Balance `json:"balance,omitempty"`
}

// AddToSummary implements harness.Reporter.
func (sys system) AddToSummary(s *harness.Summary) {
	r := sys.r
	s.Reached = r.observer.reached
	if r.cfg.Observe && s.Verdict == checker.FAIL {
		s.SetMoments(slices.Clone(r.observer.moments))
	}
	addSituations(s, "client interruptions", r.cluster.InterruptedSteps())
	addSituations(s, "catch-ups", r.observer.catchUps.Counts)
	addSituations(s, "repeated failures", r.observer.retries.Counts)
	addSituations(s, "crashes at file operations", r.cluster.FileCrashes())
	addSituations(s, "errors of file operations", r.cluster.FileErrors())
	s.Changes = r.observer.changes.counts
	s.Costs = r.costs.highest
	details := Details{
		Stores:      r.cfg.Stores,
		Replicas:    r.cfg.Replicas,
		Hibernation: r.hibernation.samples,
		Operators:   r.observer.placement.operatorsByKind,
		Balance:     r.joining.balance,
	}
	s.Details, _ = json.Marshal(details) // plain data cannot fail to encode
}

// addSituations adds the counts of a group of situations to a summary.
func addSituations(s *harness.Summary, group string, counts map[string]uint64) {
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		s.Reached[group+harness.SituationSeparator+name] = counts[name]
	}
}
