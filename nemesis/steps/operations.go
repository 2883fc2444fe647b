package steps

import (
	"math/rand/v2"
	"slices"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// An Operation is a valid request that makes a region do a certain kind of work. Steps combine
// operations with their faults.
type Operation struct {
	// Name is a noun, such as "split".
	Name string
	// Request makes one attempt. The system may still be working on a request that it has accepted. The
	// result is skipped if the region's state or the step rules the operation out.
	Request func(*Administrator, target.Region) nemesis.Injection
}

// The operations. Those that concern a follower choose the administrator's victim.
var (
	SplitOperation      = Operation{Name: "split", Request: (*Administrator).split}
	MergeOutOperation   = Operation{Name: "merge", Request: (*Administrator).mergeOut}
	MergeInOperation    = Operation{Name: "merge", Request: (*Administrator).mergeIn}
	RollbackOperation   = Operation{Name: "doomed merge", Request: (*Administrator).mergeIntoChangingTarget}
	DemoteOperation     = Operation{Name: "demotion", Request: (*Administrator).demote}
	RemoveOperation     = Operation{Name: "removal", Request: (*Administrator).remove}
	TransferOperation   = Operation{Name: "leader transfer", Request: (*Administrator).transfer}
	addLearnerOperation = Operation{Name: "conf change", Request: (*Administrator).addLearner}
	replaceOperation    = Operation{Name: "replacement", Request: (*Administrator).replace}
)

// An Administrator performs one numbered action of a step, in one proc.
type Administrator struct {
	*nemesis.Injector
	Proc world.Proc
	// Action is the number of the action.
	Action int
	// Rand makes the action's choices.
	Rand *rand.Rand
	// Victim is the store whose replicas the step makes lag.
	Victim world.NodeID
}

// Do injects a fault, which may be nil, as a part of the action.
func (a *Administrator) Do(f fault.Fault) nemesis.Injection { return a.Inject(a.Proc, a.Action, f) }

// Perform makes one attempt at an operation on the region that now contains a boundary.
func (a *Administrator) Perform(op Operation, key []byte) nemesis.Injection {
	r := a.RegionAt(key)
	if r.ID == 0 {
		return a.Do(nil)
	}
	return op.Request(a, r)
}

func (a *Administrator) split(r target.Region) nemesis.Injection {
	if target.Has[target.BatchSplits](a.Target) {
		return a.splitInto(r, 2)
	}
	return a.Do(catalog.AimAt(a.Target, r, func(region uint64) fault.Fault { return catalog.Split{Region: region} }))
}

// splitInto splits a region into up to n parts. Either the first or the last keeps its ID.
func (a *Administrator) splitInto(r target.Region, n int) nemesis.Injection {
	right := xrand.OneIn(a.Rand, 2)
	return a.Do(catalog.AimAt(a.Target, r, func(region uint64) fault.Fault {
		batch := catalog.BatchSplit{Region: region, Keys: uint64(n - 1), Right: right}
		if a.CanInject(batch) {
			return batch
		}
		return catalog.Split{Region: region}
	}))
}

// neighbor returns a random neighbor with which r can merge, if there is one.
func (a *Administrator) neighbor(r target.Region) (neighbor target.Region, ok bool) {
	candidates := xslices.Filter(a.Regions(), func(n target.Region) bool {
		hasSameReplicas := slices.Equal(r.Stores(), n.Stores()) && slices.Equal(r.Voters(), n.Voters())
		return catalog.AreAdjacent(r, n) && !n.Joint && hasSameReplicas
	})
	if len(candidates) == 0 || r.Joint {
		return target.Region{}, false
	}
	return xrand.Pick(a.Rand, candidates...), true
}

func (a *Administrator) mergeOut(r target.Region) nemesis.Injection {
	into, ok := a.neighbor(r)
	if !ok {
		return a.Do(nil)
	}
	return a.Do(mergeInto(a.Target, r, into))
}

func (a *Administrator) mergeIn(r target.Region) nemesis.Injection {
	source, ok := a.neighbor(r)
	if !ok {
		return a.Do(nil)
	}
	return a.Do(mergeInto(a.Target, source, r))
}

// mergeIntoChangingTarget merges a region into a neighbor whose log holds an uncommitted split, so
// that the merge must be rolled back.
func (a *Administrator) mergeIntoChangingTarget(r target.Region) nemesis.Injection {
	into, ok := a.neighbor(r)
	if !ok || !a.CanInject(catalog.Merge{}) {
		return a.Do(nil)
	}
	drop := a.Do(catalog.MessageDrop{Type: catalog.LogMessages, Region: into.ID})
	if !drop.Accepted() {
		return drop
	}
	defer drop.Heal(a.Proc)
	a.split(into) // it times out
	return a.Do(mergeInto(a.Target, r, into))
}

// addLearner adds a learner on a random spare store. The system later promotes or removes it.
func (a *Administrator) addLearner(r target.Region) nemesis.Injection {
	spare := target.SpareStores(a.Target, r)
	if len(spare) == 0 {
		return a.Do(nil)
	}
	return a.addReplica(r, xrand.Pick(a.Rand, spare...))
}

// addReplica adds a learner on a store, or a voter if the target or the step has no learners.
func (a *Administrator) addReplica(r target.Region, n world.NodeID) nemesis.Injection {
	if learner := addLearnerOn(a.Target, r, n); a.CanInject(learner) {
		return a.Do(learner)
	}
	return a.Do(catalog.AddOn(a.Target, r, n))
}

func (a *Administrator) demote(r target.Region) nemesis.Injection {
	return a.Do(demoteOn(a.Target, r, a.Victim))
}

func (a *Administrator) remove(r target.Region) nemesis.Injection {
	return a.Do(catalog.RemoveFrom(a.Target, r, a.Victim))
}

// replace removes the victim's replica, and adds a new one on the same store.
func (a *Administrator) replace(r target.Region) nemesis.Injection {
	removal := a.remove(r)
	if now, exists := target.RegionByID(a.Target, r.ID); exists && removal.Accepted() {
		a.addReplica(now, a.Victim)
	}
	return removal
}

// transfer transfers the leadership to a random follower other than the victim.
func (a *Administrator) transfer(r target.Region) nemesis.Injection {
	candidates := xslices.Difference(r.Voters(), []world.NodeID{r.Leader, a.Victim})
	if len(candidates) == 0 {
		return a.Do(nil)
	}
	return a.Do(catalog.TransferTo(a.Target, r, xrand.Pick(a.Rand, candidates...)))
}

// While a region compacts its log, the clients write to it for the election time divided by
// compactionDivisor. Their pauses divide that period into compactionVisits parts.
const (
	compactionDivisor = 4
	compactionVisits  = 4
)

// CompactLogs makes the lagging replicas of some regions need snapshots, if the target can do that. The
// clients wake the regions, and write the entries that those replicas miss.
func (a *Administrator) CompactLogs(regions ...target.Region) {
	logs, ok := target.As[target.Internals](a.Target)
	if !ok || len(regions) == 0 {
		return
	}
	period := a.Election / compactionDivisor
	for _, r := range regions {
		defer a.Visit(target.Visit{Pause: period / compactionVisits}, r)()
	}
	a.Proc.Sleep(period)
	for _, r := range regions {
		if err := logs.ForceCompaction(r.ID); err != nil {
			a.Note(a.Action, phrase.Format("fails to make %s compact its log: %v", phrase.Region(r.ID), err))
			return // the replicas then catch up from the log
		}
		a.Note(a.Action, phrase.Format("makes %s compact its log", phrase.Region(r.ID)))
	}
	a.Proc.Sleep(period)
}

// leaveJoint makes one attempt to take a region out of its explicit joint configuration.
func (a *Administrator) leaveJoint(r target.Region) nemesis.Injection {
	if !r.Joint || !r.ExplicitLeave {
		return a.Do(nil)
	}
	a.Note(a.Action, phrase.Format("ends the joint configuration of %s", phrase.Region(r.ID)))
	evidence, err := catalog.LeaveJoints(a.Proc, a.Target, r.ID, 0 /* within */)
	return nemesis.Injection{Evidence: evidence, Err: err}
}

// addLearnerOn returns the fault that adds a learner of a region on a store.
func addLearnerOn(t target.Target, r target.Region, n world.NodeID) fault.Fault {
	return catalog.AimAtStore(t, r, n, target.SpareStores(t, r), func(region, store uint64) fault.Fault {
		return catalog.Learner{Region: region, On: store, End: catalog.LearnerStays}
	})
}

// demoteOn returns the fault that makes a voter a learner. If there is a spare store, a joint change also
// adds a voter there.
func demoteOn(t target.Target, r target.Region, n world.NodeID) fault.Fault {
	return catalog.AimAtStore(t, r, n, r.Voters(), func(region, store uint64) fault.Fault {
		return catalog.JointChange{Region: region, From: store, Swaps: 1}
	})
}

// mergeInto returns the fault that merges a region into its neighbor.
func mergeInto(t target.Target, source, into target.Region) fault.Fault {
	return catalog.AimAt(t, source, func(region uint64) fault.Fault {
		return catalog.Merge{Region: region, Right: catalog.Precedes(source, into)}
	})
}

// OrderMove is the Operation.Request that has PD move the victim's replica or, without a spare store, make
// it the leader.
func OrderMove(a *Administrator, r target.Region) nemesis.Injection {
	return a.Do(catalog.AimAtStore(a.Target, r, a.Victim, r.Stores(), func(region, store uint64) fault.Fault {
		return catalog.PDMove{Region: region, From: store, To: a.Rand.Uint64N(fault.OrdinalLimit)}
	}))
}
