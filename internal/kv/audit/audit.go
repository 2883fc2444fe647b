// Package audit compares the facts that a node holds twice, such as an index and the map that it
// indexes, or a counter and the things that it counts. A missing or misplaced update makes the two
// copies differ long before a client can notice.
//
// Each component with such facts has a method Audit, which passes both copies to [Equal] or
// [AtMost]. Only simulations and tests call those methods, between two steps of the node, so they
// cost nothing in production. They must not change the node or read its disk.
package audit

import (
	"cmp"
	"fmt"
	"reflect"
)

// Kind is the kind of a [Subject].
type Kind string

// The kinds of subjects.
const (
	Region  Kind = "region"
	Store   Kind = "store"
	Segment Kind = "log segment"
)

// Subject is the object that a fact is about. The zero value is the audited node itself.
type Subject struct {
	Kind Kind
	ID   uint64
}

// Mismatch describes two copies of a fact that differ.
type Mismatch struct {
	Subject Subject
	// Text names both copies and their values.
	Text string
}

// String formats the mismatch with its subject.
func (m Mismatch) String() string {
	if m.Subject == (Subject{}) {
		return m.Text
	}
	return fmt.Sprintf("for %s %d, %s", m.Subject.Kind, m.Subject.ID, m.Text)
}

// Report collects the results of one audit. The zero value is ready for use.
type Report struct {
	// Mismatch is the first mismatch, or nil. Later ones are often its consequences.
	Mismatch *Mismatch
	// Work is the number of comparisons and visited elements, which is roughly proportional to the
	// time that the audit took.
	Work int
	// subject is the subject of the next comparisons.
	subject Subject
}

// About sets the subject of the following comparisons.
func (r *Report) About(kind Kind, id uint64) { r.subject = Subject{Kind: kind, ID: id} }

// AboutNode makes the audited node the subject of the following comparisons.
func (r *Report) AboutNode() { r.subject = Subject{} }

// Visit records that the caller has visited n elements in order to recompute a fact.
func (r *Report) Visit(n int) { r.Work += n }

// Differ reports two copies that the caller has found to differ. Each name is a noun phrase.
func (r *Report) Differ(name string, value any, otherName string, other any) {
	r.failf("%s is %v, but %s is %v", name, value, otherName, other)
}

// DifferInField is like Report.Differ for two structs, and names the first field that differs. The
// fields must be comparable.
func DifferInField[T comparable](r *Report, name string, value T, otherName string, other T) {
	a, b := reflect.ValueOf(value), reflect.ValueOf(other)
	for f := range a.Type().Fields() {
		if x, y := a.FieldByIndex(f.Index), b.FieldByIndex(f.Index); !x.Equal(y) {
			r.Differ(name+" "+f.Name, x, otherName, y)
			return
		}
	}
}

// failf records a mismatch unless there already is one.
func (r *Report) failf(format string, args ...any) {
	if r.Mismatch == nil {
		r.Mismatch = &Mismatch{Subject: r.subject, Text: fmt.Sprintf(format, args...)}
	}
}

// Equal reports a mismatch unless two copies of a fact are equal. Each name is a noun phrase.
func Equal[T comparable](r *Report, name string, value T, otherName string, other T) {
	r.Work++
	if value != other {
		r.Differ(name, value, otherName, other)
	}
}

// AtMost is like [Equal] for a copy that may lag behind the other, but must not exceed it.
func AtMost[T cmp.Ordered](r *Report, name string, value T, limitName string, limit T) {
	r.Work++
	if value > limit {
		r.failf("%s is %v, but %s is only %v", name, value, limitName, limit)
	}
}

// Zero is like [Equal] for a value that must be zero in the given situation, such as "after a step".
func Zero[T comparable](r *Report, name string, value T, situation string) {
	r.Work++
	var zero T
	if value != zero {
		r.failf("%s is %v %s, but must be %v", name, value, situation, zero)
	}
}
