package harness

import (
	"slices"

	"ordeal/nemesis"
	"ordeal/world"
)

// completesUpgrade reports whether the run must upgrade the remaining nodes after healing.
func (s *Session) completesUpgrade() bool {
	_, ok := nemesis.As[nemesis.Upgrades](s.Target)
	return ok && (s.Schedule.HasUpgrade() || s.hasPostponedUpgrade())
}

// finishUpgrade completes the rolling upgrade that the schedule has begun, while the clients still
// run. Steps are skipped during other faults, but the final reads should test the new version. A
// node that does not serve in a healed system fails the run.
func (s *Session) finishUpgrade() {
	u, ok := nemesis.As[nemesis.Upgrades](s.Target)
	if !ok {
		return
	}
	done := false
	var err error
	s.Runtime.GoBlocking(s.NodeIDs.Helper, "upgrade", func(p world.Proc, locked func(func())) {
		// The additional steps are recorded as if they followed the schedule.
		index := len(s.Schedule)
		result := nemesis.FinishUpgrade(p, s.Target, s.recoveryLimit(), func(r nemesis.Record) {
			r.Index = index
			index++
			locked(func() { s.recordFault(r) })
		})
		locked(func() {
			done = true
			err = result
		})
	})
	// The nodes are upgraded one after another, so their time limits add up.
	limit := drainTimeout
	for range u.Versions() {
		limit += 2*s.recoveryLimit() + drainTimeout
	}
	finished := s.WaitWhile(func() bool { return !done }, limit)
	s.EndCheck(upgradeCheck, nil) // a timeout is a violation
	if !finished {
		s.failRecovery("the upgrade did not finish within %v"+AfterHealing, limit)
	} else if err != nil {
		s.failRecovery("the upgrade cannot be completed"+AfterHealing+" (%v)", err)
	}
}

// missedUpgrade reports whether the system has a new version that no node has received.
func (s *Session) missedUpgrade() bool {
	if _, ok := nemesis.As[nemesis.Upgrades](s.Target); !ok {
		return false
	}
	upgraded := func(r nemesis.Record) bool { return r.TookEffect && nemesis.Schedule{r.Entry}.HasUpgrade() }
	return !slices.ContainsFunc(s.Records, upgraded)
}
