// Package linear decides in O(n log n) time whether the history of one register is linearizable.
//
// The general problem is NP-complete (Gibbons and Korach, Testing shared memories, 1997). It is
// easy if every value is written once and every failed swap returns the value that it observed. The
// source of each read and the value replaced by each swap are then known, so the steps decompose
// into chains, each of which is contiguous in any linearization.
//
//  1. collect.go finds the steps that wrote, read and replaced each value. A write of unknown
//     outcome whose value was observed took effect. Any other such write can be ordered last, and
//     is omitted.
//  2. chain.go builds the chains. A chain consists of a write that depends on no value, its reads,
//     the swap of its value, the reads of the new value, and so on. Let first be the earliest
//     return of its steps and last the latest call. If first < last, the chain occupies the
//     register throughout [first, last] and is called a zone. Zones must not overlap, and no other
//     step can take effect inside one. Any other chain can be linearized at one instant in its
//     window [last, first] and is called an item. Reads of absent and deletes are also items. A
//     window that starts or ends inside a zone is clipped at the zone's boundary.
//  3. sweep.go orders the four kinds of items around the four kinds of zones. Only whether the key
//     is absent before and after each of them matters. A sweep over time places each item as late
//     as possible, or earlier if that excludes no linearization.
//  4. exit.go handles conditional deletes of unknown outcome, which may have deleted the key if it
//     held the expected value. The sweep assumes such a delete where it needs one, but does not try
//     every combination. If the sweep fails and such a delete could matter, the history is
//     undecided.
//
// For example, a put of 1 during [0, 2] and a read of 1 during [8, 9] form a chain with first = 2
// and last = 8. The key must hold 1 throughout [2, 8], so the chain is a zone. A put of 2 during
// [4, 5] would have to take effect inside that zone, and the history fails. A put of 2 during
// [4, 12] is an item whose window is clipped to [8, 12].
//
// Zones are due to Gibbons and Korach. Chains of swaps are used by Rystsov's and Redpanda's
// checkers. The treatment of deletes and unknown outcomes is specific to this package.
//
// No result depends on this reasoning alone. A history passes only with an order that the
// independent register.Verifier has accepted, and package checker has porcupine confirm the
// counterexample of every history that fails. A history that this package cannot decide never
// passes.
package linear

import (
	"errors"
	"fmt"

	"ordeal/checker/internal/register"
)

// ErrUndecided means that this algorithm cannot decide the history. The other errors wrap it.
var (
	ErrUndecided = errors.New("undecided")
	// ErrDuplicateValue means that two steps write the same value, so a read does not identify its
	// writer.
	ErrDuplicateValue = fmt.Errorf("%w: a value is written twice", ErrUndecided)
	// ErrIndeterminateDelete means that the result depends on whether a conditional delete of
	// unknown outcome took effect.
	ErrIndeterminateDelete = fmt.Errorf("%w: result depends on a conditional delete with an unknown outcome",
		ErrUndecided)
)

// Checker checks one key at a time and reuses its buffers, which take 70 to 90 bytes per step. The
// zero value is ready to use.
type Checker struct {
	// steps is the input of the running Check, and nil between calls.
	steps []register.KeyStep
	// values is indexed by interned value.
	values []valueInfo
	// heads holds the writes that depend on no value, including those of unknown outcome, in
	// reverse step order.
	heads []int32
	// appliedCount is the number of values that were certainly written.
	appliedCount int
	// next initially links each read of a value to the following read. After buildChains, it links
	// each step of a chain to the following step.
	next []int32
	// zones is sorted by time once sortAndClip has run.
	zones []zone
	// items is sorted by the start of the windows once sortAndClip has run.
	items []item
	// slots maps each step to the item whose window starts at the step's call, or to the zone that
	// ends at that call. An entry is i+1 for items[i], -(i+1) for zones[i], and 0 if there is
	// neither.
	slots []int32
	// late holds the items that have no entry in slots.
	late []item
	// spareZones is the buffer into which sort copies zones.
	spareZones []zone
	// spareItems is the buffer into which sort copies items.
	spareItems []item
	// order is the linearization so far, as indexes into steps.
	order []int32
	// verifier checks order independently before Check accepts it.
	verifier register.Verifier
	// unknownDeletes holds the conditional deletes of unknown outcome.
	unknownDeletes []int32
	// exits holds, for each value, the earliest path to absent that those deletes enable.
	exits map[register.Value]exit
	sweep
}

// Check decides whether steps are linearizable. The steps must be sorted by call (see
// register.Sort), and every interned value in them must be less than the values argument. Check
// does not modify the steps. It returns an error if it cannot decide.
func (c *Checker) Check(steps []register.KeyStep, values int) (linearizable bool, err error) {
	c.steps = steps
	defer func() { c.steps = nil }()
	sound, unique := c.collect(values)
	if !unique {
		return false, ErrDuplicateValue
	}
	if !sound {
		return false, nil
	}

	// Each stage returns false if it finds a contradiction.
	if ok := c.markObservedWrites(); !ok {
		return false, nil
	}
	c.findExits()
	if ok := c.buildChains(); !ok {
		return false, nil
	}
	if ok := c.sortAndClip(); !ok {
		return false, nil
	}
	if ok := c.orderItems(); !ok {
		if c.unknownDeleteMatters() {
			err = ErrIndeterminateDelete
		}
		return false, err
	}
	if err := c.verifier.Verify(steps, c.order); err != nil {
		return false, fmt.Errorf("internal error in package linear: invalid linearization: %w", err)
	}
	return true, nil
}

// Order returns the linearization found by the last successful Check, as indexes into its steps.
// Steps that did not take effect are omitted. The slice is valid until the next Check.
func (c *Checker) Order() []int32 { return c.order }
