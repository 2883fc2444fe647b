// Package pdcheck checks each decision of PD as it is made.
//
// PD's knowledge is always stale, so a comparison with the true state of the cluster would accuse a
// correct PD. [Watch] instead keeps its own record of what each PD leader was told, and evaluates
// the preconditions of a decision on that record. It calls none of PD's predicates, so a bug in one
// of them cannot hide itself.
//
// A precondition must stay true if a period, a threshold or a ranking of PD changes, or if PD gains
// a scheduler. It may therefore use the settings of the cluster, but no constant of PD. The scripts
// in pd/schedule/testdata test which of the safe operators PD chooses, and when.
//
// A cluster of real stores reaches few of the states that those preconditions are about. [Exercise]
// therefore runs a PD against mock stores, which report arbitrary states at almost no cost. It
// then lets them calm down, and checks the outcome; see outcome.go. [ExerciseGroup] runs a PD member
// among mock members of its own group.
package pdcheck

import (
	"fmt"
	"maps"
	"slices"

	"ordeal/checker"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/ordered"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// The properties that this package checks, one for each class of decisions.
var (
	// View covers the acceptance of heartbeats, and the state that PD derives from them.
	View = checker.Property{
		Title: "PD's view contradicts its heartbeats",
		Text:  "PD rejects exactly the stale heartbeats, and its view follows from the others.",
	}
	// Operator covers the start of an operator, its commands and its end.
	Operator = checker.Property{
		Title: "unsafe PD operator",
		Text:  "An operator and each of its commands meet their preconditions.",
	}
	// Repair covers the regions and the removed stores of a calm cluster.
	Repair = checker.Property{
		Title: "PD omits a repair",
		Text:  "In a calm cluster, PD repairs and isolates each region that has a quorum, and removes empty stores.",
	}
	// Space covers the full stores of a calm cluster.
	Space = checker.Property{
		Title: "PD leaves replicas on a full store",
		Text:  "In a calm cluster, PD moves the replicas off a full store, if other stores have ample space.",
	}
	// Convergence covers the operators of a calm cluster.
	Convergence = checker.Property{
		Title: "PD's scheduling does not converge",
		Text:  "In a calm cluster, PD's operators end, and its checkers and balancers run out of work.",
	}
	// Responses covers the responses to an administrator's requests about operators.
	Responses = checker.Property{
		Title: "PD misreports an operator",
		Text:  "PD's responses name the operator that it has started, canceled or last run, and its status.",
	}
	// StoreRemoval covers the administrative states of stores.
	StoreRemoval = checker.Property{
		Title: "store with peers becomes a tombstone",
		Text:  "No region has a peer on a tombstone store, so it can be wiped safely.",
	}
	// Membership covers the changes of PD's own group, and the packets between its members.
	Membership = checker.Property{
		Title: "PD breaks a rule of its own membership",
		Text:  "PD changes its members only with confirmed majorities, and ignores removed ones.",
	}
	// Settings covers the settings of the cluster.
	Settings = checker.Property{
		Title: "cluster setting changes without a request",
		Text:  "The settings of the cluster change only as requested, whatever flags PD's leader was started with.",
	}
	// Traffic covers the decision to send a message to a store.
	Traffic = checker.Property{
		Title: "PD sends a needless message",
		Text:  "PD sends stores no empty commands, and no checkpoints that they have.",
	}
	// Allocation covers the IDs that clients receive.
	Allocation = checker.Property{
		Title: "PD allocates an ID twice",
		Text:  "IDs strictly increase, and are reserved in the log before they are allocated.",
	}
)

// leader records what one PD member was told, and has decided, since it became the leader.
type leader struct {
	member world.NodeID
	cfg    pd.Config
	// report receives the violations.
	report func(*checker.Violation)
	// rules are the placement rules that follow from cfg; see policy.go.
	rules schedule.Rules
	// schedulers lists the checkers and schedulers that cfg enables.
	schedulers []scheduler
	// pausedUntil maps the name of each of those that was paused to the end of its pause.
	pausedUntil map[string]world.Time
	// now is the time of the current decision, on the member's clock.
	now world.Time

	// regions holds the last accepted state of each region, by ID.
	regions map[uint64]*regionState
	// byStart holds the same states by start key.
	byStart ordered.Map[string, *regionState]
	// superseded holds the last version of each region that an overlapping region has replaced.
	superseded map[uint64]uint64
	// loadedVersion is the highest version among the regions that the leader loaded from disk.
	loadedVersion uint64

	// stores holds the record of each store, by ID.
	stores map[uint64]*storeState
	// electedAt is the time of the election.
	electedAt world.Time
	// view holds the states that PD has derived for the stores; see adoptStores.
	view []core.StoreInfo

	// running lists the running operators, oldest first.
	running []*operator
	// preempted lists the operators that others have replaced, until PD reports their end.
	preempted []*operator
	// ended lists the operators that ended last, oldest first; see history.go.
	ended []endedOperator
	// hasCanceled is true if the request that PD is handling has canceled an operator.
	hasCanceled bool
}

// newLeader returns the record of a leader that knows only the regions on its disk.
func newLeader(e pd.TookOver, report func(*checker.Violation)) *leader {
	l := &leader{
		member:      e.Member,
		cfg:         e.Config,
		report:      report,
		regions:     map[uint64]*regionState{},
		byStart:     ordered.NewMap[string, *regionState](),
		superseded:  map[uint64]uint64{},
		stores:      map[uint64]*storeState{},
		electedAt:   e.Now,
		pausedUntil: map[string]world.Time{},
	}
	for _, name := range slices.Sorted(maps.Keys(e.Pauses)) {
		l.pausedUntil[name] = e.Now.Add(e.Pauses[name])
	}
	l.adoptPolicy(nil /* pause */)
	for _, r := range e.Cluster.Scan(nil, nil, 0) {
		loaded := &regionState{Region: r.Region}
		l.insert(loaded)
		l.loadedVersion = max(l.loadedVersion, loaded.version())
	}
	for _, s := range e.Cluster.Stores(e.Now) {
		l.store(s.ID()).admin = s.Meta.GetState()
	}
	return l
}

// Watch checks the decisions that are published on events, and calls report for each wrong one. It
// must be called before any member starts.
func Watch(events *pd.Events, report func(*checker.Violation)) { watchLeaders(events, report) }

// watchLeaders is like Watch. It returns the map in which it keeps the record of each member.
func watchLeaders(events *pd.Events, report func(*checker.Violation)) map[world.NodeID]*leader {
	// A deposed leader continues to decide until it learns of its successor.
	byMember := map[world.NodeID]*leader{}
	leaderAt := func(member world.NodeID, now world.Time) *leader {
		l := byMember[member]
		l.now = now
		return l
	}
	var history settingsHistory
	event.On(&events.TookOver, func(e pd.TookOver) {
		byMember[e.Member] = newLeader(e, report)
		history.onTookOver(byMember[e.Member], e)
	})
	event.On(&events.SettingsChanged, func(e pd.SettingsChanged) { history.onChanged(leaderAt(e.Member, e.Now), e) })
	event.On(&events.SettingsChanged, func(e pd.SettingsChanged) {
		byMember[e.Member].adoptPolicy(e.Request.GetPause())
	})
	event.On(&events.LivenessReset, func(e pd.LivenessReset) {
		if l := byMember[e.Member]; l != nil {
			l.onLivenessReset(e)
		}
	})
	event.On(&events.Paused, func(e pd.Paused) {
		if l := byMember[e.Member]; l != nil {
			l.onPaused(e.Duration)
		}
	})
	event.On(&events.StoreHeartbeat, func(e pd.StoreHeartbeat) { leaderAt(e.Member, e.Now).onStoreHeartbeat(e.Stats) })
	event.On(&events.StoreChanged, func(e pd.StoreChanged) { leaderAt(e.Member, e.Now).onStoreChanged(e) })
	event.On(&events.RegionHandled, func(e pd.RegionHandled) { leaderAt(e.Member, e.Now).onRegionHandled(e) })
	event.On(&events.OperatorStarted, func(e pd.OperatorStarted) {
		leaderAt(e.Member, e.Input.Snapshot.Now()).onStarted(e)
	})
	event.On(&events.Dispatched, func(e pd.Dispatched) { leaderAt(e.Member, e.Now).onDispatched(e) })
	event.On(&events.Scheduled, func(e pd.Scheduled) { leaderAt(e.Member, e.Now).adoptStores(e.Stores) })
	event.On(&events.OperatorEnded, func(e pd.OperatorEnded) {
		l := leaderAt(e.Member, e.At)
		l.view = e.Cluster.Stores(e.At)
		l.onEnded(e.OperatorRecord)
	})
	event.On(&events.OperatorRequested, func(e pd.OperatorRequested) { leaderAt(e.Member, e.Now).onRequested(e) })
	return byMember
}

// verify reports a violation unless problem is empty. The format describes the decision.
func (l *leader) verify(p checker.Property, problem, format string, args ...any) {
	if problem != "" {
		v := p.Violation(format, args...).Suffix(": %s", problem)
		v.Concerns = mention(l.member).Objects().Union(v.Concerns)
		l.report(v)
	}
}

// difference describes a field whose value is not the expected one, or returns "".
func difference[T comparable](field string, got, want T) string {
	if got == want {
		return ""
	}
	return fmt.Sprintf("%s is %v instead of %v", field, got, want)
}
