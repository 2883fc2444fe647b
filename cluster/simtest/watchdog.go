package simtest

import "ordeal/cluster/simtest/knobs"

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
