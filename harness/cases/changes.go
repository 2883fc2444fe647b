package cases

import (
	"fmt"
	"maps"
	"slices"

	"ordeal/harness/runs"
	"ordeal/internal/xslices"
)

// ExecutableTerm is the key of the executables in runs.Terms.System.
const ExecutableTerm = "executable"

// Changes describes how the build under test and its flags differ from those that had a failure. It
// holds no values but time limits, because others may be secret.
type Changes struct {
	// Names lists the executables, keys and flags that have changed.
	Names []string
	// Weakened describes the changes with which an unfixed system might pass.
	Weakened []string
	// SameSystem is set if it is certain that nothing has changed that could fix the failure.
	SameSystem bool
}

// ChangesTo compares the terms of the case with those of another build. The result is zero if either
// is unknown.
func (c *Case) ChangesTo(now *runs.Terms) Changes {
	then := c.Terms
	if then == nil || now == nil {
		return Changes{}
	}
	system := differing(then.System, now.System)
	if then.Incomplete { // an earlier build of Ordeal may have had no hash of a file
		system = slices.DeleteFunc(system, func(name string) bool { return then.System[name] == "" })
	}
	checks := differing(then.Checks, now.Checks)
	limits := differing(then.Limits, now.Limits)
	stress := differing(then.Stress, now.Stress)
	names := slices.Concat(system, checks, limits, stress, differing(then.Other, now.Other))
	slices.Sort(names)
	isSame := len(system) == 0 && !then.Incomplete && !now.Incomplete
	changes := Changes{Names: slices.Compact(names), SameSystem: isSame}

	for _, name := range stress {
		if now.Stress[name] < then.Stress[name] {
			changes.Weakened = append(changes.Weakened, name+" was removed or lowered")
		}
	}
	if c.Check.Absolute {
		return changes
	}
	for _, name := range checks {
		if then.Checks[name] != "" && !slices.Contains(stress, name) {
			changes.Weakened = append(changes.Weakened, name+" no longer declares the same check")
		}
	}
	for _, name := range limits {
		if now.Limits[name] > then.Limits[name] {
			text := fmt.Sprintf("%s was raised from %v to %v", name, then.Limits[name], now.Limits[name])
			changes.Weakened = append(changes.Weakened, text)
		}
	}
	return changes
}

// differing returns the sorted keys whose values differ. A missing key has the zero value.
func differing[V comparable](a, b map[string]V) []string {
	keys := slices.Concat(slices.Sorted(maps.Keys(a)), slices.Sorted(maps.Keys(b)))
	return slices.DeleteFunc(xslices.SortedSet(keys), func(key string) bool { return a[key] == b[key] })
}
