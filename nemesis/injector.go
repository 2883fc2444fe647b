package nemesis

import (
	"slices"
	"sync"        //tidy:sync the actions of a step run in parallel on a real system
	"sync/atomic" //tidy:sync so does its supervisor
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// untimedLimit replaces the limit of a schedule for a fault that has none. Its caller bounds the duration.
const untimedLimit = 24 * time.Hour

// untimedEntry returns the entry of such a fault.
func untimedEntry(f fault.Fault) fault.Entry {
	if fault.HasDuration(f) {
		return fault.Entry{Fault: f, For: untimedLimit}
	}
	return fault.Entry{Fault: f}
}

// An Injector injects the faults that a step chooses while it runs. It shares the run's [fault.Table],
// so these faults have the same preconditions, evidence and healing as any other. It is safe for
// concurrent use.
type Injector struct {
	// Step limits the families of the faults.
	Step Step
	// Position becomes world.FaultRecord.Step of the faults.
	Position int
	// Election is the time that the target needs to elect a leader. Steps measure their length in it.
	Election time.Duration
	// Go starts a proc, and returns without waiting for it.
	Go func(func(world.Proc))
	// Failed reports whether the run has a violation, after which a step should return soon.
	Failed func() bool
	// Note records what an action does apart from its faults. Shrinking keeps only the actions that have
	// left a record. The text begins with a verb.
	Note func(action int, what phrase.Text)

	Target target.Target
	table  *fault.Table
	// changingReplicas is set while a fault of the replicasLane is being injected into a concurrent target.
	changingReplicas atomic.Bool

	// mu guards lasting.
	mu sync.Mutex
	// lasting holds the faults with a duration that HealAll has not ended yet.
	lasting []*fault.Row
}

// NewInjector returns an injector that records its faults in a table. The caller must set Go, Failed and Note.
func NewInjector(t target.Target, table *fault.Table, step Step) *Injector {
	return &Injector{Step: step, Election: target.ElectionOf(t), Target: t, table: table}
}

// Apply injects a single fault, which the target must support, and does not heal it.
func Apply(p world.Proc, t target.Target, f fault.Fault) (fault.Evidence, error) {
	row := fault.NewTable(t, p.Now).Add(t, untimedEntry(f), 0 /* step */, fault.NoEntry, 0 /* action */)
	e, _, err := row.Inject(&fault.Scope{Proc: p, Target: t}, fault.Evidence{}, p.Now().Add(untimedLimit))
	return e, err
}

// Injection is a fault that an Injector has attempted.
type Injection struct {
	fault.Evidence
	// Err is the error of a command that the system has rejected or not responded to.
	Err error

	// row holds the fault's record. It is nil if nothing was recorded.
	row *fault.Row
}

// Accepted reports whether the fault was injected, and the system has accepted all of its commands.
func (i Injection) Accepted() bool { return i.Skipped == "" && i.Err == nil }

// Heal ends the fault. It does nothing if the fault has
// no duration, was skipped, or has ended. The error, such as that of a restart, is also recorded. A step
// may ignore it if the run heals the system later.
func (i Injection) Heal(p world.Proc) error {
	if i.row == nil {
		return nil
	}
	return i.row.Heal(p)
}

// CanInject reports whether the step permits f, and the target supports f. f may be nil.
func (in *Injector) CanInject(f fault.Fault) bool {
	return f != nil && in.Step.selection().Permits(f) && fault.Missing(f, in.Target) == ""
}

// Inject injects a fault as the step's action with the given number, which may be 0. A fault with a
// duration lasts until it is healed. Unless CanInject holds, nothing happens and nothing is recorded.
// f must not be a When.
func (in *Injector) Inject(p world.Proc, action int, f fault.Fault) Injection {
	if !in.CanInject(f) {
		return Injection{Evidence: fault.Evidence{Skipped: "the fault is not possible in this step"}}
	}
	// Two faults that each leave enough replicas may not do so together; see replicasLane.
	if target.IsConcurrent(in.Target) && LaneOf(f) == replicasLane {
		if in.changingReplicas.Swap(true) {
			return Injection{Evidence: fault.Evidence{Skipped: "another change of replicas is in progress"}}
		}
		defer in.changingReplicas.Store(false)
	}

	row := in.table.Add(in.Target, untimedEntry(f), in.Position, fault.NoEntry, action)
	e, lasts, err := row.Inject(&fault.Scope{Proc: p, Target: in.Target}, fault.Evidence{}, p.Now().Add(untimedLimit))
	if lasts {
		in.mu.Lock()
		defer in.mu.Unlock()
		in.lasting = append(in.lasting, row)
	}
	return Injection{Evidence: e, Err: err, row: row}
}

// RecordStop records an action with which the step is about to stop nodes by itself, as a disaster does.
// Nothing undoes it, and each node counts as down from its next stop until it starts again. r needs a
// Description, and a Variant if it is a fault.
func (in *Injector) RecordStop(r world.FaultRecord, nodes ...world.NodeID) {
	r.Step = in.Position
	in.table.RecordStop(r, nodes)
}

// HealAll ends the active faults of the injector, the oldest first. Its error is like that of Heal.
func (in *Injector) HealAll(p world.Proc) (err error) {
	in.mu.Lock()
	lasting := in.lasting
	in.lasting = nil
	in.mu.Unlock()
	for _, row := range lasting {
		err = fault.JoinErrors(err, row.Heal(p))
	}
	return err
}

// Supervise restarts the nodes that exit on their own until stop is called, as [Run] does during a schedule.
// It does nothing unless the nodes are processes.
func (in *Injector) Supervise() (stop func()) {
	if !target.Has[target.Processes](in.Target) {
		return func() {}
	}
	var stopped atomic.Bool
	in.Go(func(p world.Proc) {
		for ; !stopped.Load(); p.Sleep(exitsPoll) {
			in.table.Supervise()
		}
	})
	return func() { stopped.Store(true) }
}

// Visit makes the recorded clients use the keys of some adjacent regions until leave is called. It sets
// the keys of v. It does nothing if the step runs without clients.
func (in *Injector) Visit(v target.Visit, regions ...target.Region) (leave func()) {
	clients, hasClients := target.As[target.Clients](in.Target)
	feed, hasFeed := target.As[target.ChangeFeed](in.Target)
	if !hasClients || !hasFeed || len(regions) == 0 {
		return func() {}
	}
	first, last := feed.KeysOf(regions[0]), feed.KeysOf(regions[len(regions)-1])
	v.Keys = world.KeyRange{Start: first.Keys.Start, End: last.Keys.End}
	if first.Holds != nil {
		parts := xslices.Map(regions, feed.KeysOf)
		v.Holds = func(key string) bool {
			return slices.ContainsFunc(parts, func(part target.Change) bool { return part.Affects(key) })
		}
	}
	return clients.Visit(v)
}

// Regions returns the target's current regions, sorted by start key.
func (in *Injector) Regions() []target.Region { return target.RegionsOf(in.Target) }

// RegionAt returns the region that now contains a boundary. Its ID is 0 if there is none, as between the
// halves of a split.
func (in *Injector) RegionAt(key []byte) target.Region {
	return xslices.Find(in.Regions(), func(r target.Region) bool { return r.Contains(key) })
}

// RegionsWithSpareReplica returns the regions that have a leader, and can continue without any one of
// their replicas. It omits the idle ones if there are others.
func (in *Injector) RegionsWithSpareReplica() []target.Region {
	hasSpare := func(r target.Region) bool { return r.Leader != 0 && !r.Joint && len(r.Voters()) > catalog.ReplicasMin }
	regions := xslices.Filter(in.Regions(), hasSpare)
	if busy := xslices.Filter(regions, func(r target.Region) bool { return !r.Idle }); len(busy) > 0 {
		return busy
	}
	return regions
}

// RegionsIn returns the current regions that overlap a range of boundaries. An empty end is the end of
// the key space.
func (in *Injector) RegionsIn(start, end []byte) []target.Region {
	wanted := world.KeyRange{Start: string(start), End: string(end)}
	return xslices.Filter(in.Regions(), func(r target.Region) bool {
		return wanted.Overlaps(world.KeyRange{Start: string(r.Start), End: string(r.End)})
	})
}

// PollsPerElection is how often a step that waits checks its condition.
const PollsPerElection = 10

// Await waits for at most the given number of election times, until done holds or the run has failed.
func (in *Injector) Await(p world.Proc, elections int, done func() bool) {
	fault.WaitUntil(p, time.Duration(elections)*in.Election, in.Election/PollsPerElection, func() bool {
		return done() || in.Failed()
	})
}
