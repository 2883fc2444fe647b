package fault

import (
	"maps"
	"slices"
	"time"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// HealAll sets each wall clock to the true time, because a correct system may bound the offsets of its
// clocks. That moves some clocks back, and another correct system may then wait until they have passed
// the latest time that any has shown. The wait can last for hours, so Table.AdvanceClocks skips it.

// wallClocks holds the state of the wall clocks of a run. Table.mu guards it.
type wallClocks struct {
	// offsets holds the offset of each node's clock from the true time, which AdvanceClocks moves too.
	offsets map[world.NodeID]time.Duration
	// latest is the latest time that any clock had shown at its last jump.
	latest world.Time
	// owner is the fault that has made the last jump.
	owner *Row
	// correctedAt is when HealAll corrected the clocks. It is 0 if a clock has jumped since.
	correctedAt world.Time
	// exits counts the times that a node has stopped by itself since then.
	exits int
}

// refusedStartsMin is the number of such exits that suggests a refusal to run with a clock that was set back.
const refusedStartsMin = 3

// JumpWallClock moves the wall clock of a node. Only Table.EndAll corrects it.
func (s *Scope) JumpWallClock(n world.NodeID, by time.Duration) error {
	row := s.row
	row.table.locked(func() { row.table.clocks.owner = row })
	return row.table.moveWallClock(n, by)
}

// moveWallClock moves the wall clock of a node, and records its offset.
func (tb *Table) moveWallClock(n world.NodeID, by time.Duration) error {
	tb.locked(func() {
		c := &tb.clocks
		if c.offsets == nil {
			c.offsets = map[world.NodeID]time.Duration{}
		}
		c.latest = max(c.latest, tb.now().Add(c.offsets[n]))
		c.offsets[n] += by
		c.correctedAt = 0
	})
	return target.Capability[target.WallClocks](tb.target).JumpWallClock(n, by)
}

// correctClocks sets each wall clock to the true time.
func (tb *Table) correctClocks() {
	var offsets map[world.NodeID]time.Duration
	tb.locked(func() { offsets = maps.Clone(tb.clocks.offsets) })
	for _, n := range slices.Sorted(maps.Keys(offsets)) {
		if offsets[n] != 0 {
			_ = tb.moveWallClock(n, -offsets[n]) // fails only without a process, and the next one has the offset
		}
	}
	tb.locked(func() {
		if tb.clocks.correctedAt == 0 {
			tb.clocks.correctedAt, tb.clocks.exits = tb.now(), 0
		}
	})
}

// HasSetBackClocks reports whether nemesis.HealAll has set the wall clocks behind a time that one of them had
// shown, and AdvanceClocks has not been called since.
func (tb *Table) HasSetBackClocks() bool {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return tb.clocks.correctedAt != 0 && tb.clocks.latest > tb.clocks.correctedAt
}

// AdvanceClocks moves all wall clocks past the latest time that any has shown, and records them as
// impaired for as long as they were behind it. Call it before blaming a healed system for a lack of
// progress. It does nothing, and returns false, unless HasSetBackClocks is true.
func (tb *Table) AdvanceClocks() bool {
	if !tb.HasSetBackClocks() {
		return false
	}
	nodes := slices.Concat(target.PDsOf(tb.target), target.StoresOf(tb.target))
	var lead time.Duration
	tb.locked(func() {
		c, now := &tb.clocks, tb.now()
		if c.correctedAt == 0 { // a concurrent call was first
			return
		}
		for _, n := range nodes {
			i := c.owner.beginImpairment(Subject{Kind: world.ClockChanged, Node: n})
			i.FromS, i.ToS = c.correctedAt.Seconds(), min(now, c.latest).Seconds()
			growDelay(i, c.latest.Sub(c.correctedAt))
		}
		lead, c.latest, c.correctedAt = c.latest.Sub(now), 0, 0
	})
	if lead > 0 {
		for _, n := range nodes {
			_ = target.Capability[target.WallClocks](tb.target).JumpWallClock(n, lead) // as in correctClocks
		}
	}
	return true
}

// pollClocks advances the clocks before nodes that keep exiting are blamed for a crash loop.
func (tb *Table) pollClocks() {
	var exits int
	tb.locked(func() { exits = tb.clocks.exits })
	if exits >= refusedStartsMin {
		tb.AdvanceClocks()
	}
}
