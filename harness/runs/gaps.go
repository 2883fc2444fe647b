package runs

import (
	"slices"
	"strings"

	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
)

// A gap is something that a run should have tested, but could not. The one rule is that a run with a
// gap is not OK, unless the user has accepted that gap. A search applies the same rule to the gaps
// that only several runs can show.

// WithoutOption names the option that lists the accepted gaps. Only servers have it.
const WithoutOption = "without"

// The names by which WithoutOption accepts gaps.
const (
	// GapDisk is a power loss that loses no unsynced writes.
	GapDisk = "disk"
	// GapUntrackedWrites is a power loss that spares some unsynced writes.
	GapUntrackedWrites = "untracked-writes"
	// GapPartitions is a network that cannot be partitioned.
	GapPartitions = "partitions"
	// GapFailover is a search in which the leader never changes.
	GapFailover = "failover"
	// GapEachNode is a node that never serves, although the others do.
	GapEachNode = "each-node"
	// GapCalls is a call or an operation that fails even without faults.
	GapCalls = "calls"
	// GapLargeValues is a system that refuses large values.
	GapLargeValues = "large-values"
	// GapRecheck is a history that could not be checked beyond its known failures.
	GapRecheck = "recheck"
	// GapLeader is a long outage that only an impaired leader would excuse, if the leader is unknown.
	GapLeader = "leader"
	// GapWeakRuns is a search whose runs all have the same [WeakRun] warning.
	GapWeakRuns = "weak-runs"
)

// GapNames lists those names.
var GapNames = []string{
	GapDisk, GapUntrackedWrites, GapPartitions, GapFailover, GapEachNode, GapCalls, GapLargeValues, GapRecheck,
	GapLeader, GapWeakRuns,
}

// Gap is something that could not be tested.
type Gap struct {
	// Name is one of GapNames. If it is "", Reason states which flag to change.
	Name string `json:"name,omitempty"`
	// Reason describes what is untested, and why.
	Reason string `json:"reason"`
	// Faults, unless it is empty, confines the gap to runs that were to have one of these faults.
	Faults nemesis.Selection `json:"faults,omitempty"`
}

// withoutList returns the elements of WithoutOption.
func (c Config) withoutList() []string {
	return strings.FieldsFunc(c.Options[WithoutOption], func(r rune) bool { return r == ',' })
}

// Unaccepted returns those of the gaps that WithoutOption does not name.
func (c Config) Unaccepted(gaps ...Gap) []Gap {
	return xslices.Filter(gaps, func(g Gap) bool { return !slices.Contains(c.withoutList(), g.Name) })
}

// DescribeGaps returns the flag that accepts the gaps, followed by their reasons.
func (c Config) DescribeGaps(gaps []Gap) string {
	reasons := xslices.Join(gaps, "; ", func(g Gap) string { return g.Reason })
	named := xslices.Filter(gaps, func(g Gap) bool { return g.Name != "" })
	names := xslices.Map(named, func(g Gap) string { return g.Name })
	if len(names) == 0 {
		return known.KindGap + ": " + reasons
	}
	list := strings.Join(xslices.SortedSet(append(names, c.withoutList()...)), ",")
	return known.KindGap + " (-" + WithoutOption + "=" + list + " accepts that): " + reasons
}

// ImpossibleFaults returns a gap for each fault that c.Nemesis names and the system lacks, given the
// reasons of Summary.Unavailable. The default selection names none.
func (c Config) ImpossibleFaults(unavailable []string) []Gap {
	if c.Nemesis == DefaultNemesis {
		return nil
	}
	const advice = ", so remove it from -nemesis"
	return xslices.Map(unavailable, func(reason string) Gap { return Gap{Reason: reason + advice} })
}
