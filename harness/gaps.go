package harness

import (
	"slices"
	"strings"

	"ordeal/checker"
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
// reasons of Support.Unavailable. The default selection names none.
func (c Config) ImpossibleFaults(unavailable []string) []Gap {
	if c.Nemesis == DefaultNemesis {
		return nil
	}
	return xslices.Map(unavailable, func(reason string) Gap { return Gap{Reason: reason + ", so remove it from -nemesis"} })
}

// addGap records a gap of the run, unless it has that gap already.
func (vd *verdict) addGap(g Gap) {
	if !slices.ContainsFunc(vd.gaps, func(old Gap) bool { return old.Reason == g.Reason }) {
		vd.gaps = append(vd.gaps, g)
	}
}

// applyGaps reduces the gaps to those that count, and makes a run INCONCLUSIVE that would otherwise
// be OK. The known failures must have been loaded.
func (res *results) applyGaps() {
	vd := res.verdict
	all := slices.Concat(res.loaded.Gaps, res.loaded.Unaccepted(vd.gaps...))
	requested := res.record.requestedFaults()
	vd.gaps = xslices.Filter(all, func(g Gap) bool { return len(g.Faults) == 0 || len(requested.Intersect(g.Faults)) > 0 })
	if len(vd.gaps) == 0 || vd.worst == checker.FAIL {
		return
	}
	if vd.worst == checker.OK {
		vd.worst, vd.kind = checker.INCONCLUSIVE, known.KindGap
	}
	vd.reasons = append(vd.reasons, res.loaded.DescribeGaps(vd.gaps))
}

// requestedFaults returns the faults that the run was to have, whether or not the system has them.
func (rec *record) requestedFaults() nemesis.Selection {
	if rec.plan.given {
		return xslices.Map(rec.plan.variants(), func(v nemesis.Variant) string { return v.Name })
	}
	selection, _ := nemesis.ParseSelection(rec.cfg.Nemesis) // Config.check has reported the error
	return selection
}

// addImpossibleFaults records the requested faults that the system lacks with every seed.
func (p *player) addImpossibleFaults() {
	for _, g := range p.cfg.ImpossibleFaults(p.record.plan.unavailable) {
		p.verdict.addGap(g)
	}
	if !p.record.plan.given {
		return
	}
	for _, e := range p.record.plan.whole.Entries() {
		if reason := nemesis.Missing(e.Fault, p.env.target); reason != "" {
			p.verdict.addGap(Gap{Reason: nemesis.Text(e.Fault) + " is " + reason + ", so remove it from the schedule"})
		}
	}
}
