package fault

import (
	"slices"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// An Aftereffect is an impairment that the end of its fault does not undo, such as a lost disk or a
// changed clock. The table records it for as long as a condition holds.
type Aftereffect struct {
	Subject
	owner *Row
	// Holds reports whether the subject is impaired now. It may call the target, but must not block.
	// It may become true again, as when a store finds a corrupted block late. nil means always.
	Holds func() bool
	// UntilHealed is set if HealAll undoes the aftereffect.
	UntilHealed bool
	// impairment is nil while the subject is not impaired.
	impairment *world.Impairment
}

// EndAftereffects ends the aftereffects of all faults on a subject.
func (s *Scope) EndAftereffects(sub Subject) {
	s.row.table.endAftereffects(func(a *Aftereffect) bool { return a.Subject == sub })
}

// AddAftereffect adds an aftereffect of the fault.
func (s *Scope) AddAftereffect(a Aftereffect) {
	a.owner = s.row
	tb := a.owner.table
	tb.locked(func() { tb.aftereffects = append(tb.aftereffects, &a) })
	tb.Poll()
}

// Poll updates the record of the impairments that outlast their faults. The table calls it after
// each injection, and the owner of the table should call it regularly. tb may be nil.
func (tb *Table) Poll() {
	if tb == nil {
		return
	}
	tb.pollClocks()
	var all []*Aftereffect
	tb.locked(func() { all = slices.Clone(tb.aftereffects) })
	for _, a := range all {
		holds := a.Holds == nil || a.Holds()
		tb.locked(func() { a.set(holds && slices.Contains(tb.aftereffects, a)) })
	}
}

// set begins or ends the impairment. Table.mu must be held.
func (a *Aftereffect) set(isImpaired bool) {
	switch {
	case !isImpaired:
		a.owner.table.endImpairment(a.impairment)
		a.impairment = nil
	case a.impairment == nil:
		a.impairment = a.owner.beginImpairment(a.Subject)
	}
}

func (tb *Table) endAftereffects(match func(*Aftereffect) bool) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	for _, a := range xslices.Filter(tb.aftereffects, match) {
		a.set(false)
	}
	tb.aftereffects = slices.DeleteFunc(tb.aftereffects, match)
}
