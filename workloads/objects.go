package workloads

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"ordeal/checker"
	"ordeal/workloads/internal/padding"
)

// These workloads build lists, sets and counters as an application would. An object is the value of
// a key. It is updated by the server's append or increment if there is one, and otherwise by a read
// and a compare-and-swap. The history records each update as one operation. The operation is ok if
// a swap succeeded, indeterminate if the outcome of a swap is unknown, and failed otherwise.

// The models of package checker/objects.
const (
	modelAppend  = "append"
	modelSet     = "set"
	modelCounter = "counter"
)

// objectSeparator separates elements. No element contains it.
const objectSeparator = " "

const (
	// objectWritePct is the percentage of operations that are updates. The rest are reads.
	objectWritePct = 45
	// objectRetiredPct is the percentage of operations that read a retired key.
	objectRetiredPct = 3
	// objectSwapsMax is the maximum number of compare-and-swap attempts for one update. A limit is
	// needed because an update may lose every race.
	objectSwapsMax = 8
	// objectRotateMax is the maximum number of operations before a key is retired. It is low
	// because every read returns the whole object.
	objectRotateMax = 120
)

// errContended is the error of an update whose compare-and-swap attempts all failed.
var errContended = NoEffect(errors.New("too much contention: every compare-and-swap attempt failed"))

// ErrNoUpdates is the error of an update for which the system has turned out to lack the calls. The
// workload then tests nothing.
var ErrNoUpdates = NoEffect(errors.New("the client supports neither this update nor CompareAndSwap"))

// lists appends unique elements to a few lists, and reads them. A read shows the order of all
// earlier appends, so it reveals a write that was lost, reordered or applied twice. If the server
// has an append of its own, the workload uses it and runs by default. Otherwise a client reads the
// list and replaces it with a compare-and-swap.
func lists(c *Ctx) { c.runObjectClient("/a") }

// appendElement returns the list old with one more element. "" is the empty list.
func appendElement(old, element string) string {
	if old == "" {
		return element
	}
	return old + objectSeparator + element
}

// sets adds elements to a few sets, and reads them. A read must contain every element whose
// addition was acknowledged before it began. A client adds an element with a read and a
// compare-and-swap.
func sets(c *Ctx) { c.runObjectClient("/s") }

// addElement returns the set old with one more element. A set is stored sorted and without
// duplicates.
func addElement(old, element string) string {
	all := strings.Split(appendElement(old, element), objectSeparator)
	slices.Sort(all)
	return strings.Join(slices.Compact(all), objectSeparator)
}

// counters increments a few counters, and reads them. A read reveals an increment that was lost or
// applied twice. If the server has an increment of its own, the workload uses it and runs by
// default. Otherwise a client reads the counter and replaces it with a compare-and-swap.
func counters(c *Ctx) { c.runObjectClient("/n") }

// increment returns the counter old plus 1. A counter is a decimal number, and an absent one is 0.
func increment(old, _ string) string {
	n, err := strconv.ParseInt(old, 10, 64)
	if err != nil && old != "" {
		return old // no client wrote this value; a read will report it
	}
	return strconv.FormatInt(n+1, 10)
}

var updates = map[string]struct {
	kind checker.OpKind
	// apply returns the value of an object after the update.
	apply func(old, element string) string
}{
	modelAppend:  {kind: checker.Append, apply: appendElement},
	modelSet:     {kind: checker.Add, apply: addElement},
	modelCounter: {kind: checker.Increment, apply: increment},
}

// newObjectSet returns hot keys that hold objects, which are retired sooner than registers.
func (c *Ctx) newObjectSet(dir string) hotSet {
	h := c.newHotSet(dir)
	h.rotateAfter = min(h.rotateAfter, objectRotateMax)
	return h
}

func (c *Ctx) runObjectClient(dir string) {
	h := c.newObjectSet(dir)
	c.useObjectsAtSpots(dir)
	c.loop(func() {
		key, _ := h.useRandom()
		roll := c.roll()
		switch {
		case roll.selects(objectRetiredPct) && len(c.Keys.retired) > 0:
			c.getRetired()
		case roll.selects(objectWritePct) && !c.isReadOnly():
			c.updateUniquely(key)
		default:
			c.get(key)
		}
	})
}

// updateUniquely adds a new element to a list or a set, or 1 to a counter.
func (c *Ctx) updateUniquely(key string) {
	element := c.unpaddedValue()
	if c.Model == modelCounter {
		element = "1"
	}
	c.update(key, element)
}

// useObjectsAtSpots makes the client treat the keys at spots as objects of its model, under dir.
func (c *Ctx) useObjectsAtSpots(dir string) {
	c.spotCalls = spotCalls{dir: dir, write: c.updateUniquely, read: func(key string) { c.get(key) }}
}

func (c *Ctx) update(key, element string) {
	defer c.endCall(c.beginCall(Call{Kind: callUpdate, Key: key, Value: element}))
	u := updates[c.Model]
	op := c.begin(checker.Op{Kind: u.kind, Key: key, Value: element})
	err := c.updateNatively(u.kind, key, element)
	c.noteUnsupported(callUpdate, err)
	if errors.Is(err, errors.ErrUnsupported) {
		err = c.swapUntilApplied(key, element, u.apply)
	}
	c.end(op, err)
}

// updateNatively updates an object in one request. The error wraps errors.ErrUnsupported if the
// client or the server has no such request.
func (c *Ctx) updateNatively(kind checker.OpKind, key, element string) error {
	switch {
	case c.lacks[callUpdate]:
	case kind == checker.Append && canAppend(c.Client):
		return write(c, func(ctx context.Context, kv Appender) error {
			return kv.AppendValue(ctx, key, objectSeparator+element)
		})
	case kind == checker.Increment && canIncrement(c.Client):
		return write(c, func(ctx context.Context, kv Incrementer) error { return kv.Increment(ctx, key) })
	}
	return errors.ErrUnsupported
}

// swapUntilApplied reads an object and swaps it for its updated value, until a swap succeeds. It
// stops at the first error of a swap, because repeating one that may have succeeded could apply the
// update twice.
func (c *Ctx) swapUntilApplied(key, element string, apply func(old, element string) string) error {
	old, err := c.requestGet(key)
	if err != nil {
		return NoEffect(err)
	}
	for range objectSwapsMax {
		if !maySwap(c, old) {
			return ErrNoUpdates
		}
		swap, err := c.requestSwap(key, old, apply(old.Value, element))
		c.noteUnsupported(swapCall(old), err)
		if err != nil || swap.Swapped {
			return err
		}
		// Another update came first. Continue from its value.
		if swap.Seen != nil {
			old = *swap.Seen
		} else if old, err = c.requestGet(key); err != nil {
			return NoEffect(err)
		}
	}
	return errContended
}

// recordRead records the result of a read in the form that the workload's model expects.
func (c *Ctx) recordRead(op *checker.Op, v Value) {
	op.Found = v.Found
	switch {
	case c.Model != modelAppend && c.Model != modelSet:
		op.Read = padding.Abbreviate(v.Value)
	case v.Found:
		// A list that an Appender has created starts with a separator.
		op.Items = strings.Split(strings.TrimPrefix(v.Value, objectSeparator), objectSeparator)
		c.checkAppendOrder(op)
	}
}
