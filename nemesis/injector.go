package nemesis

import (
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// NoEntry is the Record.Index of a fault that a step has injected by itself.
const NoEntry = -1

// injectorLimit replaces the limit of a schedule for the faults of an Injector. The step bounds its own
// duration.
const injectorLimit = 24 * time.Hour

// An Injector injects the faults that a step chooses while it runs. It uses the executor of schedules,
// so these faults have the same preconditions, evidence and healing as any other. It is safe for
// concurrent use.
type Injector struct {
	// Step limits the families of the faults.
	Step Step
	// Election is the time that the target needs to elect a leader. Steps measure their length in it.
	Election time.Duration
	// Go starts a proc, and returns without waiting for it.
	Go func(func(world.Proc))
	// Failed reports whether the run has a violation, after which a step should return soon.
	Failed func() bool
	// Note records what an action does apart from its faults. Shrinking keeps only the actions that have
	// left a record. The text begins with a verb.
	Note func(action int, what phrase.Text)

	// target receives the faults.
	target Target
	runner *runner
}

// NewInjector returns an injector whose caller must set Go, Failed and Note. now is the current time. log
// is called with the record of each fault before it is injected, and then as by [Run].
func NewInjector(t Target, step Step, now world.Time, log func(Record)) *Injector {
	r := &runner{t: t, start: now, limit: injectorLimit, log: log, clock: new(Clock), busyLanes: map[string]bool{}}
	return &Injector{Step: step, Election: ElectionOf(t), target: t, runner: r}
}

// Injection is a fault that an Injector has attempted.
type Injection struct {
	Evidence
	// Err is the error of a command that the system has rejected or not responded to.
	Err error

	runner *runner
	// record is the fault's index in runner.records.
	record int
}

// Accepted reports whether the fault was injected, and the system has accepted all of its commands.
func (i Injection) Accepted() bool { return i.Skipped == "" && i.Err == nil }

// Heal ends the fault, and with it all active faults of its family. It does nothing if the fault has
// no duration, was skipped, or has ended. The error, such as that of a restart, is also recorded. A step
// may ignore it if the run heals the system later.
func (i Injection) Heal(p world.Proc) error {
	if i.runner == nil {
		return nil
	}
	i.runner.mu.Lock()
	defer i.runner.mu.Unlock()
	return i.runner.heal(p, i.record)
}

// CanInject reports whether the step permits f, and the target supports f. f may be nil.
func (in *Injector) CanInject(f Fault) bool {
	return f != nil && in.Step.selection().Permits(f) && Missing(f, in.target) == ""
}

// Inject injects a fault as the step's action with the given number, which may be 0. A fault with a
// duration lasts until it is healed. Unless CanInject holds, nothing happens and nothing is recorded.
// f must not be a When.
func (in *Injector) Inject(p world.Proc, action int, f Fault) Injection {
	if !in.CanInject(f) {
		return Injection{Evidence: Evidence{Skipped: "the fault is not possible in this step"}}
	}
	r := in.runner
	r.mu.Lock()
	defer r.mu.Unlock()
	// Two faults that each leave enough replicas may not do so together; see replicasLane.
	if has[Concurrent](r.t) && laneOf(f) == replicasLane {
		if r.busyLanes[replicasLane] {
			return Injection{Evidence: Evidence{Skipped: "another change of replicas is in progress"}}
		}
		r.busyLanes[replicasLane] = true
		defer delete(r.busyLanes, replicasLane)
	}

	record := len(r.records)
	rec := Record{Index: NoEntry, Sequence: record, Action: action, AppliedAt: p.Now(), HealedAt: Open}
	rec.Entry = Entry{At: p.Now().Sub(r.start), Fault: f}
	if hasDuration(f) {
		rec.For = injectorLimit
	}
	r.records = append(r.records, rec)
	r.log(rec) // the fault may crash the system, and thereby end the run
	r.inject(p, r.t, record, f, Evidence{})
	return Injection{Evidence: r.records[record].Evidence, Err: r.records[record].err, runner: r, record: record}
}

// HealAll ends the active faults of the injector, the oldest first. Its error is like that of Heal.
func (in *Injector) HealAll(p world.Proc) (err error) {
	r := in.runner
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range slices.Clone(r.active) {
		err = joinErrors(err, r.heal(p, a.record))
	}
	return err
}

// Supervise restarts the nodes that exit on their own until stop is called, as [Run] does during a schedule.
// It does nothing unless the nodes are processes.
func (in *Injector) Supervise() (stop func()) {
	if !has[Processes](in.target) {
		return func() {}
	}
	r := in.runner
	stopped := false
	in.Go(func(p world.Proc) {
		r.mu.Lock()
		defer r.mu.Unlock()
		for !stopped {
			r.restartExited()
			r.unlocked(func() { p.Sleep(exitsPoll) })
		}
	})
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		stopped = true
	}
}

// Visit makes the recorded clients use the keys of some adjacent regions until leave is called. It sets
// the keys of v. It does nothing if the step runs without clients.
func (in *Injector) Visit(v Visit, regions ...Region) (leave func()) {
	visitors, hasVisitors := As[Visitors](in.target)
	feed, hasFeed := As[ChangeFeed](in.target)
	if !hasVisitors || !hasFeed || len(regions) == 0 {
		return func() {}
	}
	first, last := feed.KeysOf(regions[0]), feed.KeysOf(regions[len(regions)-1])
	v.Keys = world.KeyRange{Start: first.Keys.Start, End: last.Keys.End}
	if first.Holds != nil {
		parts := xslices.Map(regions, feed.KeysOf)
		v.Holds = func(key string) bool {
			return slices.ContainsFunc(parts, func(part Change) bool { return part.Affects(key) })
		}
	}
	return visitors.Visit(v)
}

// Regions returns the target's current regions, sorted by start key.
func (in *Injector) Regions() []Region { return regionsOf(in.target) }

// RegionByIndex returns the region that a fault selects with the given index, or the zero Region if there
// is none.
func (in *Injector) RegionByIndex(index uint64) Region { return regionAt(in.target, index) }

// RegionAt returns the region that now contains a boundary. Its ID is 0 if there is none, as between the
// halves of a split.
func (in *Injector) RegionAt(key []byte) Region {
	for _, r := range in.Regions() {
		if r.contains(key) {
			return r
		}
	}
	return Region{}
}

// RegionsWithSpareReplica returns the regions that have a leader, and can continue without any one of
// their replicas. It omits the idle ones if there are others.
func (in *Injector) RegionsWithSpareReplica() []Region {
	hasSpare := func(r Region) bool { return r.Leader != 0 && !r.Joint && len(r.voters()) > replicasMin }
	regions := filter(in.Regions(), hasSpare)
	if busy := filter(regions, func(r Region) bool { return !r.Idle }); len(busy) > 0 {
		return busy
	}
	return regions
}

// regionsIn returns the current regions that overlap a range of boundaries. An empty end is the end of
// the key space.
func (in *Injector) regionsIn(start, end []byte) []Region {
	wanted := world.KeyRange{Start: string(start), End: string(end)}
	return filter(in.Regions(), func(r Region) bool {
		return wanted.Overlaps(world.KeyRange{Start: string(r.Start), End: string(r.End)})
	})
}

// pollsPerElection is how often a step that waits checks its condition.
const pollsPerElection = 10

// await waits for at most the given number of election times, until done holds or the run has failed.
func (in *Injector) await(p world.Proc, elections int, done func() bool) {
	waitUntil(p, time.Duration(elections)*in.Election, in.Election/pollsPerElection, func() bool {
		return done() || in.Failed()
	})
}
