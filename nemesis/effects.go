package nemesis

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A fault changes its target only through the functions of this file and of outages.go, which enter
// each change in the run's Table. Whatever a fault has not undone by itself is undone when it ends, even
// if its apply has failed, was skipped or was interrupted. All of them take the target of that apply.
//
// The target keeps some effects apart, such as two holds of messages, and returns a function that ends
// each; see impair. Others change one state, such as that of a link. The table combines those; see share.

// subject identifies what an effect changes.
type subject struct {
	// kind is "" for a change that impairs nothing.
	kind world.ImpairmentKind
	// node is 0 if the effect has none, or may hit any. peer is the receiver of a link, or 0.
	node, peer world.NodeID
	client     int
	// mild becomes world.Impairment.Mild.
	mild bool
	// halts becomes world.Impairment.Halts.
	halts bool
	// aspect, which must be comparable, distinguishes subjects whose other fields are equal.
	aspect any
}

// effect is a change of the target that has not been undone.
type effect struct {
	subject
	owner      *faultRow
	impairment *world.Impairment
	// value is the argument of share.
	value any
	// undo may be nil.
	undo func() (Evidence, error)
}

// rowOf returns the fault whose apply has received t.
func rowOf(t target.Target) *faultRow { return capability[*faultRow](t) }

func (row *faultRow) enter(e *effect) {
	row.table.locked(func() {
		e.owner = row
		e.impairment = row.beginImpairment(e.subject)
		row.effects = append(row.effects, e)
		row.table.shared[e.subject] = append(row.table.shared[e.subject], e)
	})
}

// remove removes an effect from the table, and reports whether it was there. tb.mu must be held.
func (tb *Table) remove(e *effect) bool {
	if !slices.Contains(e.owner.effects, e) {
		return false
	}
	e.owner.effects = xslices.Without(e.owner.effects, e)
	tb.shared[e.subject] = xslices.Without(tb.shared[e.subject], e)
	return true
}

// effectsOn returns the active effects on a subject, oldest first.
func (tb *Table) effectsOn(s subject) []*effect {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return slices.Clone(tb.shared[s])
}

// undo undoes the fault's effects on the matching subjects, oldest first.
func (row *faultRow) undo(match func(subject) bool) (all Evidence, errs error) {
	var effects []*effect
	row.table.locked(func() { effects = xslices.Filter(row.effects, func(e *effect) bool { return match(e.subject) }) })
	for _, e := range effects {
		evidence, err := row.table.undo(e)
		all, errs = all.merge(evidence), joinErrors(errs, err)
	}
	return all, errs
}

// undo undoes an effect, unless that has been done.
func (tb *Table) undo(e *effect) (evidence Evidence, err error) {
	defer tb.lock(e.subject)()
	var wasActive bool
	tb.locked(func() { wasActive = tb.remove(e) })
	if !wasActive {
		return evidence, nil
	}
	if e.undo != nil {
		evidence, err = e.undo()
	}
	tb.locked(func() { tb.endImpairment(e.impairment) })
	return evidence, err
}

// undoKind undoes all effects of a kind that the fault has had so far.
func undoKind(t target.Target, kind world.ImpairmentKind) {
	_, _ = rowOf(t).undo(func(s subject) bool { return s.kind == kind }) // fails only for a node that is gone
}

// impair records an effect on some nodes, which may be AnyNode. undo, unless it is nil, is called once
// when the fault ends, and returns the effect's evidence. The fault may call end to do that earlier.
func impair(
	t target.Target, kind world.ImpairmentKind, nodes []world.NodeID, undo func() Evidence,
) (end func() Evidence) {
	row := rowOf(t)
	own := new(int) // no other effect has these subjects
	for i, n := range nodes {
		e := &effect{subject: subject{kind: kind, node: n, aspect: own}}
		if i == 0 && undo != nil {
			e.undo = func() (Evidence, error) { return undo(), nil }
		}
		row.enter(e)
	}
	return func() Evidence {
		evidence, _ := row.undo(func(s subject) bool { return s.aspect == own })
		return evidence
	}
}

// impairNode is like impair, for one node and an effect whose evidence is the count that stop returns.
func impairNode(
	t target.Target, kind world.ImpairmentKind, n world.NodeID, u unit, stop func() uint64,
) (end func() Evidence) {
	return impair(t, kind, []world.NodeID{n}, func() Evidence {
		rowOf(t).count(u, stop())
		return Evidence{}
	})
}

// afterHeal registers a function that runs when the fault ends, after its effects are undone. Unlike an
// undo, it may send commands and wait. If it fails, HealAll must be able to repair the cluster.
func afterHeal(t target.Target, cleanup func(world.Proc) (Evidence, error)) {
	row := rowOf(t)
	row.cleanups = append(row.cleanups, cleanup)
}

// share makes v the fault's contribution to the state of a subject. It calls set with the contributions
// of all faults, now and when that of this fault ends. done is called after the latter.
func share[V any](t target.Target, s subject, v V, set func(all []V) error, done func()) error {
	row := rowOf(t)
	defer row.table.lock(s)()
	update := func() error {
		return set(xslices.Map(row.table.effectsOn(s), func(e *effect) V { return e.value.(V) }))
	}
	if own := xslices.Find(row.table.effectsOn(s), func(e *effect) bool { return e.owner == row }); own != nil {
		own.value = v
		return update()
	}
	row.enter(&effect{subject: s, value: v, undo: func() (Evidence, error) {
		defer done()
		return Evidence{}, update()
	}})
	return update()
}

// shareSwitch is like share, for a subject that is either impaired or not. It calls begin unless another
// fault has impaired the subject. When the fault ends, it calls end, whose argument reports whether the
// subject must recover.
func shareSwitch(t target.Target, s subject, begin func() error, end func(isLast bool) Evidence) error {
	row := rowOf(t)
	defer row.table.lock(s)()
	earlier := row.table.effectsOn(s)
	if slices.ContainsFunc(earlier, func(e *effect) bool { return e.owner == row }) {
		return nil
	}
	row.enter(&effect{subject: s, undo: func() (Evidence, error) { return end(len(row.table.effectsOn(s)) == 0), nil }})
	if len(earlier) > 0 {
		return nil
	}
	return begin()
}

// recordSize lets set record the size of the fault's active effect on a subject.
func recordSize(t target.Target, s subject, set func(*world.Impairment)) {
	row := rowOf(t)
	row.table.locked(func() {
		for _, e := range row.effects {
			if e.subject == s {
				set(e.impairment)
			}
		}
	})
}

// recordDelay records that all impairments of a kind that the fault has had so far only delay or
// shift their nodes, by at most the given time.
func recordDelay(t target.Target, kind world.ImpairmentKind, delay time.Duration) {
	row := rowOf(t)
	row.table.locked(func() {
		for _, i := range row.impairments {
			if i.Kind == kind {
				growDelay(i, delay)
			}
		}
	})
}

// growDelay bounds an impairment by a delay, or by a longer one that it has had before.
func growDelay(i *world.Impairment, delay time.Duration) {
	i.Bounded, i.DelayS = true, max(i.DelayS, delay.Seconds())
}

// unit is something that effects count as their evidence, as in "3 messages dropped".
type unit struct{ noun, verb string }

var (
	droppedMessages = unit{"message", "dropped"}
	lateMessages    = unit{"message", "delayed"}
	heldPackets     = unit{"packet", "delayed"}
	diskOperations  = unit{"disk operation", "delayed, stalled or failed"}
)

type tally struct {
	unit
	count uint64
}

// count adds n to the fault's tally of a unit, and returns the sum.
func (row *faultRow) count(u unit, n uint64) uint64 {
	row.table.mu.Lock()
	defer row.table.mu.Unlock()
	i := slices.IndexFunc(row.tallies, func(t tally) bool { return t.unit == u })
	if i < 0 {
		i = len(row.tallies)
		row.tallies = append(row.tallies, tally{unit: u})
	}
	row.tallies[i].count += n
	return row.tallies[i].count
}

// meter reads a counter of the target, and returns a function that adds its growth to the fault's tally.
func meter(t target.Target, u unit, read func() uint64) (done func()) {
	before := read()
	return func() { rowOf(t).count(u, max(before, read())-before) } // a counter vanishes with its node
}

// talliedEvidence describes the tallies. The fault has taken effect if any is positive.
func (row *faultRow) talliedEvidence() (all Evidence) {
	row.table.mu.Lock()
	defer row.table.mu.Unlock()
	for _, t := range row.tallies {
		all = all.merge(Evidence{TookEffect: t.count > 0, Text: phrase.Plural(t.count, t.noun) + " " + t.verb})
	}
	return all
}

func cutLink(t target.Target, from, to world.NodeID) {
	links := capability[target.Links](t)
	done := meter(t, droppedMessages, func() uint64 { return links.MessagesCut(from, to) })
	cut := func() error {
		links.Cut(from, to)
		return nil
	}
	_ = shareSwitch(t, subject{kind: world.LinksCut, node: from, peer: to}, cut, func(isLast bool) Evidence {
		if isLast {
			links.Uncut(from, to)
		}
		done()
		return Evidence{}
	})
}

// uncutAll undoes the fault's cuts between first and second, in both directions.
func uncutAll(t target.Target, first, second []world.NodeID) {
	joins := func(a, b world.NodeID) bool { return slices.Contains(first, a) && slices.Contains(second, b) }
	_, _ = rowOf(t).undo(func(s subject) bool {
		return s.kind == world.LinksCut && (joins(s.node, s.peer) || joins(s.peer, s.node))
	})
}

// delayLink sets the fault's delay of the link from one node to another. The longest delay of all faults
// applies.
func delayLink(t target.Target, from, to world.NodeID, late time.Duration) {
	links := capability[target.Latencies](t)
	set := func(all []time.Duration) error {
		links.Delay(from, to, slices.Max(append(all, 0)))
		return nil
	}
	done := meter(t, lateMessages, func() uint64 { return links.MessagesDelayed(from, to) })
	link := subject{kind: world.LinksDegraded, node: from, peer: to}
	_ = share(t, link, late, set, done)
	recordSize(t, link, func(i *world.Impairment) { growDelay(i, late) })
}

// degradeLinks degrades all links of some nodes. It replaces an earlier call for the same nodes, and the
// fault must not make one for others before restoreLinks.
func degradeLinks(t target.Target, nodes []world.NodeID, f world.LinkFault) error {
	links := capability[target.Links](t)
	owner := linkOwner(VariantOf(rowOf(t).Fault) + " " + strconv.Itoa(rowOf(t).id))
	restore := func(bool) Evidence {
		done := links.RestoreLinks(string(owner)) // has no more effects after the first node
		return withEffect("%d messages lost, %d duplicated, %d reordered, %d replayed, %d delayed",
			done.Lost, done.Duplicated, done.Reordered, done.Replayed, done.Delayed).onlyIf(done != world.LinkEffects{})
	}
	for _, n := range nodes {
		all := subject{kind: world.LinksDegraded, node: n, aspect: owner}
		_ = shareSwitch(t, all, noChange, restore)
		recordSize(t, all, func(i *world.Impairment) {
			growDelay(i, f.Delay)
			i.LossPercent = max(i.LossPercent, f.Loss)
		})
		if err := links.DegradeLinks(string(owner), n, f); err != nil {
			return err
		}
	}
	return nil
}

// linkOwner is the aspect of the effects of degradeLinks. It consists of the variant of their fault
// and the ID of its row.
type linkOwner string

func (o linkOwner) variant() string {
	variant, _, _ := strings.Cut(string(o), " ")
	return variant
}

// noChange is the begin of a shareSwitch whose caller changes the target itself.
func noChange() error { return nil }

// restoreLinks undoes degradeLinks, and returns its evidence.
func restoreLinks(t target.Target) Evidence {
	evidence, _ := rowOf(t).undo(func(s subject) bool {
		_, ok := s.aspect.(linkOwner)
		return ok
	})
	return evidence
}

// holdMessages holds the selected messages until the hold is released or the fault ends.
func holdMessages(t target.Target, what target.MessageSelector) target.MessageHold {
	hold := capability[target.Internals](t).HoldMessages(what)
	end := impairNode(t, world.LinksDegraded, what.Store, heldPackets, func() uint64 {
		caught, _ := hold.Caught()
		hold.Release()
		return caught
	})
	return target.MessageHold{Caught: hold.Caught, Release: func() { end() }}
}

// impairDisk adds a fault to the disk of a node. A node that stops because of it stays down until the fault
// ends.
func impairDisk(t target.Target, n world.NodeID, f world.DiskFault) error {
	disks := capability[target.Disks](t)
	mayStop := f.CausesErrors() && !f.Low
	if has[target.Processes](t) { // a process has no reserved space, and may give up on a stalled disk
		mayStop = f.CausesErrors() || f.Stalls
	}
	if mayStop {
		addRisk(t, risk{nodes: []world.NodeID{n}, causes: []target.StopCause{target.StopByItself}, keepsDown: true})
		addRisk(t, risk{nodes: []world.NodeID{n}, causes: []target.StopCause{target.StopOfSurvivor}, outlasts: true})
	}
	set := func(all []world.DiskFault) error {
		var combined world.DiskFault
		for _, f := range all {
			combined = combined.With(f)
		}
		return disks.InjectDiskFault(n, combined)
	}
	done := meter(t, diskOperations, func() uint64 { return disks.DiskOperationsAffected(n) })
	disk := subject{kind: world.DiskImpaired, node: n}
	err := share(t, disk, f, set, done)
	recordSize(t, disk, func(i *world.Impairment) {
		growDelay(i, f.Slow)
		i.Bounded = !f.CausesErrors() && !f.Stalls
		i.Halts = f.Stalls && !f.CausesErrors()
		i.LowSpace = f == world.DiskFault{Low: true}
	})
	return err
}
