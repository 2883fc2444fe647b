package fault

import (
	"cmp"
	"slices"
	"sync" //tidy:sync the faults of a real system run in parallel
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A stateless way to heal, such as restarting every store that is down, would be simple and
// idempotent. But it would end other faults while the record shows their planned times, so a rule
// could excuse a failure long after the restart.
//
// The faults of a server are injected concurrently, so that a partition can begin in the middle of
// a member's replacement. Those that remove or damage replicas wait for each other, because each
// first checks that the other replicas are intact.

// A Table holds the faults of one run, and owns their effects. A fault enters each effect together with
// the function that undoes it; see effects.go and outages.go. A node, link, disk or client recovers when
// the last fault that affects it ends. The table dates each effect, and so is also the run's record.
//
// A Table is safe for concurrent use.
type Table struct {
	// Go, if not nil, starts a proc. A fault then ends on time even while another one blocks the runner.
	Go func(func(world.Proc))

	target target.Target
	now    func() world.Time
	// watched is set if the target reports the starts and stops of its nodes.
	watched bool

	// mu guards the fields below, and those of all rows. It is never held during a call of the target.
	mu sync.Mutex
	// rows holds the faults in the order in which they came due.
	rows []*Row
	// shared holds the active effects on each subject, oldest first.
	shared map[Subject][]*effect
	// locks serializes the changes of each subject; see lock.
	locks map[Subject]*sync.Mutex
	// risks holds the reasons for which faults may stop nodes, oldest first.
	risks []*Risk
	// outages holds the nodes that are down because of a fault, or are about to be.
	outages []*outage
	// aftereffects holds the impairments that may outlast their faults.
	aftereffects []*Aftereffect
	// disturbances holds the reports of NodeWatcher.Disturbed, oldest first.
	disturbances []world.Impairment
	// failedStarts lists the nodes that have not started at the end of their last outage.
	failedStarts []world.NodeID
	// evicted lists every store whose eviction was ever requested.
	evicted []world.NodeID

	// clockOffsets holds the offset of each node's wall clock from the true time, which AdvanceClocks moves too.
	clockOffsets map[world.NodeID]time.Duration
	// latestClock is the latest time that any wall clock had shown at its last jump.
	latestClock world.Time
	// clockOwner is the fault that has made the last jump.
	clockOwner *Row
	// correctedAt is when EndAll corrected the clocks. It is 0 if a clock has jumped since.
	correctedAt world.Time
	// exits counts the times that a node has stopped by itself since then.
	exits int
}

// NewTable returns an empty table for a target. now reads the clock of the run.
func NewTable(t target.Target, now func() world.Time) *Table {
	return &Table{target: t, now: now, shared: map[Subject][]*effect{}, locks: map[Subject]*sync.Mutex{}}
}

// WatchNodes makes the target report the starts and stops of its nodes, if it can. The table otherwise
// polls them. Only one table may watch a target, from before its first fault.
func (tb *Table) WatchNodes() {
	if watch := target.TraitsOf(tb.target).WatchNodes; watch != nil {
		tb.watched = true
		watch(&target.NodeWatcher{
			Started:   tb.started,
			Stopped:   tb.stopped,
			Disturbed: tb.disturbed,
			KeptDown:  tb.isKeptDown,
		})
	}
}

type rowState uint8

const (
	// rowPending is a fault that waits for its condition or its lane.
	rowPending rowState = iota
	rowApplying
	rowActive
	rowHealing
	rowEnded
)

// A Row is one fault in the table.
type Row struct {
	// Entry, table, id and mayImpair are constant.
	Entry
	table *Table
	id    int
	// mayImpair is set unless the fault has declared that it only sends requests.
	mayImpair bool

	state rowState
	// record lacks its Impairments, and has no HealS before rowEnded.
	record world.FaultRecord
	// impairments has an element for each node or link. ToS is notEnded while one lasts.
	impairments []*world.Impairment
	// effects holds those that have not been undone, oldest first.
	effects []*effect
	// cleanups holds the arguments of AfterHeal.
	cleanups []func(world.Proc) (Evidence, error)
	// tallies counts what the undone effects have affected. units lists its keys in the order of their first use.
	tallies map[Unit]uint64
	units   []Unit
	// resolved is the argument of MarkResolved, or nil.
	resolved Fault

	// The remaining fields belong to the proc of the injection. began becomes the start in the record.
	began world.Time
	// deadline is when a sleeping fault is interrupted.
	deadline                   world.Time
	isInjecting, isInterrupted bool
}

func (row *Row) hasStoppedNode() bool {
	row.table.mu.Lock()
	defer row.table.mu.Unlock()
	return slices.ContainsFunc(row.impairments, func(i *world.Impairment) bool { return i.Kind == world.NodeDown })
}

// notEnded is the end of an impairment that lasts.
const notEnded = -1

// Add adds a pending fault of the target t. step, index and action are as in world.FaultRecord.
func (tb *Table) Add(t target.Target, e Entry, step, index, action int) *Row {
	row := &Row{Entry: e, table: tb, tallies: map[Unit]uint64{}, record: NewRecord(e.Fault, step, index)}
	row.mayImpair = FormOf(UnwrapWhen(e.Fault)).Variant.Change == "" && TraitsOf(e.Fault)&OnlyRequests == 0
	row.record.Action = action
	row.record.Named, row.record.Description = Describe(t, e.Fault)
	row.record.AtS = tb.now().Seconds()
	tb.locked(func() {
		row.id = len(tb.rows)
		tb.rows = append(tb.rows, row)
	})
	return row
}

func (tb *Table) locked(f func()) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	f()
}

// lock keeps other faults from changing a subject until unlock is called. The caller may call the target
// meanwhile, but must not block a proc: a simulated world would then run another one, and deadlock.
func (tb *Table) lock(s Subject) (unlock func()) {
	var mu *sync.Mutex
	tb.locked(func() {
		mu = cmp.Or(tb.locks[s], new(sync.Mutex))
		tb.locks[s] = mu
	})
	mu.Lock()
	return mu.Unlock
}

// All yields each fault that has begun or was skipped, with its record. The fault is nil for a record
// of [Table.RecordStop]. tb may be nil.
func (tb *Table) All(yield func(Fault, world.FaultRecord) bool) {
	for _, row := range tb.begun() {
		if !yield(row.Fault, row.Record()) {
			return
		}
	}
}

// Recent returns the records of the faults with an impairment that is not mild, and that lasts or for which
// matters returns true. It is much cheaper than All. tb may be nil.
func (tb *Table) Recent(matters func(world.Impairment) bool) []world.FaultRecord {
	if tb == nil {
		return nil
	}
	var rows []*Row
	tb.locked(func() {
		rows = xslices.Filter(tb.rows, func(row *Row) bool {
			if row.hasUndeclaredEffect() {
				whole := world.Impairment{Kind: world.NodeDisturbed, FromS: row.record.AtS, ToS: row.record.HealS}
				return row.state != rowEnded || matters(whole)
			}
			return slices.ContainsFunc(row.impairments, func(i *world.Impairment) bool {
				return !i.Mild && (i.ToS == notEnded || matters(*i))
			})
		})
	})
	return xslices.Map(rows, (*Row).Record)
}

// Progress returns the number of those faults, and the title of the last one. tb may be nil.
func (tb *Table) Progress() (faults int, last string) {
	rows := tb.begun()
	if len(rows) == 0 {
		return 0, ""
	}
	return len(rows), rows[len(rows)-1].Record().Title()
}

// begun returns the rows of All. A scheduled fault may wait for an opportunity in its Inject, so it counts
// only once it has impaired something.
func (tb *Table) begun() []*Row {
	if tb == nil {
		return nil
	}
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return xslices.Filter(tb.rows, func(row *Row) bool {
		return row.state > rowApplying || len(row.impairments) > 0 || row.record.Entry == NoEntry
	})
}

// Record returns the record of the fault. Whatever still lasts is reported as ending now.
func (row *Row) Record() world.FaultRecord {
	row.table.mu.Lock()
	defer row.table.mu.Unlock()
	now := row.table.now().Seconds()
	r := row.record
	r.Active = row.state != rowEnded
	if r.Active {
		r.HealS = now
	}
	for _, own := range row.impairments {
		i := *own
		if i.ToS == notEnded {
			i.ToS, i.Lasting = now, !r.Active
		}
		r.Impairments = appendImpairment(r.Impairments, i)
	}
	if row.hasUndeclaredEffect() {
		for _, n := range r.Nodes {
			r.Impairments = append(r.Impairments,
				world.Impairment{Kind: world.NodeDisturbed, Node: n, FromS: r.AtS, ToS: r.HealS})
		}
	}
	return r
}

// hasUndeclaredEffect reports whether the fault may have changed its target without recording how. Table.mu
// must be held.
func (row *Row) hasUndeclaredEffect() bool {
	mayHaveEffect := row.state == rowActive || row.state == rowHealing || !row.record.Inert()
	return row.mayImpair && mayHaveEffect && len(row.impairments) == 0
}

// simultaneousWithin is the time within which a real system changes several links for one purpose.
const simultaneousWithin = time.Millisecond

// appendImpairment adds i to a list. It joins the links of a node that were impaired together.
func appendImpairment(all []world.Impairment, i world.Impairment) []world.Impairment {
	if len(i.Peers) == 0 { // only links are joined, and one fault may crash a node thousands of times
		return append(all, i)
	}
	for k, o := range all {
		together := o.From().Sub(i.From()).Abs() < simultaneousWithin && o.To().Sub(i.To()).Abs() < simultaneousWithin
		isAlike := o.Kind == i.Kind && o.Node == i.Node && o.Bounded == i.Bounded && o.DelayS == i.DelayS
		if together && isAlike && o.Mild == i.Mild && len(o.Peers) > 0 {
			all[k].Peers = xslices.SortedSet(slices.Concat(o.Peers, i.Peers))
			return all
		}
	}
	return append(all, i)
}

// beginImpairment records an impairment from now on, and returns it. Table.mu must be held.
func (row *Row) beginImpairment(s Subject) *world.Impairment {
	i := &world.Impairment{Kind: s.Kind, Node: s.Node, Client: s.Client, Mild: s.Mild, Halts: s.Halts}
	i.FromS, i.ToS = row.table.now().Seconds(), notEnded
	if s.Peer != 0 {
		i.Peers = []world.NodeID{s.Peer}
	}
	if s.Kind != "" {
		row.impairments = append(row.impairments, i)
	}
	return i
}

// endImpairment ends an impairment now, unless it is nil. tb.mu must be held.
func (tb *Table) endImpairment(i *world.Impairment) {
	if i != nil {
		i.ToS = tb.now().Seconds()
	}
}

// Inject injects the fault, without waiting for its condition, and reports whether it remains active. A
// fault that has failed halfway does so like any other. s must be new, and known is the evidence of the
// condition. The fault is interrupted if it still waits at the deadline.
func (row *Row) Inject(s *Scope, known Evidence, deadline world.Time) (_ Evidence, lasts bool, _ error) {
	called := s.Now()
	row.table.locked(func() {
		row.state = rowApplying
		row.record.AtS = called.Seconds()
	})
	f := UnwrapWhen(row.Fault)
	s.row, s.choices = row, new(choices)
	row.began, row.deadline = called, deadline
	applied, err := s.inject(f)
	nodes := disturbedNodes(s.Target, f, applied, s.choices)
	lasts = applied.Skipped == "" && row.For > 0
	resolved := row.resolvedFault()
	named, description := describe(s.Target, resolved, s.choices)

	row.table.locked(func() {
		if applied.Skipped != "" && len(row.impairments) > 0 {
			applied = WithoutEffect("abandoned: %s", applied.Skipped)
		}
		row.state = rowActive
		row.record.Named, row.record.Description = named, description
		row.record.AtS = row.began.Seconds()
		row.record.WaitedS = row.began.Sub(called).Seconds()
		row.record.Nodes = nodes
		if row.resolved != nil {
			row.record.Resolved = Text(resolved)
		}
		AddEvidence(&row.record, known.Merge(applied), err)
	})
	row.table.Poll()
	if !lasts {
		err = JoinErrors(err, row.Heal(s.Proc))
	}
	return applied, lasts, err
}

// resolvedFault returns the fault of the entry, with the choice that it has made.
func (row *Row) resolvedFault() Fault {
	if row.resolved == nil {
		return row.Fault
	}
	if conditional, waits := row.Fault.(When); waits {
		conditional.Fault = row.resolved
		return conditional
	}
	return row.resolved
}

// Length returns the time from the return of Inject until the fault is due to be healed.
func (row *Row) Length() time.Duration {
	if TraitsOf(row.Fault)&WaitsWithinDuration != 0 {
		return max(0, row.For-time.Duration(row.Record().WaitedS*float64(time.Second)))
	}
	return row.For
}

// Heal ends an active fault. It undoes the effects, starts the nodes that no other fault keeps down, and
// then runs the cleanups. It returns their errors, which the record also has. It does nothing if
// the fault is not active.
func (row *Row) Heal(p world.Proc) (errs error) {
	var isActive bool
	row.table.locked(func() {
		isActive = row.state == rowActive
		if isActive {
			row.state = rowHealing
		}
	})
	if !isActive {
		return nil
	}
	evidence, errs := row.undoAll()
	for _, cleanup := range row.cleanups {
		e, err := cleanup(p)
		evidence, errs = evidence.Merge(e), JoinErrors(errs, err)
	}
	row.table.locked(func() { row.end(evidence, errs) })
	return errs
}

// undoAll undoes the effects of the fault, and ends its outages. It blocks no proc.
func (row *Row) undoAll() (Evidence, error) {
	row.table.pollNodes()
	evidence, undoErr := row.undo(func(Subject) bool { return true })
	if row.For > 0 { // the effects of any other fault were only its means
		evidence = evidence.Merge(row.talliedEvidence())
	}
	restarted, restartErr := row.endOutages()
	return evidence.Merge(restarted), JoinErrors(undoErr, restartErr)
}

// end records the end of the fault. Table.mu must be held.
func (row *Row) end(e Evidence, err error) {
	row.state = rowEnded
	row.record.HealS = row.table.now().Seconds()
	AddEvidence(&row.record, e, err)
}

// Conclude ends a pending fault without injecting it.
func (row *Row) Conclude(e Evidence) {
	row.table.locked(func() { row.end(e, nil) })
}

// AddError adds an error to the record of the fault.
func (row *Row) AddError(err error) {
	row.table.locked(func() { AddEvidence(&row.record, Evidence{}, err) })
}

// EndAll ends all faults, and corrects the wall clocks. The records have the errors.
func (tb *Table) EndAll(p world.Proc) {
	for _, row := range tb.begun() {
		_ = row.Heal(p)
		_, _ = row.undoAll() // its injection may not have returned
	}
	tb.correctClocks()
	tb.endAftereffects(func(a *Aftereffect) bool { return a.UntilHealed })
}

// NewRecord returns the record of a fault that has not begun.
func NewRecord(f Fault, step, entry int) world.FaultRecord {
	variant := VariantOf(f)
	return world.FaultRecord{Kind: FamilyOf(variant), Variant: variant, Step: step, Entry: entry, Fault: Text(f)}
}

// NoEntry is the world.FaultRecord.Entry of a fault that a step has injected by itself.
const NoEntry = -1

// RecordStop adds the record of an action that is no Fault, and explains the next stops of the nodes by it.
func (tb *Table) RecordStop(r world.FaultRecord, nodes []world.NodeID) {
	r.Kind, r.Entry = FamilyOf(r.Variant), NoEntry
	r.AtS = tb.now().Seconds()
	row := &Row{table: tb, record: r}
	tb.locked(func() {
		row.end(Evidence{TookEffect: true}, nil)
		tb.rows = append(tb.rows, row)
		for _, n := range nodes {
			tb.outages = append(tb.outages, &outage{owner: row, node: n, outlasts: true, announced: true})
		}
	})
	for _, n := range xslices.Difference(nodes, target.UpOnly(tb.target, nodes)) {
		tb.stopped(n, target.StopRequested)
	}
}

// MarkEvicted records that the fault asks PD to keep the leaders off a store.
func (s *Scope) MarkEvicted(store world.NodeID) {
	tb := s.row.table
	tb.locked(func() { tb.evicted = xslices.SortedSet(append(tb.evicted, store)) })
}

// Evicted returns the stores whose evictions HealAll ends once more, because a request may have failed,
// or have arrived late.
func (tb *Table) Evicted() []world.NodeID {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return slices.Clone(tb.evicted)
}
