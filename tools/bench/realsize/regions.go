package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"ordeal/internal/load"
)

const (
	// regionsStores is the number of stores in a cluster with many regions.
	regionsStores = 5
	// seedRegions is the number of regions that PD spreads over the stores before the other splits.
	// Splitting everything first would make PD move two fifths of all replicas.
	seedRegions = 100
	// failoverTimeout limits the time from a kill until all regions have leaders, and then the time
	// until the cluster has settled.
	failoverTimeout = 2 * time.Minute
	// outageMax is the default time after which PD replaces the replicas of a dead store.
	outageMax = 5 * time.Minute
	// failoverRate is the number of checked operations per second during a failover. It is low,
	// because their processor time counts toward that of the failover.
	failoverRate = 20
	// sampleRegions is the number of regions that are read after a failover.
	sampleRegions = 100
	// overloadCores is the processor limit of the whole cluster during overloadTime.
	overloadCores = 0.1
	overloadTime  = time.Minute
)

// The figures of the scenario regions that have limits.
var (
	replicaMemory = costMetric("idle: anonymous memory per replica, KiB")
	failoverCPU   = costMetric("kill: CPU of the stores until all regions serve, s")
	outageCores   = costMetric("dead: idle stores, cores")
	regainTime    = costMetric("restart: time until its share of the leaders, s")
	regainLatency = costMetric("restart: p99 of the puts until then, ms")
	windowLatency = costMetric("restart: p99 of the puts during -window, ms")
)

// costMetric returns a metric that may be at most costRatioMax times that of the baseline.
func costMetric(name string) metric { return metric{name: name, atMost: costRatioMax, relative: true} }

// regionsRun is an experiment on a cluster with many empty regions.
type regionsRun struct {
	*experiment
	history *history
	// dead is the store that was killed at the time killed, or nil if all stores run.
	dead   *node
	killed time.Time
}

// phase is a step of the scenario regions that -phases can select.
type phase struct {
	name string
	// needs is the name of a phase that must run earlier, or "".
	needs string
	run   func(*regionsRun, context.Context) error
}

// phases lists the phases in the order in which they run.
var phases = []phase{
	{name: "idle", run: (*regionsRun).idle},
	{name: "kill", run: (*regionsRun).killStore},
	{name: "dead", needs: "kill", run: (*regionsRun).idleWithDeadStore},
	{name: "restart", needs: "kill", run: (*regionsRun).restartStore},
}

// selectPhases returns the phases in a comma-separated list, followed by the given number of
// overloads.
func selectPhases(list string, overloads int) (chosen []phase, err error) {
	names := strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
	for _, name := range names {
		if !slices.ContainsFunc(phases, func(p phase) bool { return p.name == name }) {
			return nil, fmt.Errorf("unknown phase %q; see -help", name)
		}
	}
	for _, p := range phases {
		if !slices.Contains(names, p.name) {
			continue
		}
		if p.needs != "" && !slices.Contains(names, p.needs) {
			return nil, fmt.Errorf("the phase %s needs the phase %s", p.name, p.needs)
		}
		chosen = append(chosen, p)
	}
	if overloads > 0 && slices.Contains(names, "kill") && !slices.Contains(names, "restart") {
		return nil, errors.New("an overload after the phase kill needs the phase restart")
	}
	for i := range overloads {
		name := fmt.Sprint("overload ", i+1)
		overload := func(r *regionsRun, ctx context.Context) error { return r.overload(ctx, name) }
		chosen = append(chosen, phase{name: name, run: overload})
	}
	return chosen, nil
}

// manyRegions measures what the loss of a store, its return and an overload cost a cluster with
// many regions.
func (e *experiment) manyRegions(ctx context.Context) error {
	chosen, err := selectPhases(e.phases, e.overloads)
	if err != nil {
		return err
	}
	return e.runPhases(ctx, chosen)
}

// regionsUpgrade upgrades a cluster with many regions from the baseline, under the checked
// workload.
func (e *experiment) regionsUpgrade(ctx context.Context) error {
	if e.baseline == "" {
		return errors.New("this scenario needs -baseline")
	}
	build := e.program
	e.program = e.baseline
	upgrade := func(r *regionsRun, ctx context.Context) error { return r.upgradeChecked(ctx, build) }
	return e.runPhases(ctx, []phase{{name: "upgrade", run: upgrade}})
}

// runPhases starts a cluster, splits it, and runs the given phases. It prints the figures of each
// phase as soon as that phase ends, even with an error.
func (e *experiment) runPhases(ctx context.Context, chosen []phase) error {
	r := &regionsRun{experiment: e, history: newHistory(e.regions)}
	if err := e.launch(ctx, storeOptions{}); err != nil {
		return err
	}
	if _, err := e.addStores(regionsStores-replicas, storeOptions{}); err != nil {
		return err
	}
	for _, p := range slices.Concat([]phase{{name: "split", run: (*regionsRun).split}}, chosen) {
		progress("phase: %s", p.name)
		printed := len(e.metrics)
		watch, err := r.startStopwatch()
		if err != nil {
			return err
		}
		phaseErr := p.run(r, ctx)
		spent, err := watch.read()
		if err == nil {
			e.note(p.name+": whole phase, s", spent.seconds)
			e.note(p.name+": whole phase, CPU of the stores, s", spent.storesCPU)
			e.note(p.name+": whole phase, CPU of PD, s", spent.pdCPU)
		}
		for _, m := range e.metrics[printed:] {
			progress("  %s: %s", m.name, e.format(m))
		}
		if err := errors.Join(phaseErr, err); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return nil
}

// liveStores returns the stores that run.
func (r *regionsRun) liveStores() []*node {
	return slices.DeleteFunc(slices.Clone(r.stores), func(n *node) bool { return n == r.dead })
}

// regionKey returns the start key of region i, counted from 0. The first region contains its key.
func regionKey(i int) []byte { return numberedKey("region", i) }

// split splits the cluster unless it already has its regions, and waits until it is quiescent.
func (r *regionsRun) split(ctx context.Context) error {
	begin := time.Now()
	var found int
	err := r.await(ctx, r.deadline, "start the cluster", func() error {
		v, err := r.view(ctx)
		found = len(v.Regions)
		return errors.Join(err, v.checkReplicated())
	})
	switch {
	case err != nil:
		return err
	case found == 1:
		if err := r.splitInTwoRounds(ctx); err != nil {
			return err
		}
		r.note("split: time until the last split, s", time.Since(begin).Seconds())
	case found != r.regions:
		return fmt.Errorf("the cluster in %s has %d regions, want 1 or %d", r.dir, found, r.regions)
	}
	return r.awaitQuiescence(ctx, "split", begin)
}

// splitInTwoRounds makes seedRegions regions, lets PD balance them, and splits each in batches.
func (r *regionsRun) splitInTwoRounds(ctx context.Context) error {
	remote := r.local.Connect()
	defer remote.Close()
	stopClosing := context.AfterFunc(ctx, func() { remote.Close() }) // which interrupts a split
	defer stopClosing()
	end := time.Now().Add(r.deadline)
	splitAt := func(keys [][]byte) error {
		if len(keys) == 0 {
			return nil
		}
		step := fmt.Sprintf("split at %s", keys[0])
		return r.await(ctx, time.Until(end), step, func() error { return remote.SplitRegion(keys) })
	}

	seeds := min(seedRegions, r.regions)
	first := func(seed int) int { return seed * r.regions / seeds }
	var keys [][]byte
	for seed := 1; seed < seeds; seed++ {
		keys = append(keys, regionKey(first(seed)))
	}
	if err := splitAt(keys); err != nil {
		return err
	}
	err := r.await(ctx, time.Until(end), "spread the first regions", func() error { return r.checkSpread(ctx, seeds) })
	if err != nil {
		return err
	}
	for seed := range seeds {
		keys = nil
		for i := first(seed) + 1; i < first(seed+1); i++ {
			keys = append(keys, regionKey(i))
		}
		if err := splitAt(keys); err != nil {
			return err
		}
	}
	return nil
}

// idle measures the processor use and the memory of the quiescent cluster.
func (r *regionsRun) idle(ctx context.Context) error {
	spent, err := r.measureWindow(ctx)
	if err != nil {
		return err
	}
	r.note("idle: stores, cores", spent.storesCPU/spent.seconds)
	r.note("idle: PD, cores", spent.pdCPU/spent.seconds)
	used, err := usageOf(r.stores)
	if err != nil {
		return err
	}
	r.note("idle: anonymous memory of a store, MiB", used.anonymousBytes/regionsStores/mib)
	r.record(replicaMemory, used.anonymousBytes/float64(r.regions*replicas)/(1<<10))
	return nil
}

// measureWindow returns the cost of the time of -window, during which it sends no request.
func (r *regionsRun) measureWindow(ctx context.Context) (cost, error) {
	watch, err := r.startStopwatch()
	if err != nil {
		return cost{}, err
	}
	if err := sleep(ctx, r.window); err != nil {
		return cost{}, err
	}
	return watch.read()
}

// killStore kills a store, and measures the cost until PD knows a live leader of every region.
func (r *regionsRun) killStore(ctx context.Context) error {
	workload := r.history.start(ctx, r.client, failoverRate)
	defer workload.stop()
	if err := sleep(ctx, warmUp); err != nil {
		return err
	}
	before, err := r.view(ctx)
	if err != nil {
		return err
	}
	r.dead = r.stores[0]
	orphans := before.orphans(r.dead.ID)
	r.note("kill: leaders lost", float64(len(orphans)))
	watch, err := r.startStopwatch()
	if err != nil {
		return err
	}
	r.killed = time.Now()
	if err := r.dead.Stop(syscall.SIGKILL, stopTimeout); err != nil {
		return err
	}

	// Only PD is polled, so that watching costs the stores nothing.
	err = r.await(ctx, failoverTimeout, "elect leaders", func() error {
		v, err := r.view(ctx)
		if err != nil {
			return err
		}
		if left := len(v.orphans(r.dead.ID)); left > 0 || len(v.Regions) != r.regions {
			return fmt.Errorf("%d of %d regions have no live leader", left, len(v.Regions))
		}
		return nil
	})
	if err != nil {
		return err
	}
	spent, err := watch.read()
	if err != nil {
		return err
	}
	r.note("kill: time until all regions serve, s", spent.seconds)
	r.record(failoverCPU, spent.storesCPU)
	r.note("kill: CPU of PD until then, s", spent.pdCPU)

	slowest, err := r.readSample(ctx, orphans)
	if err != nil {
		return err
	}
	r.note("kill: slowest read of a sample afterward, ms", slowest.Seconds()*1e3)
	return r.checkWorkload(ctx, "kill", workload)
}

// readSample reads once from up to sampleRegions of the regions, and returns the highest latency.
func (r *regionsRun) readSample(ctx context.Context, regions []regionView) (slowest time.Duration, err error) {
	count := min(sampleRegions, len(regions))
	for i := range count {
		region := regions[i*len(regions)/count]
		begin := time.Now()
		if _, _, err := r.client.Get(ctx, append(slices.Clone(region.Start), 0)); err != nil {
			return 0, fmt.Errorf("read from region %d: %w", region.ID, err)
		}
		slowest = max(slowest, time.Since(begin))
	}
	return slowest, nil
}

// checkWorkload stops the workload of a phase, and checks the whole history so far.
func (r *regionsRun) checkWorkload(ctx context.Context, phase string, w *workload) error {
	w.stop()
	r.note(phase+": failed operations", float64(w.failures))
	operations, err := r.history.verify(ctx, r.client)
	if err != nil {
		return err
	}
	r.note(phase+": linearizable operations so far", float64(operations))
	return nil
}

// idleWithDeadStore measures the cluster without clients, once it has settled after the kill.
func (r *regionsRun) idleWithDeadStore(ctx context.Context) error {
	if err := r.awaitSteadyState(ctx); err != nil {
		return err
	}
	spent, err := r.measureWindow(ctx)
	if err != nil {
		return err
	}
	awake, err := r.countAwake(ctx)
	if err != nil {
		return err
	}
	r.note("dead: awake replicas", float64(awake))
	r.record(outageCores, spent.storesCPU/spent.seconds)
	r.note("dead: idle PD, cores", spent.pdCPU/spent.seconds)
	if outage := time.Since(r.killed); outage > outageMax {
		return fmt.Errorf("the store has been dead for %v, so PD is replacing it", outage.Round(time.Second))
	}
	return nil
}

// restartStore starts the dead store, and measures the time until it has its share of the leaders,
// and until the cluster is quiescent.
func (r *regionsRun) restartStore(ctx context.Context) error {
	workload := r.history.start(ctx, r.client, r.writeRate)
	defer workload.stop()
	if err := sleep(ctx, warmUp); err != nil {
		return err
	}
	store := r.dead
	begin := time.Now()
	if err := store.Start(r.program); err != nil {
		return err
	}
	r.dead = nil
	err := r.await(ctx, r.deadline, "regain leaders", func() error {
		counts, err := store.replicaCounts(ctx)
		if share := r.regions / regionsStores; err == nil && counts.leaders < share-tolerance(share) {
			return fmt.Errorf("%s has %d of %d leaders", store.Name, counts.leaders, share)
		}
		return err
	})
	if err != nil {
		return err
	}
	regained := time.Now()
	r.record(regainTime, regained.Sub(begin).Seconds())

	if err := r.await(ctx, r.deadline, "balance", func() error { return r.checkSpread(ctx, r.regions) }); err != nil {
		return err
	}
	r.note("restart: time until balanced, s", time.Since(begin).Seconds())

	// Two builds are also compared over the same period. A faster one does the same work in less time, so
	// the puts of its rebalancing alone are few, and all of them coincide with the store's start.
	windowEnd := begin.Add(r.window)
	if err := sleep(ctx, time.Until(windowEnd)); err != nil {
		return err
	}
	if err := r.checkWorkload(ctx, "restart", workload); err != nil {
		return err
	}
	latencies := workload.putLatencies(begin, regained)
	r.note("restart: puts until its share of the leaders", float64(len(latencies)))
	if len(latencies) > 0 {
		r.record(regainLatency, load.Percentile(latencies, 99).Seconds()*1e3)
		r.note("restart: median of those puts, ms", load.Percentile(latencies, 50).Seconds()*1e3)
		r.note("restart: slowest of those puts, ms", slices.Max(latencies).Seconds()*1e3)
	}
	if latencies = workload.putLatencies(begin, windowEnd); len(latencies) > 0 {
		r.record(windowLatency, load.Percentile(latencies, 99).Seconds()*1e3)
	}
	return r.awaitQuiescence(ctx, "restart, after the last client", time.Now())
}

// overload limits the processor time of the cluster, and measures the time from the end of the
// limit until the cluster is quiescent. There are no clients.
func (r *regionsRun) overload(ctx context.Context, phase string) error {
	watch, err := r.startStopwatch()
	if err != nil {
		return err
	}
	name := fmt.Sprint("realsize-", os.Getpid())
	lift, err := limitCPU(name, slices.Concat(r.pds, r.stores), overloadCores)
	if err != nil {
		return fmt.Errorf("limit the processor time: %w", err)
	}
	sleepErr := sleep(ctx, overloadTime)
	spent, readErr := watch.read()
	if err := errors.Join(sleepErr, readErr, lift()); err != nil {
		return err
	}
	lifted := time.Now()
	r.note(phase+": use under the limit, cores", (spent.storesCPU+spent.pdCPU)/spent.seconds)

	var awake int
	err = r.await(ctx, r.deadline, "count the awake replicas", func() (err error) {
		awake, err = r.countAwake(ctx)
		return err
	})
	if err != nil {
		return err
	}
	r.note(phase+": awake replicas after the limit", float64(awake))
	return r.awaitQuiescence(ctx, phase, lifted)
}

// upgradeChecked replaces the baseline by the given build under the checked workload, and waits
// until the cluster is quiescent.
func (r *regionsRun) upgradeChecked(ctx context.Context, build string) error {
	workload := r.history.start(ctx, r.client, r.writeRate)
	defer workload.stop()
	begin := time.Now()
	// The workload continues while PD raises the version.
	if err := errors.Join(r.rollOut(ctx, build), sleep(ctx, settleTime)); err != nil {
		return err
	}
	if err := r.checkWorkload(ctx, "upgrade", workload); err != nil {
		return err
	}
	if latencies := workload.putLatencies(begin, time.Now()); len(latencies) > 0 {
		r.note("upgrade: slowest put, s", slices.Max(latencies).Seconds())
	}
	if err := r.awaitQuiescence(ctx, "upgrade", begin); err != nil {
		return err
	}
	version, err := r.storedVersion(r.stores[0])
	r.note("upgrade: cluster version at the end", float64(version))
	return err
}
