package simtest

import (
	"bufio"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/txn"
	"ordeal/cluster"
	"ordeal/cluster/journal"
	"ordeal/cluster/simrpc"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

var (
	checkSettles = phaseCheck("the cluster does not settle",
		"After all faults every region has a leader and all its replicas, and these catch up.")
	checkStarts = phaseCheck("the cluster does not start",
		"A cluster bootstraps even if responses are lost.").countedAs(checkSettles)
)

// Time limits of a healed cluster, in virtual time.
const (
	// recoverEach is added to harness.RecoverMax for each region, since regions are probed one after another.
	recoverEach = 2 * time.Millisecond
	// settleMax: until every region has all its replicas again, and they agree.
	settleMax = 120 * time.Second
	// answerMax: until stores have answered or dropped all client calls.
	answerMax = 10 * time.Second
	// drainMax: until clients have ended their last operations.
	drainMax = 30 * time.Second
	// consequencesWithin is how long faults go on after a violation, so that the report shows what clients saw of it.
	consequencesWithin = time.Second
	// progressStep is how often a run reports its progress, in virtual time.
	progressStep = 100 * time.Millisecond
)

// SystemWorkloads returns the names of the workloads that a flag asks for, for a real system.
func SystemWorkloads(flag string) ([]string, error) {
	names := workloads.Select(flag)
	for _, name := range names {
		if _, err := workloads.ByName(name); err != nil {
			return nil, Usagef("-workload=%s: %v", flag, err)
		}
	}
	return names, nil
}

// run is one simulated run. The session is what it shares with trials of any other system.
type run struct {
	*harness.Session
	cfg      Config
	traceOut *os.File
	trace    *sim.Recorder

	logFile *os.File
	log     *bufio.Writer
	journal *journal.Journal

	w       *sim.World
	cluster *cluster.Sim
	app     *simrpc.App
	watch   *observer
	knobs   knobs
	// tune, if not nil, changes the drawn knobs; benchmarks and tests use it.
	tune func(*knobs)
	// shortage, if not nil, and bulk end the run whatever the seed draws; tests use them.
	shortage *shortage
	bulk     bool

	// plan is what the schedule was drawn from, unavailable the families that could not be drawn, and why.
	plan        nemesis.Plan
	unavailable []string
	rests       []HibernationSample
	balance     *Balance
	// seen is when a violation was first noticed, 0 before. cut says that the run ended during its faults for it.
	seen world.Time
	cut  bool
	// logOrder is the result of checking the log positions of responses, and logOrderCount the number
	// of responses checked.
	logOrder      checker.Result
	logOrderCount checker.CheckCount
	// historyErr says why the history could not be judged.
	historyErr error
	// checkCounts counts what the phases have looked at.
	checkCounts map[*check]uint64
	// slowestProbe is the longest that a region took for one step of the probe, with all retries.
	slowestProbe time.Duration
	costs        map[string]float64
	// tooManyAttempts says that an operation of a client took too many attempts.
	tooManyAttempts bool
}

func newRun(cfg Config, progress func(Progress)) *run {
	r := &run{Session: harness.NewSession(), cfg: cfg, checkCounts: map[*check]uint64{}, costs: map[string]float64{}}
	r.OnProgress = progress
	return r
}

// Run makes one simulated run in this process, from start to verdict, and writes its folder.
func Run(cfg Config, progress func(Progress)) (_ *Summary, err error) {
	defer harness.RecoverInternal(&err)
	r := newRun(cfg, progress)
	defer r.close()
	if err := r.prepare(); err != nil {
		return nil, err
	}
	r.play()
	return r.finish()
}

// prepare checks the configuration and builds the world; nothing has happened in it yet.
func (r *run) prepare() error {
	var err error
	if r.Load, err = workloads.ByName(r.cfg.Workload); err != nil {
		return Usagef("%v", err)
	}
	if err := r.enableBug(); err != nil {
		return err
	}
	r.knobs = drawKnobs(r.cfg)
	if r.tune != nil {
		r.tune(&r.knobs)
	}
	if r.Load.Transactions {
		r.knobs.drift = 0 // PD's timestamps follow the clock on the wall, which is the same for all of its members
	}
	simCfg := sim.Config{Seed: harness.WorldSeed(r.cfg.draws(), r.cfg.SecondSeed), Net: r.knobs.net, Disk: r.knobs.disk, TurnDelay: r.knobs.turn,
		ClockDrift: r.knobs.drift, KindOf: cluster.KindOf}
	if r.cfg.Trace != "" {
		if r.traceOut, err = os.Create(r.cfg.Trace); err != nil {
			return Usagef("trace: %v", err)
		}
		r.trace = sim.NewRecorder(r.traceOut)
		simCfg.OnEvent = r.trace.Record
	}
	r.w = sim.New(simCfg)
	r.watch = newWatch(r.w, r.cfg.Regions)
	cc := r.knobs.cluster(r.cfg)
	cc.Store.Events, cc.PD.Events = r.watch.stores, r.watch.pds
	if r.Load.Transactions {
		cc.TakeTransactions()
	}
	if err := r.keepJournal(); err != nil {
		return err
	}
	cc.Journal = r.journal
	if err := r.drawSchedule(); err != nil {
		return err
	}
	if r.cluster, err = cluster.NewSim(r.w, cc); err != nil {
		return Usagef("%v", err)
	}
	if err = r.delaySnapshots(); err != nil {
		return err
	}
	r.watch.follow(r.cluster, r.knobs.limits())
	r.watch.inv.Limits.WakeUp += r.Schedule.HoldUpMax()
	r.configureSession()
	if r.cfg.Schedule != "" {
		if err := r.checkConditions(); err != nil {
			return err
		}
	}
	return r.WriteSchedule()
}

// configureSession tells the session what it has to know of this run.
func (r *run) configureSession() {
	s := r.Session
	s.Stage, s.Target = harness.Simulated(r.w), r.cluster
	s.Places = harness.NodeIDs{FirstClient: cluster.FirstClient, Nemesis: cluster.NemesisNode, Helper: cluster.SetupNode}
	s.Knobs, s.Clients, s.Duration, s.Engine, s.Out = r.knobs.traffic, r.cfg.Clients, r.cfg.Duration, r.cfg.Checker,
		r.cfg.Out
	s.WantFaults, s.Level = len(r.cfg.Nemesis) > 0, txn.StrongSnapshotIsolation
	if r.knobs.burst {
		s.Burst = &workloads.Burst{}
	}
	s.NewClient = func(p world.Proc, i int) workloads.KV {
		return r.cluster.WorkloadKV(p, r.appOf(i), r.knobs.readFrom[i], r.countTries)
	}
	s.More.Violations = func(seen []checker.Violation) []checker.Violation {
		return slices.Concat(r.watch.inv.Violations(), seen, r.logOrder.Violations)
	}
	s.More.Leaders, s.More.Looked = r.leaders, r.listChecks
	s.More.Look = func() {
		if r.seen == 0 && r.violated() {
			r.seen = r.w.Now()
		}
		r.watchdog()
	}
}

// violated says whether anything known so far makes the run fail.
func (r *run) violated() bool {
	return r.Violated() || len(r.watch.placement.broken) > 0
}

func (r *run) drawSchedule() error {
	var err error
	if r.cfg.Schedule != "" {
		r.Schedule, err = nemesis.ParseSchedule(r.cfg.Schedule)
		if err != nil {
			return Usagef("schedule: %v", err)
		}
		return nil
	}
	if len(r.cfg.Nemesis) == 0 {
		return nil
	}
	families, err := nemesis.ParseFamilies(strings.Join(r.cfg.Nemesis, ","))
	if err != nil {
		return Usagef("%v", err)
	}
	rng := rand.New(rand.NewPCG(r.cfg.draws(), scheduleStream))
	opts := nemesis.Options{Clients: r.cfg.Clients, Full: r.cfg.Replicas == r.cfg.Stores,
		PDs: r.knobs.pdGroup.members, States: awaited}
	opts.CrashPoints, opts.ErrorPoints = nemesis.SplitPoints(cluster.Failpoints())
	if r.cfg.Regions > manyRegions {
		opts.Busy, opts.Regions = r.Load.Busy(r.knobs.traffic), uint64(r.cfg.Regions)
	}
	opts.Light = r.cfg.Join > 0
	r.plan = nemesis.DrawPlan(rng, families, r.cfg.Duration, r.cfg.Stores, opts)
	r.Schedule = r.plan.Schedule
	for _, f := range families {
		if why := f.Unavailable(r.cfg.Stores, opts); why != "" {
			r.unavailable = append(r.unavailable, why)
		}
	}
	if opts.Light {
		r.addPDFaults(rng, families)
	}
	return nil
}

// play goes through the phases of the run. A panic of a store ends it with a verdict, and with what was recorded so
// far as evidence.
func (r *run) play() {
	defer func() {
		if p := recover(); p != nil {
			r.watch.note("%s\n%s", r.RecordPanic(p), r.w.DumpState())
		}
	}()
	if err := r.start(); err != nil {
		r.violate(checkStarts, "%v", err)
		return
	}
	r.awaitMostHibernate(RestStart)
	r.StartClients()
	r.observePD()
	r.collectGarbage()
	r.useOwnKeys()
	r.joinStores()
	r.cut = r.InjectFaults(r.failedLongAgo)
	if r.cut || r.cfg.Unhealed {
		return
	}
	r.noteHibernating(RestChaos)
	r.w.SetNet(quietNet())
	r.Heal()
	if r.cluster.Incomplete() {
		r.completePD()
	}
	recovered, healed := r.watchRecovery(), r.w.Now()
	r.Drain()
	drained := r.w.Now().Sub(healed)
	if r.Load.Transactions {
		r.awaitLocks()
	}
	if !r.probe() {
		return
	}
	recovered.wait, recovered.served = drained+r.slowestProbe, r.w.Now()
	r.FinalReads()
	r.judgeHistory()
	r.untilViolated(r.compare, func() { r.measureRecovery(recovered) }, r.judgePlacement,
		r.watchIdle, r.measureSmallOps, r.measureTimestamps, r.measureGarbage,
		func() { r.awaitMostHibernate(RestEnd) }, r.pdLeaderRotation, r.longFaults, r.measureWrites, r.fillRegions)
}

// failedLongAgo says whether the faults can end early. An unhealed run goes on, since shrinking looks for what clients saw.
func (r *run) failedLongAgo() bool {
	return r.seen != 0 && !r.cfg.Unhealed && r.w.Now().Sub(r.seen) >= consequencesWithin
}

// untilViolated goes through phases until the run has failed. What fails after that is mostly a consequence, and takes long.
func (r *run) untilViolated(phases ...func()) {
	for _, phase := range phases {
		if r.violated() {
			return
		}
		phase()
	}
}

// compare waits until the cluster is at rest and compares its replicas.
func (r *run) compare() {
	r.Report()
	limit := settleMax + r.snapshotsTake()
	behind := func(d nemesis.Damage) bool { return d.Behind }
	for end := r.w.Now().Add(limit); slices.ContainsFunc(r.cluster.Damages(), behind) && r.w.Now() < end; {
		r.advance(idleStep)
	}
	if slices.ContainsFunc(r.cluster.Damages(), func(d nemesis.Damage) bool { return len(d.Undetected) > 0 }) {
		r.HealBy("repair", nemesis.Repair)
	}
	left := limit
	if !r.awaitRemovedStores() || !r.awaitPDIdle() || !r.awaitSizes() {
		left = 0 // it has had more time than that
	}
	r.countChecks(checkSettles, len(r.cluster.Regions()))
	if why := r.cluster.WaitQuiescent(left); why != "" {
		r.violate(checkSettles, "the cluster is not at rest %v"+harness.AfterHealing+": %s", limit, why)
	}
	r.watch.compareReplicas(r.cluster.Replicas())
	r.watch.comparePDMembers(r.cluster)
	for _, s := range r.cluster.Leftovers() {
		r.watch.inv.LeftoverData(s.Store, s.What)
	}
	for _, d := range r.cluster.Damages() {
		r.watch.inv.CheckRepaired(d.Store, d.What, d.Undetected)
		if d.Lost {
			r.watch.forget(d.Store) // its machine may be gone as well, so that it is no store of the cluster any more
		}
	}
	// All clients have ended: their last calls must be answered or dropped.
	owe := func() bool {
		return slices.ContainsFunc(r.cluster.PDs(), func(n world.NodeID) bool { return r.w.PendingRequests(n) > 0 })
	}
	r.Await(func() bool { return r.watch.anyWaiting() || owe() }, answerMax)
	r.watch.checkAnswered()
	for _, n := range r.cluster.PDs() {
		r.watch.inv.Queue(n, "requests that the placement driver never answers", uint64(r.w.PendingRequests(n)), 0)
	}
}
