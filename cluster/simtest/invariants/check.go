package invariants

import "ordeal/checker"

// trackers lists the watch functions that maintain state for other invariants, or that must see it
// before it changes. They receive each event in this order, and before all other invariants.
var trackers = []func(*Observer){
	watchLogs,
	watchDurableLogs,
	trackDisks,
	watchRegions,
	watchReadTimestamps, // it must precede watchRegionData, which records the write
	watchRegionData,
	trackMerges,
}

// watchers lists the other watch functions, whose order does not matter.
var watchers []func(*Observer)

// register makes each new Observer call watch, which subscribes to events. It must be called from
// an init function.
func register(watch func(*Observer)) { watchers = append(watchers, watch) }

// check is an invariant together with its index in an Observer's counters.
type check struct {
	checker.Property
	// index is the position in Observer.checkCounts.
	index int
}

// allChecks lists the declared invariants.
var allChecks []*check

// newCheck declares an invariant. title names a violation, and text states the guarantee.
func newCheck(title, text string) *check {
	c := &check{Property: checker.Property{Title: title, Text: text}, index: len(allChecks)}
	allChecks = append(allChecks, c)
	return c
}

// markSecondary marks the invariant as secondary. A secondary invariant can also be violated as a
// side effect of any bug that prevents recovery.
func (c *check) markSecondary() *check {
	c.Follows = true
	return c
}
