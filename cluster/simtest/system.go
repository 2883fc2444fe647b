package simtest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	gofail "go.etcd.io/gofail/runtime"

	"ordeal/checker"
	"ordeal/checker/txn"
	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/failpoint"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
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
func Execute(h runs.Config) (*runs.Summary, error) {
	cfg, err := state.Decode(h)
	if err != nil {
		return nil, err
	}
	if cfg.Workload == workloads.PD {
		return harness.Execute(harness.Config{Config: h, System: &pdSystem{bug: cfg.Bug}})
	}
	return harness.Execute(harness.Config{Config: h, System: system{r: assembleRun(cfg)}})
}

// prepare creates the cluster and the plan of the run, whose configuration is h, without running
// the simulation.
func (r *run) prepare(h runs.Config) (*harness.Prepared, error) {
	return harness.Prepare(harness.Config{Config: h, System: system{r: r}})
}

// system adapts a run to the interfaces of the harness. It is a separate type so that the run's
// methods are not mistaken for capabilities of the system.
type system struct {
	describer
	r *run
}

var _ interface {
	harness.Configurer
	harness.Extender
	harness.FileOwner
	harness.MessageDescriber
	harness.Reporter
	harness.Stopper
} = system{}

// Isolation implements harness.Isolated.
func (system) Isolation() txn.Level { return txn.StrongSnapshotIsolation }

// txnDriftMax bounds the drift of clocks in a transactional run. It is about that of a poor real
// clock. Locks expire by the clocks of PD, so the exaggerated drift of other runs would break the
// time limits.
const txnDriftMax = 0.001

// scheduleRandStream is the random stream that generates a run's schedule of faults.
const scheduleRandStream = 0x5c4ed01e

// Configure implements harness.Configurer. It generates the knobs.
func (sys system) Configure(p *harness.Parameters) {
	r := sys.r
	cfg := r.Config
	r.Knobs = knobs.Generate(cfg.KnobParams())
	k := &r.Knobs
	if r.tune != nil {
		r.tune(k)
	}
	if r.Workload.Transactions {
		k.Store.ClockDrift = min(k.Store.ClockDrift, txnDriftMax)
	}
	p.World = sim.Config{
		Seed:       runs.WorldSeed(cfg.RandSeed(), cfg.SecondSeed),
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
	r.FaultOptions = r.faultOptions()
	p.FaultOptions = &r.FaultOptions
	p.FaultRand = cfg.Rand(scheduleRandStream)
}

// faultOptions returns the options for generating faults that suit the cluster and its knobs.
func (r *run) faultOptions() fault.Options {
	cfg := r.Config
	opts := fault.Options{
		Clients:         cfg.Clients,
		FullyReplicated: cfg.Replicas == cfg.Stores,
		PDs:             r.Knobs.PDs,
		Election:        r.Knobs.Elections(1),
		States:          awaitedStates,
		Light:           cfg.Join > 0,
		LossyStart:      cfg.Regions <= knobs.ManyRegions,
	}
	if r.Workload.Transactions {
		opts.InterruptionGap = checks.TxnInterruptionGap
	}
	// The store's failpoints let faults take effect at chosen lines of its code.
	opts.CrashPoints, opts.ErrorPoints = target.SplitPoints(clustersim.Failpoints())
	if cfg.Regions > knobs.ManyRegions {
		// A fault that picks one of thousands of regions at random would rarely hit one that
		// clients use.
		opts.BusyRegions = r.Workload.Busy(r.Knobs.Traffic)
		opts.Regions = uint64(cfg.Regions)
	}
	return opts
}

// Start implements harness.System. It creates the cluster, which boots in the phase Start.
func (sys system) Start(testbed *harness.Testbed) (err error) {
	r := sys.r
	r.World = testbed.World()
	r.Observer = state.NewObserver(r.World, r.Config.Regions)
	r.Observer.KeepsNodeEvents = r.Config.ListNodeEvents
	r.CountDecisions()
	r.Waits.Watch()
	if testbed.OnActivity != nil {
		clustersim.ReportActivities(r.Observer.Stores, testbed.OnActivity)
		clustersim.ReportActivities(&r.Observer.PDs.Bus, testbed.OnActivity)
	}
	journal, logErr := r.openLog(testbed.Events)
	bugErr := enableBug(r.Config.Bug)
	if err := cmp.Or(bugErr, logErr); err != nil {
		return runs.Usagef("%w", err)
	}
	cc := r.Knobs.ClusterConfig(r.Config.KnobParams())
	cc.Store.Events = r.Observer.Stores
	cc.PD.Events = r.Observer.PDs
	journal.Listen(r.Observer.Stores, r.Observer.PDs, cluster.PDName)
	if r.Workload.Transactions {
		cc.EnableTransactions()
	}
	if r.Cluster, err = clustersim.New(r.World, cc); err != nil {
		return runs.Usagef("%w", err)
	}
	testbed.SetTarget(r.Cluster)
	if r.Config.Regions <= knobs.ManyRegions {
		r.Cluster.UsedKeys = new(workloads.KeyRange())
	}
	r.Cluster.OnOutdatedAddress = r.Clients.CheckOutdatedCalls
	r.Cluster.OnReadBack = r.Txns.CheckReadBack
	r.Cluster.OnWrongDisk = r.Observer.Invariants.CheckWrongDisk
	r.Cluster.OnFailedRestart = func(node world.NodeID, crash string, err error) {
		r.Handle.Violate(harness.NodesStart.Violation("%s, after a crash (%s): %v", r.Mention(node), crash, err))
	}
	r.Observer.Invariants.View = r.Cluster
	r.Observer.Members.View = r.Cluster
	return r.delaySnapshots()
}

// Client implements harness.System.
// Client i reads from the replicas, and uses the protocol, that the knobs select for it.
func (sys system) Client(p world.Proc, i int) workloads.KV {
	r := sys.r
	cs := r.Clients
	habits := cs.HabitsOf(p)
	app := cs.AppOf(i)
	habits.Tracer = r.Waits.TracerOf(cluster.FirstClient+world.NodeID(i), app != nil)
	return r.Cluster.WorkloadKV(p, app, r.Knobs.ReadFrom[i], habits, cs.CheckAttemptCount)
}

// Stop implements harness.Stopper. It resets the state that the runs of a process share.
func (sys system) Stop() error {
	disableBug(sys.r.Config.Bug)
	return sys.r.log.Close()
}

// Details is the store's part of a summary.
type Details struct {
	// Stores is the number of stores that the run was configured with, including joining ones.
	Stores int `json:"stores"`
	// Replicas is the number of replicas per region.
	Replicas int `json:"replicas"`
	// Hibernation is the number of hibernating peers at some points of the run.
	Hibernation []checks.HibernationSample `json:"hibernation,omitempty"`
	// Operators counts the operators that PD has started, by kind.
	Operators map[schedule.Kind]int `json:"operators,omitempty"`
}

// AddToSummary implements harness.Reporter.
func (sys system) AddToSummary(s *runs.Summary) {
	r := sys.r
	s.Reached = r.Observer.Reached
	s.Counts = r.Observer.Counts()
	if r.Config.ListNodeEvents && s.Verdict == checker.FAIL {
		s.SetNodeEvents(slices.Clone(r.Observer.NodeEvents))
	}
	s.Conditions = r.conditions()
	details := Details{
		Stores:      r.Config.Stores,
		Replicas:    r.Config.Replicas,
		Hibernation: r.Hibernation.Samples,
		Operators:   r.Observer.Placement.OperatorsByKind,
	}
	s.Details, _ = json.Marshal(details) // plain data cannot fail to encode
}

// enableBug enables the planted bug, if any, which must have been compiled in.
func enableBug(bug string) error {
	points := failpoint.BugPoints(bug, gofail.List())
	if bug != "" && len(points) == 0 {
		return fmt.Errorf("bug %s is not compiled into this binary", bug)
	}
	for _, point := range points {
		if err := gofail.Enable(point, "return"); err != nil {
			return fmt.Errorf("enable bug %s: %s: %w", bug, point, err)
		}
	}
	return nil
}

// disableBug disables the planted bug, so that it does not affect the next run in this process.
func disableBug(bug string) {
	for _, point := range failpoint.BugPoints(bug, gofail.List()) {
		_ = gofail.Disable(point) // fails only if it is already disabled
	}
}
