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

// refusedStartsMin is the number of such exits that suggests a refusal to run with a clock that was set back.
const refusedStartsMin = 3

// JumpWallClock moves the wall clock of a node. Only Table.EndAll corrects it.
func (s *Scope) JumpWallClock(n world.NodeID, by time.Duration) error {
	row := s.row
	row.table.locked(func() { row.table.clockOwner = row })
	return row.table.moveWallClock(n, by)
}

// moveWallClock moves the wall clock of a node, and records its offset.
func (tb *Table) moveWallClock(n world.NodeID, by time.Duration) error {
	tb.locked(func() {
		if tb.clockOffsets == nil {
			tb.clockOffsets = map[world.NodeID]time.Duration{}
		}
		tb.latestClock = max(tb.latestClock, tb.now().Add(tb.clockOffsets[n]))
		tb.clockOffsets[n] += by
		tb.correctedAt = 0
	})
	return target.Capability[target.WallClocks](tb.target).JumpWallClock(n, by)
}

// correctClocks sets each wall clock to the true time.
func (tb *Table) correctClocks() {
	var offsets map[world.NodeID]time.Duration
	tb.locked(func() { offsets = maps.Clone(tb.clockOffsets) })
	for _, n := range slices.Sorted(maps.Keys(offsets)) {
		if offsets[n] != 0 {
			_ = tb.moveWallClock(n, -offsets[n]) // fails only without a process, and the next one has the offset
		}
	}
	tb.locked(func() {
		if tb.correctedAt == 0 {
			tb.correctedAt, tb.exits = tb.now(), 0
		}
	})
}

// HasSetBackClocks reports whether nemesis.HealAll has set the wall clocks behind a time that one of them had
// shown, and AdvanceClocks has not been called since.
func (tb *Table) HasSetBackClocks() bool {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return tb.correctedAt != 0 && tb.latestClock > tb.correctedAt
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
		now := tb.now()
		if tb.correctedAt == 0 { // a concurrent call was first
			return
		}
		for _, n := range nodes {
			i := tb.clockOwner.beginImpairment(Subject{Kind: world.ClockChanged, Node: n})
			i.FromS, i.ToS = tb.correctedAt.Seconds(), min(now, tb.latestClock).Seconds()
			growDelay(i, tb.latestClock.Sub(tb.correctedAt))
		}
		lead, tb.latestClock, tb.correctedAt = tb.latestClock.Sub(now), 0, 0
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
	tb.locked(func() { exits = tb.exits })
	if exits >= refusedStartsMin {
		tb.AdvanceClocks()
	}
}
