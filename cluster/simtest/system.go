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
	"ordeal/cluster/invariants"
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

// newRun returns a run whose session the caller drives step by step. It writes no files.
func newRun(cfg Config) *run {
	r := assembleRun(cfg)
	h := cfg.Encode()
	h.System = system{r}
	r.Session = harness.NewSession(h)
	return r
}

// system adapts a run to harness.System, harness.Stepper and harness.Verifier. It is a separate type
// so that the session's methods are not mistaken for capabilities of the system.
type system struct{ r *run }

// Isolation implements harness.Isolated.
func (system) Isolation() txn.Level { return txn.StrongSnapshotIsolation }

// Configure implements harness.Verifier. It generates the knobs.
func (sys system) Configure(s *harness.Session, w *sim.Config) {
	r := sys.r
	cfg := r.cfg
	r.Session = s
	r.knobs = knobs.Generate(cfg.knobParams())
	k := &r.knobs
	if r.tune != nil {
		r.tune(k)
	}
	if s.Load.Transactions {
		// PD's timestamps follow the wall clock, which must be the same for all members
		k.Store.ClockDrift = 0
	}
	*w = sim.Config{
		Seed:       harness.WorldSeed(cfg.randSeed(), cfg.SecondSeed),
		Net:        k.Net,
		Bandwidth:  k.Bandwidth,
		Disk:       k.Disk,
		TurnDelay:  k.TurnDelay,
		ClockDrift: k.Store.ClockDrift,
		KindOf:     clustersim.KindOf,
	}
	// The flags override the generated traffic.
	k.Traffic.Rate = cmp.Or(s.Knobs.Rate, k.Traffic.Rate)
	k.Traffic.Readers = cmp.Or(s.Knobs.Readers, k.Traffic.Readers)
	s.Knobs = k.Traffic
	s.Engine = cfg.Checker
	s.Stores = cfg.Stores
	s.NodeIDs = harness.NodeIDs{
		FirstClient: cluster.FirstClient,
		Nemesis:     cluster.NemesisNode,
		Helper:      cluster.SetupNode,
	}
	if k.Burst {
		s.Burst = &workloads.Burst{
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
	if s.Load.Transactions {
		opts.InterruptionGap = txnInterruptionGap
	}
	// The store's failpoints let faults strike at chosen lines of its code.
	opts.CrashPoints, opts.ErrorPoints = nemesis.SplitPoints(clustersim.Failpoints())
	if cfg.Regions > knobs.ManyRegions {
		// A fault that picks one of thousands of regions at random would rarely hit one that
		// clients use.
		opts.BusyRegions = s.Load.Busy(k.Traffic)
		opts.Regions = uint64(cfg.Regions)
	}
	s.FaultOptions = &opts
	s.FaultRand = cfg.rand(scheduleStream)
	s.Hooks = r.hooks()
}

// hooks returns the callbacks through which the session consults the run.
func (r *run) hooks() harness.Hooks {
	return harness.Hooks{
		OnSchedule:  r.finalizeSchedule,
		ShouldStop:  r.canEndEarly,
		Leaders:     r.leaders,
		CheckCounts: r.listChecks,
		Violations: func(seen []checker.Violation) []checker.Violation {
			return slices.Concat(r.observer.inv.Violations(), seen, r.logOrder.Violations)
		},
		OnPoll: func() {
			if r.firstViolationAt == 0 && r.hasViolation() {
				r.firstViolationAt = r.w.Now()
			}
			r.pollInvariants()
		},
	}
}

// Start implements harness.System. It creates the cluster, which boots in the phase Starting.
func (sys system) Start(*harness.Testbed) (err error) {
	r := sys.r
	r.w = r.Sim
	r.observer = newObserver(r.Sim, r.cfg.Regions)
	journal, err := r.openLog()
	if err := cmp.Or(r.enableBug(), err); err != nil {
		return harness.Usagef("%w", err)
	}
	cc := r.knobs.ClusterConfig(r.cfg.knobParams())
	cc.Store.Events = r.observer.stores
	cc.PD.Events = r.observer.pds
	cc.Journal = journal
	if r.Load.Transactions {
		cc.EnableTransactions()
	}
	if r.cluster, err = clustersim.New(r.w, cc); err != nil {
		return harness.Usagef("%w", err)
	}
	r.Target = r.cluster
	r.observer.inv.View = r.cluster
	r.observer.members.View = r.cluster
	r.observer.inv.Limits = r.knobs.LivenessLimits()
	return r.delaySnapshots()
}

// finalizeSchedule completes and checks the schedule.
// The harness calls it once it has generated or parsed the schedule.
func (r *run) finalizeSchedule(families []nemesis.Family) error {
	if r.cfg.Join > 0 && r.cfg.Schedule == "" {
		r.joining.addPDFaults(r.FaultRand, families)
	}
	// A delayed message can keep a follower from noticing that its leader is gone.
	r.observer.inv.Limits.WakeUp += r.Schedule.MessageDelayMax()
	if r.cfg.Schedule == "" {
		return nil
	}
	return r.checkConditions()
}

// Client implements harness.System.
// Client i reads from the replicas, and uses the protocol, that the knobs select for it.
func (sys system) Client(p world.Proc, i int) workloads.KV {
	r := sys.r
	cs := r.clients
	return r.cluster.WorkloadKV(p, cs.appOf(i), r.knobs.ReadFrom[i], cs.habitsOf(p), cs.checkAttemptCount)
}

// Verify implements harness.Verifier.
// It returns false if the rest of the run is pointless, because the cluster did not start or does
// not serve requests.
//
// The order of the calls in each case is the order in which procs start and subscribe to events,
// and so is part of the trace hash.
func (sys system) Verify(phase harness.Phase) (proceed bool) {
	switch r := sys.r; phase {
	case harness.Starting:
		r.expectChecks()
		if err := r.start(); err != nil {
			r.violate(checkStarts, "%v", err)
			return false
		}
		r.hibernation.awaitMostHibernate(SampleStart)
	case harness.ClientsStarted:
		r.pd.observePD()
		r.clients.coolRegion()
	case harness.FaultsEnded:
		r.hibernation.sampleHibernation(SampleChaos)
		// The time limits of the remaining checks assume a reliable network.
		r.w.SetNet(knobs.QuietNet())
	case harness.Healed:
		// Healing restores nodes, links and disks, but not the members that faults have removed
		// from PD.
		if r.cluster.NeedsPDRepair() {
			r.pd.completePD()
		}
	case harness.Drained:
		r.pd.undoPDCalls()
		if r.Load.Transactions {
			r.perform(locksCheck, r.txns.awaitLocks)
		}
		if r.Load.Transactions && r.knobs.GCFinishes {
			r.perform(garbageCheck, r.txns.finishGarbage)
		}
		// The probe's writes could repair a cold region before it is read. Only the probe allows
		// for slow snapshots, though.
		r.probeLast = r.clients.cold != nil && !quorumNeedsSnapshot(r.cluster.Peers(nil))
		return r.probeLast || r.probe()
	case harness.Quiescent:
		if r.probeLast {
			r.untilViolated(func() { r.probe() })
		}
		r.checkHistory()
		r.untilViolated(func() { r.perform(quiescenceCheck, r.quiescence.settleAndCompare) })
		r.runPhases(r.idlePhases())
	case harness.Stepped:
		r.runPhases(r.closingPhases())
	case harness.Checked:
		r.conclude()
	}
	return true
}

// probe performs the probe, and reports whether all regions serve.
func (r *run) probe() (serves bool) {
	r.perform(probeCheck, func() { serves = r.prober.probe() })
	return serves
}

// checkHistory checks the history and the log positions of its responses, once.
func (r *run) checkHistory() {
	if _, err := r.CheckHistory(); err == nil && r.logOrder.Verdict == "" { // Finish reports the error
		r.logOrder, r.logOrderCount = invariants.CheckLogOrder(r.History(), r.observer.inv)
	}
}

// conclude adds the results of the invariants to the verdict.
func (r *run) conclude() {
	r.checkHistory()
	r.Add(r.observer.inv.Result(), r.logOrder)
	r.reportPlacement()
	if r.Panicked() {
		r.Notes += r.w.DumpState() + "\n"
	}
}

// reportPlacement adds the first violation by PD's operators to the verdict, if there is one. The
// harness then starts no further step.
func (r *run) reportPlacement() {
	if p := r.observer.placement; len(p.violations) > 0 && !r.reportedPlacement {
		r.reportedPlacement = true
		r.AddViolation(p.violations[0])
	}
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
	pairs := r.cluster.InterruptedSteps()
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		s.Reached[harness.InterruptionPrefix+name] = pairs[name]
	}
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
