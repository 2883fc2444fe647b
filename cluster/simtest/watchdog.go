package simtest

import "ordeal/cluster/simtest/knobs"

// pollInvariants polls the whole cluster for invariant violations.
// The checks whose cost grows with the data are skipped in a cluster with many regions.
func (r *run) pollInvariants() {
	many := r.cfg.Regions > knobs.ManyRegions
	if !many {
		// Compare each node's memory with what it would load after a restart.
		r.cluster.CompareMemory(false)
	}
	if !many && r.cfg.knobParams().AllowsProductionValues() { // reading fills the caches, which affects disk faults
		r.cluster.InspectData()
	}
	r.observer.inv.Poll(many)
}
