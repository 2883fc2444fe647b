package fault

import (
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// The target keeps some effects apart, such as two holds of messages, and returns a function that ends
// each; see Scope.Impair. Others change one state, such as that of a link. The table combines those; see Scope.Share.

// Subject identifies what an effect changes.
type Subject struct {
	// Kind is "" for a change that impairs nothing.
	Kind world.ImpairmentKind
	// Node is 0 if the effect has none, or may hit any. peer is the receiver of a link, or 0.
	Node, Peer world.NodeID
	Client     int
	// Mild becomes world.Impairment.Mild.
	Mild bool
	// Halts becomes world.Impairment.Halts.
	Halts bool
	// Aspect, which must be comparable, distinguishes subjects whose other fields are equal.
	Aspect any
}

// effect is a change of the target that has not been undone.
type effect struct {
	Subject
	owner      *Row
	impairment *world.Impairment
	// value is the argument of Share.
	value any
	// undo may be nil.
	undo func() (Evidence, error)
}

// Enter records an effect on a subject. undo, unless it is nil, is called when the fault ends, and returns
// the effect's evidence.
func (s *Scope) Enter(sub Subject, undo func() Evidence) {
	e := &effect{Subject: sub}
	if undo != nil {
		e.undo = func() (Evidence, error) { return undo(), nil }
	}
	s.row.enter(e)
}

// IsAffected reports whether any fault has an active effect on a subject.
func (s *Scope) IsAffected(sub Subject) bool { return len(s.row.table.effectsOn(sub)) > 0 }

// Undo undoes the fault's effects on the matching subjects, and returns their evidence.
func (s *Scope) Undo(match func(Subject) bool) Evidence {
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

func (row *Row) enter(e *effect) {
	row.table.locked(func() {
		e.owner = row
		e.impairment = row.beginImpairment(e.Subject)
		row.effects = append(row.effects, e)
		row.table.shared[e.Subject] = append(row.table.shared[e.Subject], e)
	})
}

// remove removes an effect from the table, and reports whether it was there. tb.mu must be held.
func (tb *Table) remove(e *effect) bool {
	if !slices.Contains(e.owner.effects, e) {
		return false
	}
	e.owner.effects = xslices.Without(e.owner.effects, e)
	tb.shared[e.Subject] = xslices.Without(tb.shared[e.Subject], e)
	return true
}

// effectsOn returns the active effects on a subject, oldest first.
func (tb *Table) effectsOn(s Subject) []*effect {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return slices.Clone(tb.shared[s])
}

// undo undoes the fault's effects on the matching subjects, oldest first.
func (row *Row) undo(match func(Subject) bool) (all Evidence, errs error) {
	var effects []*effect
	row.table.locked(func() { effects = xslices.Filter(row.effects, func(e *effect) bool { return match(e.Subject) }) })
	for _, e := range effects {
		evidence, err := row.table.undo(e)
		all, errs = all.Merge(evidence), JoinErrors(errs, err)
	}
	return all, errs
}

// undo undoes an effect, unless that has been done.
func (tb *Table) undo(e *effect) (evidence Evidence, err error) {
	defer tb.lock(e.Subject)()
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
	s.Undo(func(sub Subject) bool { return sub.Kind == kind })
}

// Impair records an effect on some nodes, which may be AnyNode. undo, unless it is nil, is called once
// when the fault ends, and returns the effect's evidence. The fault may call end to do that earlier.
func (s *Scope) Impair(kind world.ImpairmentKind, nodes []world.NodeID, undo func() Evidence) (end func() Evidence) {
	own := new(int) // no other effect has these subjects
	for _, n := range nodes {
		s.Enter(Subject{Kind: kind, Node: n, Aspect: own}, undo)
		undo = nil // the first effect has it
	}
	return func() Evidence { return s.Undo(func(sub Subject) bool { return sub.Aspect == own }) }
}

// ImpairNode is like Impair, for one node and an effect whose evidence is the count that stop returns.
func (s *Scope) ImpairNode(
	kind world.ImpairmentKind, n world.NodeID, u Unit, stop func() uint64,
) (end func() Evidence) {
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
func (s *Scope) Share[V any](sub Subject, v V, set func(all []V) error, done func()) error {
	row := s.row
	defer row.table.lock(sub)()
	update := func() error {
		return set(xslices.Map(row.table.effectsOn(sub), func(e *effect) V { return e.value.(V) }))
	}
	if own := xslices.Find(row.table.effectsOn(sub), func(e *effect) bool { return e.owner == row }); own != nil {
		own.value = v
		return update()
	}
	row.enter(&effect{Subject: sub, value: v, undo: func() (Evidence, error) {
		defer done()
		return Evidence{}, update()
	}})
	return update()
}

// ShareSwitch is like Share, for a subject that is either impaired or not. It calls begin unless another
// fault has impaired the subject. When the fault ends, it calls end, whose argument reports whether the
// subject must recover.
func (s *Scope) ShareSwitch(sub Subject, begin func() error, end func(isLast bool) Evidence) error {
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
func (s *Scope) recordSize(sub Subject, set func(*world.Impairment)) {
	row := s.row
	row.table.locked(func() {
		for _, e := range row.effects {
			if e.Subject == sub {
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

// Unit is something that effects count as their evidence, as in "3 messages dropped".
type Unit struct{ Noun, Verb string }

// The units of common effects.
var (
	DroppedMessages = Unit{"message", "dropped"}
	lateMessages    = Unit{"message", "delayed"}
	heldPackets     = Unit{"packet", "delayed"}
	diskOperations  = Unit{"disk operation", "delayed, stalled or failed"}
)

// Count adds n to the fault's tally of a unit, and returns the sum. The tallies are part of its evidence.
func (s *Scope) Count(u Unit, n uint64) uint64 {
	row := s.row
	row.table.mu.Lock()
	defer row.table.mu.Unlock()
	if !slices.Contains(row.units, u) {
		row.units = append(row.units, u)
	}
	row.tallies[u] += n
	return row.tallies[u]
}

// meter reads a counter of the target, and returns a function that adds its growth to the fault's tally.
func (s *Scope) meter(u Unit, read func() uint64) (done func()) {
	before := read()
	return func() { s.Count(u, max(before, read())-before) } // a counter vanishes with its node
}

// talliedEvidence describes the tallies. The fault has taken effect if any is positive.
func (row *Row) talliedEvidence() (all Evidence) {
	row.table.mu.Lock()
	defer row.table.mu.Unlock()
	for _, u := range row.units {
		n := row.tallies[u]
		all = all.Merge(Evidence{TookEffect: n > 0, Text: phrase.Plural(n, u.Noun) + " " + u.Verb})
	}
	return all
}

// NoChange is the begin of a ShareSwitch whose caller changes the target itself.
func NoChange() error { return nil }
