package simtest

import (
	"slices"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/workloads"
)

// monitor implements harness.Monitor with the invariants.
type monitor struct{ r *run }

// Poll implements harness.Monitor.
func (m monitor) Poll() {
	m.r.pollInvariants()
	m.r.ReportPlacement()
}

// pollInvariants polls the whole cluster for invariant violations.
// The checks whose cost grows with the data are skipped in a cluster with many regions.
func (r *run) pollInvariants() {
	many := r.Config.Regions > knobs.ManyRegions
	if !many {
		// Compare each node's memory with what it would load after a restart.
		r.Cluster.CompareMemory(false /* all */)
		// Reading the data fills the caches, which affects disk faults. It would therefore change
		// the runs of tests with a fixed schedule, which allow no production values.
		if r.Config.KnobParams().AllowsProductionValues() {
			r.Cluster.InspectData()
		}
	}
	r.Observer.Invariants.Poll(many)
}

// Result implements harness.Monitor. It includes the check of the log order, once that has run.
func (m monitor) Result() checker.Result {
	result := m.r.Observer.Invariants.Result()
	if order := m.r.logOrder; order.Verdict == checker.FAIL {
		result.Verdict = checker.FAIL
		result.Violations = slices.Concat(result.Violations, order.Violations)
		result.Reasons = slices.Concat(result.Reasons, order.Reasons)
	}
	return result
}

// CheckCounts implements harness.Monitor. It returns all checks except the history check, with the
// number of times that each was evaluated.
func (m monitor) CheckCounts() []checker.CheckCount {
	r := m.r
	all := append(r.Observer.Invariants.CheckCounts(), r.logOrderCount)
	for _, c := range state.AllChecks {
		all = append(all, checker.CheckCount{Property: c.Property, Times: r.CheckCounts[c]})
	}
	return append(all,
		checker.CheckCount{Property: workloads.AtomicBatches, Times: r.Handle.Keys().Batches()},
		checker.CheckCount{Property: workloads.AtomicRegionReads, Times: r.Handle.Keys().PartialReads()},
		checker.CheckCount{Property: harness.NoPanic, Times: r.World.Events()},
	)
}
