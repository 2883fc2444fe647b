package linear

import (
	"cmp"
	"slices"
	"sort"

	"ordeal/checker/internal/register"
	"ordeal/world"
)

// zone is a chain that must occupy the register throughout [from, to].
type zone struct {
	from world.Time
	to   world.Time
	// head is the first step of the chain.
	head int32
	// exitValue is the final value of the chain if that value has an exit (see the exit type), and
	// Absent otherwise.
	exitValue register.Value
	// needsAbsent is set if the chain starts with a swap that expects the key to be absent.
	needsAbsent bool
	// leavesAbsent is set if the chain ends with a conditional delete.
	leavesAbsent bool
}

// class categorizes an item by the state that it requires and the state that it leaves.
type class uint8

const (
	// absentRead requires the key to be absent and leaves it absent. It is either a read that found
	// the key absent, or a chain that starts and ends with an absent key.
	absentRead class = iota
	// deleter applies in any state and leaves the key absent. It is either a delete, or a chain
	// that ends with a conditional delete.
	deleter
	// creator requires an absent key and leaves a value.
	creator
	// overwriter applies in any state and leaves a value.
	overwriter
	// classes is the number of classes.
	classes = iota
)

// item is a step or chain that can be linearized at a single instant in the window [from, to].
type item struct {
	from world.Time
	to   world.Time
	// ref is the index of a step, or -1 minus the index of the first step of a chain.
	ref int32
	// exitValue is the final value of a chain if that value has an exit, and Absent otherwise.
	exitValue register.Value
	class     class
}

// chainSpan summarizes the steps of a chain so far.
type chainSpan struct {
	// first is the earliest return time.
	first world.Time
	// last is the latest call time.
	last world.Time
	// at is the index of the step with that latest call.
	at int32
}

// add extends the span by a group of steps. ret is the group's earliest return time, call is its
// latest call time, and at is the index of the step with that call. add returns false if a step of
// the group returned before a preceding step of the chain was invoked.
func (s *chainSpan) add(ret, call world.Time, at int32) bool {
	in := ret >= s.last
	s.first = min(s.first, ret)
	if call > s.last {
		s.last = call
		s.at = at
	}
	return in
}

// buildChains converts all chains to zones and items. It returns false if a step of a chain
// returned before a preceding step was invoked, or if swaps expect each other's values in an
// unreachable cycle.
func (c *Checker) buildChains() bool {
	walked := 0
	for k := len(c.heads) - 1; k >= 0; k-- {
		if !c.values[c.steps[c.heads[k]].Value].applied {
			continue
		}
		n, ok := c.buildChain(c.heads[k])
		if !ok {
			return false
		}
		walked += n
	}
	return walked == c.appliedCount
}

// buildChain links and adds the chain that starts at step head, and returns the number of values in
// it.
func (c *Checker) buildChain(head int32) (values int, ok bool) {
	w := &c.steps[head]
	all := chainSpan{first: w.Ret, last: w.Call, at: head}
	v := w.Value
	end := head
	// Each iteration appends the reads of v and then the swap that replaced v. end is the last step
	// that has been linked.
	for {
		values++
		info := &c.values[v]
		if info.reads != none {
			inOrder := all.add(info.readRet, c.steps[info.lastRead].Call, info.lastRead)
			if !inOrder {
				return values, false
			}
			c.next[end] = info.reads
			end = info.lastRead
		}
		if info.consumer == none {
			break
		}
		s := &c.steps[info.consumer]
		inOrder := all.add(s.Ret, s.Call, info.consumer)
		if !inOrder {
			return values, false
		}
		c.next[end] = info.consumer
		end = info.consumer
		v = s.Value
		if v == register.Absent {
			break
		}
	}

	c.next[end] = none
	needsAbsent := w.Kind == register.Swap
	leavesAbsent := v == register.Absent
	exitValue := register.Absent
	if len(c.exits) > 0 && !leavesAbsent {
		if _, ok := c.exits[v]; ok {
			exitValue = v
		}
	}
	if all.first < all.last {
		c.zones = append(c.zones, zone{
			from:         all.first,
			to:           all.last,
			head:         head,
			exitValue:    exitValue,
			needsAbsent:  needsAbsent,
			leavesAbsent: leavesAbsent,
		})
		c.slots[all.at] = -int32(len(c.zones))
		return values, true
	}

	class := overwriter
	switch {
	case needsAbsent && leavesAbsent:
		class = absentRead
	case leavesAbsent:
		class = deleter
	case needsAbsent:
		class = creator
	}
	c.addItem(all.at, item{from: all.last, to: all.first, ref: -1 - head, exitValue: exitValue, class: class})
	return values, true
}

// addItem adds an item whose window starts at the call time of the step with the given index. No
// other item may use that step.
func (c *Checker) addItem(at int32, it item) {
	c.items = append(c.items, it)
	c.slots[at] = int32(len(c.items))
}

// sortAndClip sorts zones and items, and clips the windows of the items to exclude the zones. It
// returns false if two zones overlap or a window becomes empty.
func (c *Checker) sortAndClip() bool {
	c.sort()
	for i := 1; i < len(c.zones); i++ {
		if c.zones[i].from < c.zones[i-1].to {
			return false
		}
	}

	z := 0
	for i := range c.items {
		it := &c.items[i]
		for z < len(c.zones) && c.zones[z].to <= it.from {
			z++
		}
		if z == len(c.zones) {
			break
		}
		if c.zones[z].from < it.from {
			it.from = c.zones[z].to
		}
		it.to = c.clampOutsideZones(z, it.to, toZoneStart)
		if it.from > it.to {
			return false
		}
	}
	c.takeExits()
	return true
}

// sort orders items by the start of their windows, and zones by their end, which is also the order
// of their starts if none overlap. No comparisons are needed: each window starts, and each zone
// ends, with the call of a distinct step, and the steps are sorted by call.
func (c *Checker) sort() {
	items := slices.Grow(c.spareItems[:0], len(c.items))
	zones := slices.Grow(c.spareZones[:0], len(c.zones))
	for _, n := range c.slots {
		switch {
		case n > 0:
			items = append(items, c.items[n-1])
		case n < 0:
			zones = append(zones, c.zones[-n-1])
		}
	}
	c.items, c.spareItems = items, c.items
	c.zones, c.spareZones = zones, c.zones
	c.mergeLate()
}

// mergeLate merges c.late into the sorted items. The windows of late items need not start at the
// call of a distinct step, so these items are sorted by comparison.
func (c *Checker) mergeLate() {
	if len(c.late) == 0 {
		return
	}
	slices.SortStableFunc(c.late, func(a, b item) int { return cmp.Compare(a.from, b.from) })
	i := len(c.items) - 1
	l := len(c.late) - 1
	c.items = append(c.items, c.late...)
	// Merging from the back needs no second buffer.
	for to := len(c.items) - 1; l >= 0; to-- {
		if i >= 0 && c.items[i].from > c.late[l].from {
			c.items[to] = c.items[i]
			i--
		} else {
			c.items[to] = c.late[l]
			l--
		}
	}
	c.late = c.late[:0]
}

// direction is the way in which a time leaves a zone.
type direction bool

const (
	toZoneStart direction = false
	toZoneEnd   direction = true
)

// clampOutsideZones returns t, unless t lies inside a zone at index z or later. In that case it
// returns the start or the end of that zone.
func (c *Checker) clampOutsideZones(z int, t world.Time, way direction) world.Time {
	k := c.zoneAfter(z, t)
	switch {
	case k == len(c.zones) || c.zones[k].from >= t:
		return t
	case way == toZoneEnd:
		return c.zones[k].to
	default:
		return c.zones[k].from
	}
}

// nearZones is the number of zones that zoneAfter checks one by one.
const nearZones = 4

// zoneAfter returns the index of the first zone at z or later that ends after t. It checks the
// zones near z first, since most windows are short.
func (c *Checker) zoneAfter(z int, t world.Time) int {
	for near := min(z+nearZones, len(c.zones)); z < near; z++ {
		if c.zones[z].to > t {
			return z
		}
	}
	// An exponential search bounds the distance, and a binary search finds the zone.
	step := 1
	for z+step <= len(c.zones) && c.zones[z+step-1].to <= t {
		z += step
		step *= 2
	}
	return z + sort.Search(min(step-1, len(c.zones)-z), func(i int) bool { return c.zones[z+i].to > t })
}
