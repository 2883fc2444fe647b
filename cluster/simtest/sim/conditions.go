package sim

import (
	"slices"

	"ordeal/cluster"
	"ordeal/internal/kv/coverage"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
)

// States returns the coverage states that a run of a cluster can reach.
func States() []coverage.State { return slices.Concat(store.States(), pd.States) }

// conditions is the component of [Sim] that lets faults wait for a coverage state or a failpoint.
type conditions struct {
	sim *Sim
	// waiters holds the conditions that faults are waiting for, in the order in which they are
	// notified.
	waiters []*conditionWaiter
}

// conditionWaiter is a condition that a fault is waiting for.
type conditionWaiter struct {
	// cond is the coverage state or failpoint to wait for.
	cond target.Condition
	// region restricts the wait to one region. Zero matches any region.
	region uint64
	// onMatch is called at most once, in a proc of its own.
	onMatch func(world.Proc, target.Match)
}

// States implements target.StateWatch.
func (cs *conditions) States() []string {
	return xslices.Map(States(), func(s coverage.State) string { return s.Name })
}

// Await implements target.StateWatch. States are observed in the middle of a scheduler step. The
// callback runs in a new proc right after that step, before any event that the step caused.
func (cs *conditions) Await(
	cond target.Condition, region uint64, onMatch func(world.Proc, target.Match),
) (cancel func(), err error) {
	if cond.AtFailpoint {
		if err := enableFailpoint(cond.State); err != nil {
			return nil, err
		}
	}
	w := &conditionWaiter{cond: cond, region: region, onMatch: onMatch}
	cs.waiters = append(cs.waiters, w)
	return func() { cs.removeWaiter(w) }, nil
}

func (cs *conditions) removeWaiter(w *conditionWaiter) {
	cs.waiters = slices.DeleteFunc(cs.waiters, func(x *conditionWaiter) bool { return x == w })
}

// notifyWaiters notifies the waiters of a condition that it holds.
func (cs *conditions) notifyWaiters(cond target.Condition, seen target.Match) {
	// The loop removes waiters, so it runs over a copy.
	for _, w := range slices.Clone(cs.waiters) {
		sameState := !w.cond.AtClient && w.cond.AtFailpoint == cond.AtFailpoint && w.cond.State == cond.State
		sameRegion := w.region == 0 || w.region == seen.Region
		if !sameState || !sameRegion {
			continue
		}
		cs.removeWaiter(w)
		cs.sim.World.RunAfterStep(func() {
			cs.sim.World.Go(cluster.NemesisNode, "when", func(p world.Proc) { w.onMatch(p, seen) })
		})
	}
}
