package linear

import (
	"ordeal/checker/internal/register"
	"ordeal/internal/heap"
	"ordeal/world"
)

// entry is an item that has not been ordered yet. Its fields are copied from the item.
type entry struct {
	ref       int32
	exitValue register.Value
}

// sweep is the state of the sweep over time.
type sweep struct {
	// pending holds the items whose window has started, by class, keyed by the end of the window.
	pending [classes]heap.Heap[world.Time, entry]
	// absent reports whether the key is currently absent.
	absent bool
	// exitValue is the current value of the key if that value has an exit, and Absent otherwise.
	exitValue register.Value
}

// orderItems orders the items and zones. It returns false if it finds no valid order.
//
// Events at the same instant are processed in this order: window starts, window ends, zone start.
func (c *Checker) orderItems() bool {
	for k := range c.pending {
		c.pending[k] = c.pending[k][:0]
	}
	c.absent = true
	c.exitValue = register.Absent
	items := c.items
	zones := c.zones
	for {
		// Find the pending window that ends first. due stays at classes if none ever ends.
		earliest := register.Never
		due := classes
		for k := range c.pending {
			if q := c.pending[k]; len(q) > 0 && q[0].Key < earliest {
				earliest = q[0].Key
				due = k
			}
		}
		switch {
		case len(items) > 0 && items[0].from <= earliest && (len(zones) == 0 || items[0].from <= zones[0].from):
			c.startWindow(items[0])
			items = items[1:]
		case len(zones) > 0 && zones[0].from < earliest:
			if !c.emitZone(zones[0]) {
				return false
			}
			zones = zones[1:]
		case due == classes:
			return true // only unneeded deletes of unknown outcome remain
		default:
			if ok := c.endWindow(class(due), earliest); !ok {
				return false
			}
		}
	}
}

// startWindow handles the start of an item's window.
func (c *Checker) startWindow(it item) {
	e := entry{ref: it.ref, exitValue: it.exitValue}
	if it.class == absentRead && c.absent {
		c.emit(e)
		return
	}
	c.pending[it.class].Push(it.to, 0, e)
}

// endWindow handles the end of the window of the first pending item of class k, which must be
// ordered now.
func (c *Checker) endWindow(k class, now world.Time) bool {
	switch k {
	case absentRead: // pending only while the key is not absent
		return c.makeAbsent(now)
	case deleter:
		c.flushCreators(now)
		c.emitAll(overwriter)
		c.emitDeleter()
		return true
	case creator:
		if !c.absent && !c.makeAbsent(now) {
			return false
		}
		c.emitCreator(now)
	case overwriter:
		c.flushCreators(now)
		exitValue := c.emitNext(overwriter)
		c.setPresent(exitValue)
	}
	return true
}

// emitZone appends a zone to the order. It returns false if the zone requires an absent key and the
// key cannot be made absent.
func (c *Checker) emitZone(z zone) bool {
	if z.needsAbsent {
		if !c.absent && !c.makeAbsent(z.from) {
			return false
		}
	} else {
		c.flushCreators(z.from)
		c.emitAll(overwriter)
	}
	c.emitChain(z.head)
	if z.leavesAbsent {
		c.setAbsent()
	} else {
		c.setPresent(z.exitValue)
	}
	return true
}

// makeAbsent makes the key absent, or returns false. It prefers an exit from the current value,
// which consumes no item. Otherwise it uses a deleter, preceded by all pending overwriters, whose
// values are then never observed.
func (c *Checker) makeAbsent(now world.Time) bool {
	switch {
	case c.tryExit(now):
	case len(c.pending[deleter]) == 0:
		return false
	default:
		c.emitAll(overwriter)
		c.emitDeleter()
	}
	return true
}

// emitDeleter emits the pending deleter whose window ends first. There must be one.
func (c *Checker) emitDeleter() {
	exitValue := c.emitNext(deleter)
	c.takeExit(exitValue)
	c.setAbsent()
}

// setAbsent records that the key is absent and emits all pending reads of absent.
func (c *Checker) setAbsent() {
	c.absent = true
	c.exitValue = register.Absent
	c.emitAll(absentRead)
}

// setPresent records that the key holds a value. exitValue is that value if the value has an exit,
// and Absent otherwise.
func (c *Checker) setPresent(exitValue register.Value) {
	c.absent = false
	c.exitValue = exitValue
}

// flushCreators emits pending creators while the key is absent or can take an exit. It is called
// before the current state is overwritten.
func (c *Checker) flushCreators(now world.Time) {
	c.tryExit(now)
	for c.absent && len(c.pending[creator]) > 0 {
		c.emitCreator(now)
	}
}

// emitCreator emits the first pending creator, and takes the exit from its value if one is
// available.
func (c *Checker) emitCreator(now world.Time) {
	exitValue := c.emitNext(creator)
	c.setPresent(exitValue)
	c.tryExit(now)
}

// tryExit makes the key absent if an exit from its current value is available, and reports whether
// it did.
func (c *Checker) tryExit(now world.Time) bool {
	if c.absent || c.exitValue == register.Absent || c.exits[c.exitValue].from > now {
		return false
	}
	c.takeExit(c.exitValue)
	c.setAbsent()
	return true
}

// emitAll emits all pending items of class k, in no particular order. The caller must ensure that
// the current state allows them, and must update that state.
func (c *Checker) emitAll(k class) {
	for _, e := range c.pending[k] {
		exitValue := c.emit(e.Value)
		if k == absentRead {
			c.takeExit(exitValue)
		}
	}
	c.pending[k] = c.pending[k][:0]
}

// emitNext emits the pending item of class k whose window ends first, and returns its exitValue.
func (c *Checker) emitNext(k class) (exitValue register.Value) {
	e := c.pending[k].Pop()
	return c.emit(e)
}

// emit appends an item to the order and returns its exitValue.
func (c *Checker) emit(e entry) (exitValue register.Value) {
	if e.ref >= 0 {
		c.order = append(c.order, e.ref)
	} else {
		c.emitChain(-1 - e.ref)
	}
	return e.exitValue
}

// emitChain appends the steps of the chain that starts at head to the order.
func (c *Checker) emitChain(head int32) {
	order := c.order
	for i := head; i != none; i = c.next[i] {
		order = append(order, i)
	}
	c.order = order
}
