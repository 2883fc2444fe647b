package workloads

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"ordeal/checker"
)

// The store has no lists, sets or counters. These workloads build them as its users do: an object is the value of a
// key, changed by a read and a compare-and-swap. The history records the change as a whole: done if a swap was, of
// unknown outcome if that of a swap is, and else without effect.

// The models of package checker/objects.
const (
	modelAppend  = "append"
	modelSet     = "set"
	modelCounter = "counter"
)

// objectSeparator stands between elements. No element has one.
const objectSeparator = " "

const (
	// objectWritePct is how many percent of what a client does are changes; the rest is reading.
	objectWritePct = 45
	// objectRetiredPct is how many read a retired key.
	objectRetiredPct = 3
	// objectSwapsMax bounds how often a client tries to swap for one change: others may be faster each time.
	objectSwapsMax = 8
	// objectRotateMax is after how many operations a key is retired at the latest: whoever reads an object reads all
	// of it.
	objectRotateMax = 120
)

// errContended ends a change that lost every compare-and-swap.
var errContended = NoEffect(errors.New("too much contention: others swapped first each time"))

func lists(c *Ctx) {
	c.objects("/a", checker.Append, appended)
}

func appended(old, element string) string {
	if old == "" {
		return element
	}
	return old + objectSeparator + element
}

func sets(c *Ctx) {
	c.objects("/s", checker.Add, func(old, element string) string {
		all := []string{element}
		if old != "" {
			all = append(all, strings.Split(old, objectSeparator)...)
		}
		slices.Sort(all)
		return strings.Join(slices.Compact(all), objectSeparator)
	})
}

func counters(c *Ctx) {
	c.objects("/n", checker.Increment, func(old, _ string) string {
		n, err := strconv.ParseInt(old, 10, 64)
		if err != nil && old != "" {
			return old // no client wrote that: a read will report it
		}
		return strconv.FormatInt(n+1, 10)
	})
}

type objectClient struct {
	hotSet
	kind    checker.OpKind
	changed func(old, element string) string
}

// newObjectSet returns hot keys that hold objects, which are retired sooner than registers.
func (c *Ctx) newObjectSet(dir string) hotSet {
	h := c.newHotSet(dir)
	h.rotateAfter = min(h.rotateAfter, objectRotateMax)
	return h
}

// objects works on a few hot objects below dir.
func (c *Ctx) objects(dir string, kind checker.OpKind, changed func(old, element string) string) {
	o := &objectClient{hotSet: c.newObjectSet(dir), kind: kind, changed: changed}
	c.loop(o.step)
}

func (o *objectClient) step() {
	key, _ := o.use(o.Rand.IntN(len(o.slots)))
	d := o.roll()
	switch {
	case d.in(objectRetiredPct) && len(o.Keys.retired) > 0:
		o.getRetired()
	case d.in(objectWritePct) && !o.reads():
		o.change(key)
	default:
		o.get(key)
	}
}

// change makes one change to an object, whatever it takes.
func (o *objectClient) change(key string) {
	element := o.newValue(0, 0)
	if o.kind == checker.Increment {
		element = "1"
	}
	op := o.begin(checker.Op{Kind: o.kind, Key: key, Value: element})
	old, err := o.read(key)
	for swaps := 0; err == nil; swaps++ {
		if swaps == objectSwapsMax {
			err = errContended
			break
		}
		var swap Swap
		swap, err = o.requestSwap(key, old, o.changed(old.Value, element))
		if err != nil || swap.Swapped {
			break
		}
		if swap.Seen != nil {
			old = *swap.Seen
		} else {
			old, err = o.read(key)
		}
	}
	o.end(op, err)
}

// read reads an object that is to be changed. If that fails, nothing has been changed.
func (o *objectClient) read(key string) (Value, error) {
	v, err := o.requestGet(key)
	return v, NoEffect(err)
}

// sawContents records what a read saw, as the model of the workload has it.
func (c *Ctx) sawContents(op *checker.Op, v Value) {
	op.Found = v.Found
	switch {
	case c.Model != modelAppend && c.Model != modelSet:
		op.Read = short(v.Value)
	case v.Found:
		op.Items = strings.Split(v.Value, objectSeparator)
	}
}
