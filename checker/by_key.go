package checker

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/checker/internal/register"
)

// Linearizability is local: a history is linearizable if and only if the history of each object is
// (Herlihy and Wing, 1990). Each key can therefore be checked by itself, which keeps the searches
// small and lets them run in parallel. This file groups the operations by key, and reduces the six
// kinds of register operations to three kinds of steps:
//
//	get, scan              Read
//	exists, true           Read, of any value but absent
//	put, delete            Write
//	cas or cad, swapped    Swap
//	cas or cad, refused    Read, of a value other than the expected one

// The engines represent a key's history as steps on interned values.
type (
	value = register.Value
	step  = register.KeyStep
)

// absent is the value of a key that does not exist. anything stands for a value that a step does
// not constrain, such as the expected value of an unconditional write.
const (
	absent   = register.Absent
	anything = register.Anything
)

// keyHistory holds the operations on one key.
type keyHistory struct {
	key string
	// ops holds the history indexes of the operations on the key, in ascending order.
	ops []int32
	// scans holds the history indexes of the scans that cover the key, in ascending order.
	scans []int32
	// writes is an upper bound on the number of values written to the key.
	writes int
	// values maps interned values to strings; values[absent] is unused. Like steps, it is set only
	// for keys that are inspected in detail. During the main pass, a loader builds this data for
	// one key at a time, to limit memory use.
	values []string
	// steps holds the key's steps in history order.
	steps []step
}

// loader builds the steps of one key at a time, reusing its buffers.
type loader struct {
	h   Operations
	buf OpBuffer
	// interner numbers the values of the current key. Each key has its own numbers.
	interner interner
	steps    []step
}

// load returns the steps of a key and the strings of its values. Both are valid until the next
// call.
func (l *loader) load(k *keyHistory) (steps []step, values []string) {
	l.interner.reset(k.writes)
	l.steps = slices.Grow(l.steps[:0], len(k.ops)+len(k.scans))
	intern := l.interner.intern
	// The point operations and the scans are merged in history order.
	scans := k.scans
	for _, i := range k.ops {
		for ; len(scans) > 0 && scans[0] < i; scans = scans[1:] {
			l.appendScanStep(k.key, scans[0])
		}
		o := l.h.At(int(i), &l.buf)
		st, ok := pointStep(o, i, intern)
		if ok {
			l.steps = append(l.steps, st)
		}
	}
	for _, i := range scans {
		l.appendScanStep(k.key, i)
	}
	return l.steps, l.interner.names
}

// appendScanStep appends the step for a scan's read of a key in its range.
func (l *loader) appendScanStep(key string, index int32) {
	o := l.h.At(int(index), &l.buf)
	st := step{Call: o.Invoke, Ret: o.Return, Op: index, Expect: anything, Kind: register.Read, Certain: true}
	at, found := slices.BinarySearchFunc(o.Pairs, key, func(kv KV, key string) int {
		return strings.Compare(kv.Key, key)
	})
	if found {
		st.Value = l.interner.intern(o.Pairs[at].Value)
	}
	l.steps = append(l.steps, st)
}

// loadSteps fills in k.values and k.steps.
func (k *keyHistory) loadSteps(h Operations) {
	l := loader{h: h}
	k.steps, k.values = l.load(k)
}

// splitHistory holds a history grouped by key.
type splitHistory struct {
	// keys is sorted by key.
	keys []*keyHistory
	// scanViolations holds the violations of the ScanForm property, one for each malformed scan.
	scanViolations []Violation
	// anySucceeded reports whether any operation has the outcome Ok.
	anySucceeded bool
	// opsChecked is the number of operations that may have had an effect or have a response.
	opsChecked int
	// malformed is the error of the first invalid operation. If it is set, the other fields are
	// incomplete.
	malformed error
}

// splitRegisters is split for a history that has only operations on registers.
func splitRegisters(h Operations) *splitHistory {
	return split(h, (*Op).validateRegisterOp, true /* registers */)
}

// split groups the operations by key. If registers is set, operations that have neither an effect
// nor a response are omitted. Otherwise each key is a general object, and no operation is omitted.
func split(h Operations, validate func(*Op) error, registers bool) *splitHistory {
	s := &splitHistory{}
	var names interner

	// The interner numbers keys from 1 in order of appearance, so the number of a key is its
	// position in s.keys until that slice is sorted.
	names.reset(initialKeys)
	lookup := func(key string) *keyHistory {
		n := int(names.intern(key))
		if n > len(s.keys) {
			s.keys = append(s.keys, &keyHistory{key: key})
		}
		return s.keys[n-1]
	}

	var scans []int32
	for i, o := range Each(h) {
		s.malformed = validate(o)
		if s.malformed != nil {
			return s
		}
		s.anySucceeded = s.anySucceeded || o.Outcome == Ok
		// A silent operation neither changes a register nor reports its current value.
		silent := o.Outcome == Failed || (o.Outcome == Unknown && isRead(o)) || o.Kind.Historical()
		if !silent {
			s.opsChecked++
		}
		if registers && o.Kind == Scan {
			scans = append(scans, int32(i))
			for _, kv := range o.Pairs {
				lookup(kv.Key)
			}
			continue
		}
		// The key is registered even if the operation is omitted, so that scans cover it.
		k := lookup(o.Key)
		if registers && silent {
			continue
		}
		k.ops = append(k.ops, int32(i))
		if o.Kind == Put || o.Kind == CAS {
			k.writes++
		}
	}

	slices.SortFunc(s.keys, func(a, b *keyHistory) int { return strings.Compare(a.key, b.key) })
	// Scans are added last, because a scan also reads the keys that only later operations mention.
	for _, i := range scans {
		s.addScan(h.At(int(i), nil), i)
	}
	return s
}

// pointStep converts a single-key operation to a step. ok is false if the operation constrains
// nothing.
func pointStep(o *Op, index int32, intern func(string) value) (st step, ok bool) {
	// A write of unknown outcome may take effect at any later time, even if its client has given
	// up.
	st = step{Call: o.Invoke, Ret: o.Return, Op: index, Expect: anything, Certain: o.Outcome == Ok}
	if !st.Certain {
		st.Ret = Never
	}
	if o.isConditional() {
		st.Expect = absent
		if o.Expect != nil {
			st.Expect = intern(*o.Expect)
		}
	}

	switch {
	case o.Kind == Put:
		st.Kind = register.Write
		st.Value = intern(o.Value)
	case o.Kind == Delete:
		st.Kind = register.Write
	case o.Kind == Get, st.Certain && !o.Swapped:
		// A conditional write that did not swap is a read of the value that made it fail.
		st.Kind = register.Read
		switch {
		case o.FoundOnly():
			st.Value = anything
			st.Expect = absent
		case o.ReadUnknown:
			st.Value = anything
		case o.Found:
			st.Value = intern(o.Read)
		}
	case o.Kind == CAS:
		st.Kind = register.Swap
		st.Value = intern(o.Value)
	case st.Expect != absent: // a conditional delete
		st.Kind = register.Swap
	case st.Certain:
		// A conditional delete of an absent key changes nothing, so it is a read of the absence.
		st.Kind = register.Read
		st.Expect = anything
	default:
		return st, false
	}
	return st, true
}

// addScan records a scan as a read of each known key in its range. This is sound whether or not the
// system's scans are atomic across keys. A scan that reached its limit does not cover keys after
// the last key it returned.
func (s *splitHistory) addScan(o *Op, index int32) {
	if o.Outcome != Ok {
		return
	}
	if problem := ScanFormViolation(o); problem != "" {
		s.scanViolations = append(s.scanViolations, Violation{
			Check:   ScanForm,
			Ops:     []Op{*o},
			Message: o.label() + " " + o.formatInterval() + " " + problem,
		})
		return
	}

	from, _ := slices.BinarySearchFunc(s.keys, o.Start, func(k *keyHistory, key string) int {
		return strings.Compare(k.key, key)
	})
	for _, k := range s.keys[from:] {
		if !o.covers(k.key) {
			break
		}
		k.scans = append(k.scans, index)
	}
}

// ScanFormViolation returns how the result of a scan violates ScanForm, or "".
func ScanFormViolation(o *Op) string {
	if o.Limit > 0 && len(o.Pairs) > o.Limit {
		return fmt.Sprintf("returned %d pairs, more than its limit", len(o.Pairs))
	}
	for i, kv := range o.Pairs {
		switch {
		case kv.Key < o.Start || (o.End != "" && kv.Key >= o.End):
			return fmt.Sprintf("returned %s, which is outside its range", KeyName(kv.Key))
		case i > 0 && kv.Key == o.Pairs[i-1].Key:
			return fmt.Sprintf("returned %s twice", KeyName(kv.Key))
		case i > 0 && kv.Key < o.Pairs[i-1].Key:
			return fmt.Sprintf("returned %s after %s", KeyName(kv.Key), KeyName(o.Pairs[i-1].Key))
		}
	}
	return ""
}
