package steps

import (
	"slices"

	"ordeal/internal/xrand"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// In a schedule, a corruption seldom has an effect: another fault has taken a store, or the data is still
// in the write-ahead log. The step corruption begins with all replicas, and the restart with which a first
// attempt ends moves the data to tables.

const (
	// corruptionAttempts is the number of attempts to find a block.
	corruptionAttempts = 2
	// repairElections bounds the wait for the repair, in election times.
	repairElections = 15
)

// RunCorruption corrupts a block of a store, and lets the cluster detect that. It returns the reason that
// the system is unfit, or "".
func RunCorruption(p world.Proc, in *nemesis.Injector) (unfit string) {
	regions := in.RegionsWithSpareReplica()
	if len(regions) == 0 {
		return "no region can lose a replica"
	}
	rng := in.Step.Rand(0)
	store := xrand.Pick(rng, xrand.Pick(rng, regions...).Stores()...)
	use := rng.IntN(3)
	block := rng.Uint64N(fault.OrdinalLimit)
	damage := catalog.BitRot{Nodes: fault.Store(store), Block: block, Sent: use == 1, Merged: use == 2}
	if !in.CanInject(damage) {
		damage.Sent, damage.Merged = false, false // these need faults of other families
	}
	if !in.CanInject(damage) {
		return "blocks cannot be corrupted"
	}
	for attempt := 1; attempt <= corruptionAttempts; attempt++ {
		injection := in.Inject(p, attempt, damage)
		_ = injection.Heal(p) // an error is recorded
		if injection.TookEffect {
			break
		}
		p.Sleep(in.Election) // the store rejoins its regions
	}
	// Later steps need all replicas.
	in.Await(p, repairElections, func() bool {
		return !slices.ContainsFunc(catalog.UnrepairedDamages(in.Target), func(d target.Damage) bool {
			return !d.Hidden
		})
	})
	return ""
}
