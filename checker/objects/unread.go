package objects

import (
	"math"
	"slices"
	"strconv"

	"ordeal/checker"
)

// A history in which an acknowledged update is never observed stays valid if the system has lost that
// update. An update counts as observed if one of these holds:
//   - A successful read of the whole object began after it. That is a get, a drain, or a dequeue or pop
//     that found nothing. A work queue may deliver nothing at any time, so it needs a drain.
//   - Its element was returned by the last get, a dequeue, a pop, a drain or a poll. In a work queue,
//     the element needs an ack instead.
//   - A poll has reached its offset.
//
// The rule applies to insertions, removals from sets, and increments. Registers, locks and banks need no
// final read.

// requireObserved lowers the verdict to INCONCLUSIVE if an acknowledged update of k was never observed.
func (k *keyHistory) requireObserved(object *Object) {
	seen := k.observations(slices.Contains(object.Kinds, checker.Ack))
	for _, o := range k.ops {
		isUpdate := isPut(o) || isIncrement(o) || o.Kind == checker.Remove
		if isUpdate && o.Outcome == checker.Ok && o.Client != checker.Start && !seen.accountsFor(o) {
			k.Unobserved = true
			// The reason names no operation, so that all keys share it.
			k.Lower(checker.INCONCLUSIVE, "an acknowledged %s was never observed, so it may be lost; "+
				"end the history with a successful read or drain of each key", o.Kind)
			return
		}
	}
}

// observations summarizes the successful reads of one object.
type observations struct {
	// last is the read of the whole object that began last, or nil.
	last *checker.Op
	// elements counts the returned elements that have not been matched with an insertion.
	elements map[string]int
	// offset is the highest offset that a poll has returned.
	offset int64
}

// observations returns the observations of k. needsAcks is set for a work queue.
func (k *keyHistory) observations(needsAcks bool) observations {
	seen := observations{elements: map[string]int{}, offset: math.MinInt64}
	for _, o := range k.ops {
		takes := (o.Kind == checker.Dequeue || o.Kind == checker.Pop) && !needsAcks
		switch {
		case o.Outcome != checker.Ok:
		case isGet(o), o.Kind == checker.Drain, takes && !o.Found:
			seen.last = o
			if !isGet(o) {
				seen.add(o.Items...)
			}
		case takes:
			seen.add(o.Read)
		case o.Kind == checker.Ack:
			seen.add(o.Value)
		case o.Kind == checker.Poll:
			for i := range o.Pairs {
				seen.add(o.Pairs[i].Value)
				seen.offset = max(seen.offset, polledRecord(o, i).offset)
			}
		}
	}
	if seen.last != nil && isGet(seen.last) {
		seen.add(seen.last.Items...)
	}
	return seen
}

func (s *observations) add(elements ...string) {
	for _, e := range elements {
		s.elements[e]++
	}
}

// accountsFor reports whether an update was observed. Each returned element accounts for only one
// insertion, so the updates must be passed in the order of their invocations.
func (s *observations) accountsFor(o *checker.Op) bool {
	if offset, err := strconv.ParseInt(o.Read, 10, 64); o.Kind == checker.Send && err == nil {
		return offset <= s.offset
	}
	isReturned := isPut(o) && s.elements[o.Value] > 0
	if isReturned {
		s.elements[o.Value]--
	}
	return isReturned || (s.last != nil && o.Return < s.last.Invoke)
}
