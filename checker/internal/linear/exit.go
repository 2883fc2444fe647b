package linear

import (
	"slices"

	"ordeal/checker/internal/register"
	"ordeal/world"
)

// An exit is a sequence of steps of unknown outcome that may have taken the key from a given value
// to absent. It is either a conditional delete, or a swap to an unobserved value that itself has an
// exit.
type exit struct {
	// from is the latest call on the path.
	from world.Time
	// step is the first step of the path.
	step int32
	// next is the value that step writes. The path continues with the exit of that value.
	next register.Value
}

// findExits finds the earliest available exit of each value. Writes of unknown outcome whose value
// has an exit become deleters.
func (c *Checker) findExits() {
	clear(c.exits)
	if len(c.unknownDeletes) > 0 && c.exits == nil {
		c.exits = map[register.Value]exit{}
	}
	for _, i := range c.unknownDeletes {
		s := &c.steps[i]
		path := exit{from: s.Call, step: i, next: register.Absent}
		// Extend the path backward through swaps that may or may not have taken effect.
		v := s.Expect
		for {
			added := c.addExit(v, path)
			if !added {
				break
			}
			w := c.values[v].writer
			s := &c.steps[w]
			if c.values[v].applied || s.Kind != register.Swap || s.Expect == register.Absent {
				break
			}
			path = exit{from: max(path.from, s.Call), step: w, next: v}
			v = s.Expect
		}
	}
	for _, i := range c.unknownDeletes {
		c.addDeleters(i)
	}
}

// addExit records an exit from v and returns true, unless v has an earlier exit, was never written
// or was certainly replaced.
func (c *Checker) addExit(v register.Value, path exit) bool {
	if info := &c.values[v]; info.writer == none || info.consumer != none {
		return false
	}
	if old, ok := c.exits[v]; ok && old.from <= path.from {
		return false
	}
	c.exits[v] = path
	return true
}

// addDeleters follows the expected value of a conditional delete of unknown outcome back to an
// unconditional write. If it is also unknown whether that write took effect, the write is added as
// a deleter, at most once.
func (c *Checker) addDeleters(condDelete int32) {
	v := c.steps[condDelete].Expect
	// The bound ends the walk if swaps expect each other's values in a cycle.
	for hops := 0; hops < len(c.exits); hops++ {
		path, ok := c.exits[v]
		if !ok || c.values[v].applied {
			return
		}
		i := c.values[v].writer
		w := &c.steps[i]
		if w.Kind == register.Write {
			if !c.values[v].addedAsDeleter {
				c.values[v].addedAsDeleter = true
				c.late = append(c.late, item{
					from:      max(path.from, w.Call),
					to:        register.Never,
					ref:       i,
					exitValue: v,
					class:     deleter,
				})
			}
			return
		}
		v = w.Expect
	}
}

// takeExits turns an overwriter into a deleter if an exit from its value is available within its
// window. Taking the exit leaves the key absent, which never rules out a linearization.
func (c *Checker) takeExits() {
	if len(c.exits) == 0 {
		return
	}
	c.items = slices.DeleteFunc(c.items, func(it item) bool {
		if it.class != overwriter || it.exitValue == register.Absent {
			return false
		}
		from := c.clampOutsideZones(0, max(it.from, c.exits[it.exitValue].from), toZoneEnd)
		if from > it.to {
			return false
		}
		it.class = deleter
		it.from = from
		c.late = append(c.late, it)
		return true
	})
	c.mergeLate()
}

// takeExit appends the steps of the exit from v to the order. It does nothing if v is Absent.
func (c *Checker) takeExit(v register.Value) {
	for v != register.Absent {
		path := c.exits[v]
		c.order = append(c.order, path.step)
		v = path.next
	}
}

// unknownDeleteMatters reports whether an omitted conditional delete of unknown outcome could
// affect the result. That is the case if the delete's expected value was written and not replaced
// by another step, and the delete was invoked before the return of the last step that found the key
// absent.
func (c *Checker) unknownDeleteMatters() bool {
	var until world.Time
	for i := range c.steps {
		if s := &c.steps[i]; s.ObservedAbsent() {
			until = max(until, s.Ret)
		}
	}
	for _, i := range c.unknownDeletes {
		s := &c.steps[i]
		if info := &c.values[s.Expect]; info.writer != none && info.consumer == none && s.Call <= until {
			return true
		}
	}
	return false
}
