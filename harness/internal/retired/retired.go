// Package retired names the flags and fault families of earlier builds, and the steps and checks that
// they had for the built-in store. Stored plans, cases, runs and rules may still contain those names,
// and must load. Such a step or check has not run, and so has not passed.
package retired

import (
	"slices"
	"strings"
)

// System is the runs.Subject.Name of the built-in store. The checks of another system may have
// the same titles.
const System = "ordeal"

// The store must not use these names again.
var (
	steps = []string{
		"bulk", "lasting-faults", "leader-removal", "outages", "pairs", "pd-real-members", "shortage", "straggler",
		"pd-mock-members-in-cluster", "pd-mock-stores-in-cluster", "pd-registry-in-cluster", // see Plan
	}
	// storeSteps lists the steps that other systems still have.
	storeSteps = []string{"healthy-requests"}

	checks = []string{
		"background work off schedule",
		"change not reported at once",
		"futile retry requested",
		"health of a store misjudged",
		"heartbeat differs from the truth",
		"hot region handled wrongly",
		"lagging follower is ignored",
		"peer wakes or is woken wrongly",
		"queue exceeds its bound",
		"reads hold up a turn",
		"region measured wrongly",
		"region unavailable after healing",
		"removal not passed on at once",
		"request refused without cause",
		"snapshot stream breaks its protocol",
		"step of a merge omitted",

		"call of PD has no prompt effect",
		"PD does not recover in time",
		"PD founds or upgrades a cluster wrongly",
		"PD member runs on a wrong disk",
		"PD omits work that is due",

		// The scripts in cluster/costs measure these.
		"client sends unnecessary requests",
		"idle node keeps writing",
		"idle node leaks memory",
		"idle store does not free disk space",
		"move sends too many bytes",
		"PD does not balance new stores",
		"PD moves a region back and forth",
		"PD persists its timestamp limit too often",
		"replication sends too many bytes",
		"request needs a timeout",
		"store calls PD too often",
		"store polls PD on every tick",
		"store reacts at an unbounded rate",
		"store uses too much disk space",
		"stores exchange too many messages",
		"valid request has no effect",
	}
)

// IsStep reports whether name is a step that the system no longer has.
func IsStep(system, name string) bool {
	return slices.Contains(steps, name) || (system == System && slices.Contains(storeSteps, name))
}

// IsCheck reports whether name is the title of a check that the system no longer has. Like a rule
// of known failures, it ignores case.
func IsCheck(system, name string) bool {
	return system == System && slices.ContainsFunc(checks, func(title string) bool { return strings.EqualFold(title, name) })
}
