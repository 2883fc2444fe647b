package linear

import (
	"slices"

	"ordeal/checker/internal/register"
	"ordeal/world"
)

// none is the invalid step index.
const none = -1

// valueInfo holds the steps that concern one value.
type valueInfo struct {
	// writer is the step that wrote the value, or none.
	writer int32
	// consumer is the step that replaced the value, or none.
	consumer int32
	// reads is the first read of the value in call order, or none. Checker.next links each read to
	// the following read.
	reads int32
	// lastRead is the last read of the value. It is valid only if there is a first one.
	lastRead int32
	// readRet is the earliest return of the reads.
	readRet world.Time
	// applied reports that the writer certainly took effect.
	applied bool
	// addedAsDeleter reports that the writer, whose outcome is unknown, has been added as a
	// deleter.
	addedAsDeleter bool
}

// collect fills in c.values and adds the items that are not chains. The result sound is true if no
// contradiction was found. The result unique is true if no value is written twice; if unique is
// false, sound is meaningless.
func (c *Checker) collect(values int) (sound, unique bool) {
	c.reset(values)
	sound = true
	// The steps are visited backward, so that prepending each read keeps the lists in call order.
	for i := int32(len(c.steps)) - 1; i >= 0; i-- {
		s := &c.steps[i]
		if s.Kind != register.Read && s.Value != register.Absent {
			info := &c.values[s.Value]
			if info.writer != none {
				return false, false
			}
			info.writer = i
			info.applied = s.Certain
			if s.Certain {
				c.appliedCount++
			}
			if s.Kind == register.Write || s.Expect == register.Absent {
				c.heads = append(c.heads, i)
			}
		}
		switch {
		case s.Kind == register.Read:
			possible := c.addRead(i, s)
			sound = sound && possible
		case s.Kind == register.Swap && s.Expect == register.Absent:
			if s.Value == register.Absent && s.Certain {
				c.addItem(i, item{from: s.Call, to: s.Ret, ref: i, class: absentRead})
			}
		case s.Kind == register.Swap && s.Certain:
			info := &c.values[s.Expect]
			sound = sound && info.consumer == none
			info.consumer = i
		case s.Kind == register.Swap && s.Value == register.Absent:
			c.unknownDeletes = append(c.unknownDeletes, i)
		case s.Value == register.Absent:
			c.addItem(i, item{from: s.Call, to: s.Ret, ref: i, class: deleter})
		}
	}
	return sound, true
}

// reset preallocates the buffers at their maximum size, since growing them incrementally would
// double the allocations.
func (c *Checker) reset(values int) {
	c.appliedCount = 0
	c.values = slices.Grow(c.values[:0], values)[:values]
	for v := range c.values {
		c.values[v] = valueInfo{writer: none, consumer: none, reads: none, readRet: register.Never}
	}

	c.next = slices.Grow(c.next[:0], len(c.steps))[:len(c.steps)]
	c.slots = slices.Grow(c.slots[:0], len(c.steps))[:len(c.steps)]
	clear(c.slots)
	c.order = slices.Grow(c.order[:0], len(c.steps))
	chains := 0
	others := 0
	for i := range c.steps {
		s := &c.steps[i]
		switch {
		case s.Value == register.Absent:
			others++
		case s.Kind == register.Write, s.Kind == register.Swap && s.Expect == register.Absent:
			chains++
		}
	}

	c.heads = slices.Grow(c.heads[:0], chains)
	c.items = slices.Grow(c.items[:0], chains+others)
	c.late = c.late[:0]
	c.zones = c.zones[:0]
	c.unknownDeletes = c.unknownDeletes[:0]
}

// addRead adds a read. It returns false for a conditional step that observed its expected value but
// did not swap.
func (c *Checker) addRead(i int32, s *register.KeyStep) bool {
	if s.Value == register.Absent {
		c.addItem(i, item{from: s.Call, to: s.Ret, ref: i, class: absentRead})
		return s.Expect != s.Value
	}
	info := &c.values[s.Value]
	if info.reads == none {
		info.lastRead = i
	}
	c.next[i] = info.reads
	info.reads = i
	info.readRet = min(info.readRet, s.Ret)
	return s.Expect != s.Value
}

// markObservedWrites marks a write of unknown outcome as having taken effect if its value was
// observed. If such a write is a swap, it observed its expected value in turn, so the marking
// propagates backward. markObservedWrites returns false if an observed value was never written, or
// if a value was replaced twice.
func (c *Checker) markObservedWrites() bool {
	for v := range c.values {
		info := &c.values[v]
		observed := info.reads != none || info.consumer != none
		if info.applied || v == int(register.Absent) || !observed {
			continue
		}
		for {
			if info.writer == none {
				return false
			}
			if info.applied {
				break
			}
			info.applied = true
			c.appliedCount++
			w := &c.steps[info.writer]
			if w.Kind != register.Swap || w.Expect == register.Absent {
				break
			}
			seen := &c.values[w.Expect]
			if seen.consumer != none {
				return false
			}
			seen.consumer = info.writer
			info = seen
		}
	}
	return true
}
