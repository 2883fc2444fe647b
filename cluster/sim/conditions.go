package sim

import (
	"slices"

	"ordeal/cluster"
	"ordeal/internal/coverage"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
)

// States returns the coverage states that a run of a cluster can reach.
func States() []coverage.State { return slices.Concat(store.States(), pd.States) }

// conditionWaiter is a condition that a fault is waiting for.
type conditionWaiter struct {
	cond    nemesis.Condition
	region  uint64 // 0 matches any region
	onMatch func(world.Proc, nemesis.Match)
}

// States implements nemesis.StateWatch.
func (c *Sim) States() []string {
	return xslices.Map(States(), func(s coverage.State) string { return s.Name })
}

// Await implements nemesis.StateWatch. States are observed in the middle of a scheduler step. The
// callback runs in a new proc right after that step, before any event that the step caused.
func (c *Sim) Await(
	cond nemesis.Condition, region uint64, then func(world.Proc, nemesis.Match),
) (cancel func(), err error) {
	if cond.AtFailpoint {
		if err := enableFailpoint(cond.State); err != nil {
			return nil, err
		}
	}
	w := &conditionWaiter{cond: cond, region: region, onMatch: then}
	c.waiters = append(c.waiters, w)
	return func() { c.removeWaiter(w) }, nil
}

func (c *Sim) removeWaiter(w *conditionWaiter) {
	c.waiters = slices.DeleteFunc(c.waiters, func(x *conditionWaiter) bool { return x == w })
}

// notifyWaiters notifies the waiters of a condition that it holds.
func (c *Sim) notifyWaiters(cond nemesis.Condition, seen nemesis.Match) {
	for _, w := range slices.Clone(c.waiters) {
		if w.cond.AtFailpoint != cond.AtFailpoint || w.cond.State != cond.State || (w.region != 0 && w.region != seen.Region) {
			continue
		}
		c.removeWaiter(w)
		c.World.RunAfterStep(func() {
			c.World.Go(cluster.NemesisNode, "when", func(p world.Proc) { w.onMatch(p, seen) })
		})
	}
}
