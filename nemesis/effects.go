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

// The target keeps some effects apart, such as two holds of messages, and returns a function that ends
// each; see Scope.Impair. Others change one state, such as that of a link. The table combines those; see Scope.Share.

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

// Enter records an effect on a subject. undo, unless it is nil, is called when the fault ends, and returns
// the effect's evidence.
func (s *Scope) Enter(sub subject, undo func() Evidence) {
	e := &effect{subject: sub}
	if undo != nil {
		e.undo = func() (Evidence, error) { return undo(), nil }
	}
	s.row.enter(e)
}

// IsAffected reports whether any fault has an active effect on a subject.
func (s *Scope) IsAffected(sub subject) bool { return len(s.row.table.effectsOn(sub)) > 0 }

// Undo undoes the fault's effects on the matching subjects, and returns their evidence.
func (s *Scope) Undo(match func(subject) bool) Evidence {
	evidence, _ := s.row.undo(match) // fails only for a node that is gone
	return evidence
}

// Amend lets set change each impairment that the fault has recorded so far.
func (s *Scope) Amend(set func(*world.Impairment)) {
	s.row.table.locked(func() {
		for _, i := range s.row.impairments {
			set(i)
		}
	})
}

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

// UndoKind undoes all effects of a kind that the fault has had so far.
func (s *Scope) UndoKind(kind world.ImpairmentKind) {
	s.Undo(func(sub subject) bool { return sub.kind == kind })
}

// Impair records an effect on some nodes, which may be AnyNode. undo, unless it is nil, is called once
// when the fault ends, and returns the effect's evidence. The fault may call end to do that earlier.
func (s *Scope) Impair(kind world.ImpairmentKind, nodes []world.NodeID, undo func() Evidence) (end func() Evidence) {
	own := new(int) // no other effect has these subjects
	for _, n := range nodes {
		s.Enter(subject{kind: kind, node: n, aspect: own}, undo)
		undo = nil // the first effect has it
	}
	return func() Evidence { return s.Undo(func(sub subject) bool { return sub.aspect == own }) }
}

// ImpairNode is like impair, for one node and an effect whose evidence is the count that stop returns.
func (s *Scope) ImpairNode(kind world.ImpairmentKind, n world.NodeID, u unit, stop func() uint64) (end func() Evidence) {
	return s.Impair(kind, []world.NodeID{n}, func() Evidence {
		s.Count(u, stop())
		return Evidence{}
	})
}

// AfterHeal registers a function that runs when the fault ends, after its effects are undone. Unlike an
// undo, it may send commands and wait. If it fails, HealAll must be able to repair the cluster.
func (s *Scope) AfterHeal(cleanup func(world.Proc) (Evidence, error)) {
	s.row.cleanups = append(s.row.cleanups, cleanup)
}

// Share makes v the fault's contribution to the state of a subject. It calls set with the contributions
// of all faults, now and when that of this fault ends. done is called after the latter.
func (s *Scope) Share[V any](sub subject, v V, set func(all []V) error, done func()) error {
	row := s.row
	defer row.table.lock(sub)()
	update := func() error {
		return set(xslices.Map(row.table.effectsOn(sub), func(e *effect) V { return e.value.(V) }))
	}
	if own := xslices.Find(row.table.effectsOn(sub), func(e *effect) bool { return e.owner == row }); own != nil {
		own.value = v
		return update()
	}
	row.enter(&effect{subject: sub, value: v, undo: func() (Evidence, error) {
		defer done()
		return Evidence{}, update()
	}})
	return update()
}

// ShareSwitch is like share, for a subject that is either impaired or not. It calls begin unless another
// fault has impaired the subject. When the fault ends, it calls end, whose argument reports whether the
// subject must recover.
func (s *Scope) ShareSwitch(sub subject, begin func() error, end func(isLast bool) Evidence) error {
	row := s.row
	defer row.table.lock(sub)()
	earlier := row.table.effectsOn(sub)
	if slices.ContainsFunc(earlier, func(e *effect) bool { return e.owner == row }) {
		return nil
	}
	s.Enter(sub, func() Evidence { return end(!s.IsAffected(sub)) })
	if len(earlier) > 0 {
		return nil
	}
	return begin()
}

// recordSize lets set record the size of the fault's active effect on a subject.
func (s *Scope) recordSize(sub subject, set func(*world.Impairment)) {
	row := s.row
	row.table.locked(func() {
		for _, e := range row.effects {
			if e.subject == sub {
				set(e.impairment)
			}
		}
	})
}

// RecordDelay records that all impairments of a kind that the fault has had so far only delay or
// shift their nodes, by at most the given time.
func (s *Scope) RecordDelay(kind world.ImpairmentKind, delay time.Duration) {
	s.Amend(func(i *world.Impairment) {
		if i.Kind == kind {
			growDelay(i, delay)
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

// Count adds n to the fault's tally of a unit, and returns the sum. The tallies are part of its evidence.
func (s *Scope) Count(u unit, n uint64) uint64 {
	row := s.row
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
func (s *Scope) meter(u unit, read func() uint64) (done func()) {
	before := read()
	return func() { s.Count(u, max(before, read())-before) } // a counter vanishes with its node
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

func (s *Scope) CutLink(from, to world.NodeID) {
	links := s.Capability[target.Links]()
	done := s.meter(droppedMessages, func() uint64 { return links.MessagesCut(from, to) })
	cut := func() error {
		links.Cut(from, to)
		return nil
	}
	_ = s.ShareSwitch(subject{kind: world.LinksCut, node: from, peer: to}, cut, func(isLast bool) Evidence {
		if isLast {
			links.Uncut(from, to)
		}
		done()
		return Evidence{}
	})
}

// UncutAll undoes the fault's cuts between first and second, in both directions.
func (s *Scope) UncutAll(first, second []world.NodeID) {
	joins := func(a, b world.NodeID) bool { return slices.Contains(first, a) && slices.Contains(second, b) }
	s.Undo(func(sub subject) bool {
		return sub.kind == world.LinksCut && (joins(sub.node, sub.peer) || joins(sub.peer, sub.node))
	})
}

// DelayLink sets the fault's delay of the link from one node to another. The longest delay of all faults
// applies.
func (s *Scope) DelayLink(from, to world.NodeID, late time.Duration) {
	links := s.Capability[target.Latencies]()
	set := func(all []time.Duration) error {
		links.Delay(from, to, slices.Max(append(all, 0)))
		return nil
	}
	done := s.meter(lateMessages, func() uint64 { return links.MessagesDelayed(from, to) })
	link := subject{kind: world.LinksDegraded, node: from, peer: to}
	_ = s.Share(link, late, set, done)
	s.recordSize(link, func(i *world.Impairment) { growDelay(i, late) })
}

// DegradeLinks degrades all links of some nodes. It replaces an earlier call for the same nodes, and the
// fault must not make one for others before restoreLinks.
func (s *Scope) DegradeLinks(nodes []world.NodeID, f world.LinkFault) error {
	links := s.Capability[target.Links]()
	owner := s.linkOwner()
	restore := func(bool) Evidence {
		done := links.RestoreLinks(owner) // has no more effects after the first node
		return withEffect("%d messages lost, %d duplicated, %d reordered, %d replayed, %d delayed",
			done.Lost, done.Duplicated, done.Reordered, done.Replayed, done.Delayed).onlyIf(done != world.LinkEffects{})
	}
	for _, n := range nodes {
		all := subject{kind: world.LinksDegraded, node: n, aspect: owner}
		_ = s.ShareSwitch(all, noChange, restore)
		s.recordSize(all, func(i *world.Impairment) {
			growDelay(i, f.Delay)
			i.LossPercent = max(i.LossPercent, f.Loss)
		})
		if err := links.DegradeLinks(owner, n, f); err != nil {
			return err
		}
	}
	return nil
}

// linkOwner returns the name under which the fault degrades links. It is the variant and the ID of the row.
func (s *Scope) linkOwner() string { return VariantOf(s.row.Fault) + " " + strconv.Itoa(s.row.id) }

// VariantOfOwner returns the variant of the fault that has passed an owner to [target.Links.DegradeLinks].
func VariantOfOwner(owner string) string {
	variant, _, _ := strings.Cut(owner, " ")
	return variant
}

// noChange is the begin of a shareSwitch whose caller changes the target itself.
func noChange() error { return nil }

// RestoreLinks undoes degradeLinks, and returns its evidence.
func (s *Scope) RestoreLinks() Evidence {
	return s.Undo(func(sub subject) bool { return sub.aspect == s.linkOwner() })
}

// HoldMessages holds the selected messages until the hold is released or the fault ends.
func (s *Scope) HoldMessages(what target.MessageSelector) target.MessageHold {
	hold := s.Capability[target.Internals]().HoldMessages(what)
	end := s.ImpairNode(world.LinksDegraded, what.Store, heldPackets, func() uint64 {
		caught, _ := hold.Caught()
		hold.Release()
		return caught
	})
	return target.MessageHold{Caught: hold.Caught, Release: func() { end() }}
}

// ImpairDisk adds a fault to the disk of a node. A node that stops because of it stays down until the fault
// ends.
func (s *Scope) ImpairDisk(n world.NodeID, f world.DiskFault) error {
	disks := s.Capability[target.Disks]()
	mayStop := f.CausesErrors() && !f.Low
	if has[target.Processes](s.Target) { // a process has no reserved space, and may give up on a stalled disk
		mayStop = f.CausesErrors() || f.Stalls
	}
	if mayStop {
		s.AddRisk(risk{nodes: []world.NodeID{n}, causes: []target.StopCause{target.StopByItself}, keepsDown: true})
		s.AddRisk(risk{nodes: []world.NodeID{n}, causes: []target.StopCause{target.StopOfSurvivor}, outlasts: true})
	}
	set := func(all []world.DiskFault) error {
		var combined world.DiskFault
		for _, f := range all {
			combined = combined.With(f)
		}
		return disks.InjectDiskFault(n, combined)
	}
	done := s.meter(diskOperations, func() uint64 { return disks.DiskOperationsAffected(n) })
	disk := subject{kind: world.DiskImpaired, node: n}
	err := s.Share(disk, f, set, done)
	s.recordSize(disk, func(i *world.Impairment) {
		growDelay(i, f.Slow)
		i.Bounded = !f.CausesErrors() && !f.Stalls
		i.Halts = f.Stalls && !f.CausesErrors()
		i.LowSpace = f == world.DiskFault{Low: true}
	})
	return err
}
