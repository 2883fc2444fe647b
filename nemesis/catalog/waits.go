package catalog

import (
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// After an admin command is accepted, a fault polls for its effect settlePolls times, at intervals
// of SettleInterval scaled by the target's pace. This also bounds the delay of a fault that waits
// for it.
const (
	settlePolls    = 10
	SettleInterval = 20 * time.Millisecond
)

// awaitRegion polls the region until the changed function returns true, at most settlePolls times,
// and returns the region's last state. ok is false if the change was not observed. Callers pass
// wait=false after a failed command. The region is then still checked once, because a failed
// command may have had an effect.
func awaitRegion(s *fault.Scope, id uint64, wait bool, changed func(target.Region) bool) (now target.Region, ok bool) {
	every := target.TimeScaleOf(s.Target).Scale(SettleInterval)
	polls := settlePolls
	if target.TraitsOf(s.Target).WatchLeaders != nil { // a poll is free, and the next leader may follow soon
		every, polls = SettleInterval, int(settlePolls*every/SettleInterval)
	}
	for poll := 0; ; poll++ {
		if r, exists := target.RegionByID(s.Target, id); exists {
			now = r
			if changed(r) {
				return now, true
			}
		}
		if !wait || poll == polls {
			return now, false
		}
		s.Sleep(every)
	}
}

// ServingTimeout is the time to wait for a restarted node to serve, both within a fault and after
// HealAll, and ServingPoll is the polling interval. Java programs take ten seconds to start on a
// busy machine.
const (
	ServingTimeout = 20 * time.Second
	ServingPoll    = 50 * time.Millisecond
)

// awaitServing waits until a restarted node is serving, and returns false on timeout. If the target
// does not implement Processes, it waits for the usual startup time.
func awaitServing(s *fault.Scope, n world.NodeID) bool {
	processes, ok := target.As[target.Processes](s.Target)
	if !ok {
		s.Sleep(target.TimeScaleOf(s.Target).Scale(restartUp))
		return true
	}
	return fault.WaitUntil(s, ServingTimeout, ServingPoll, func() bool { return processes.Serves(s, n) })
}

// Before all nodes of a real system lose power, the nemesis waits up to workloadWaitTimeout for the
// system to serve, and then lets it run for workloadDuration. A system with no recent writes has
// nothing to lose.
const (
	workloadWaitTimeout = 5 * time.Second
	workloadDuration    = 500 * time.Millisecond
)

// awaitWorkload lets the clients of a real system write before a blackout, and dates the fault to
// the end of that wait.
func awaitWorkload(s *fault.Scope) {
	if !target.IsPaced(s.Target) {
		return
	}
	// Stores that are down stay down meanwhile, and without a majority the others cannot serve.
	voters := target.VotersOf(s.Target)
	up := target.UpOnly(s.Target, voters)
	if 2*len(up) <= len(voters) {
		return
	}
	processes, ok := target.As[target.Processes](s.Target)
	idle := func(n world.NodeID) bool { return ok && !processes.Serves(s, n) }
	fault.WaitUntil(s, workloadWaitTimeout, ServingPoll, func() bool { return !slices.ContainsFunc(up, idle) })
	s.Sleep(workloadDuration)
	s.MarkBegin()
}

// FirstNotServing returns the first store that is down or known not to be serving, or 0.
func FirstNotServing(p world.Proc, t target.Target) world.NodeID {
	s, ok := target.As[target.Processes](t)
	return xslices.Find(target.StoresOf(t), func(n world.NodeID) bool { return !t.Up(n) || ok && !s.Serves(p, n) })
}
