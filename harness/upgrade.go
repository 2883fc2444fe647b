package harness

import (
	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// hasBegunUpgrade reports whether the schedule upgrades nodes, so that the run must upgrade the
// remaining ones after healing. Upgrades are skipped during other faults, but the final reads
// should test the new version.
func (in *injector) hasBegunUpgrade() bool {
	_, ok := target.As[target.Upgrades](in.env.target)
	return ok && in.record.plan.Schedule.HasUpgrade()
}

// finishUpgrade upgrades the nodes that have the old version. It records that as faults of the step
// at the given position, or of the schedule if that is 0, with indexes from firstIndex. If a node
// of the healed system does not serve, it fails the run and returns ErrViolated.
func (in *injector) finishUpgrade(step, firstIndex int) error {
	u, ok := target.As[target.Upgrades](in.env.target)
	if !ok {
		return Inapplicable("the system has no new version")
	}
	// The nodes are upgraded one after another, so their time limits add up.
	limit := drainTimeout
	for range u.Versions() {
		limit += 2*in.cfg.recoveryLimit() + drainTimeout
	}
	finished := false
	var err error
	in.env.await("upgrade", limit, func(p world.Proc) func() {
		runner := nemesis.NewRunner(in.env.target, in.env.table)
		runner.Step = step
		result := runner.FinishUpgrade(p, in.cfg.recoveryLimit(), firstIndex, in.beginBurst)
		return func() { finished, err = true, result }
	})
	switch {
	case !finished:
		in.supervisor.fail(upgradeProperty, "it is still in progress %v"+AfterHealing, limit)
	case err != nil:
		in.supervisor.fail(upgradeProperty, "%v", err)
	default:
		return nil
	}
	return ErrViolated
}
