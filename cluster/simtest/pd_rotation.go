package simtest

import (
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/harness"
	"ordeal/internal/proto/ordealpb"
	"ordeal/nemesis"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/world"
)

var (
	checkPolicyKept = phaseCheck("PD forgets its rules",
		"Each leader of PD has the policy that earlier ones were given.")
	checkStoreKept = phaseCheck("PD forgets that a store's removal was cancelled",
		"Each leader of PD has the states that earlier ones gave to stores.").countedAs(checkPolicyKept)
	checkPDServes = phaseCheck("PD can't be reached",
		"A client finds the PD member that leads.").countedAs(checkPolicyKept)
	checkPDMembers = phaseCheck("a PD member does not recover",
		"Each member of PD can lead and schedule, and one that was removed learns of it.").countedAs(checkPolicyKept)
)

// In a healed cluster one PD member leads, and the others show nothing of their state. So each member has to lead
// once: to schedule, to apply the policy that earlier leaders were given, and in the end to have a heartbeat of every
// region, although regions hibernate.

const (
	// pdLeaderMax is how long a member may take to become leader, and to schedule once it is.
	pdLeaderMax = 20 * time.Second
	// pdTransferEvery is the time between two attempts to transfer leadership to it.
	pdTransferEvery = 500 * time.Millisecond
	// neverHot is more than any region's traffic, in bytes a second.
	neverHot = 1 << 50
	// shortPDLogMax bounds the log entries that PD keeps in runs that try its snapshots, which takes twice as many
	// commands.
	shortPDLogMax = 16
	// restartLoss is the message loss in percent after a member has restarted, for restartLossTicks of its ticks.
	restartLoss, restartLossTicks = 50, 100
)

// pdLeaderRotation makes each PD member lead once. Members that have lost their disks take no part.
func (r *run) pdLeaderRotation() {
	r.checkRetired()
	r.restorePDMember()
	r.askIsolatedPDMember()
	r.changePolicyUnanswered()
	told, stays := r.changePolicy(), r.cancelStoreRemoval()
	for _, n := range r.cluster.PDs() {
		if r.cluster.Barred(n) {
			continue
		}
		if len(r.cluster.PDs()) == 1 {
			r.powerCycle(n) // it leads already, and is elected again
		}
		member := r.cluster.PDMember(n)
		if member == nil {
			r.violate(checkPDMembers, "the PD member on node %d is down"+harness.AfterHealing, n)
			return
		}
		looks := member.Counters().ScheduleTicks
		works := func() bool { return r.cluster.PDLeader() == n && r.cluster.PD().Counters().ScheduleTicks > looks }
		for end := r.w.Now().Add(pdLeaderMax); !works() && r.w.Now() < end; r.advance(pdTransferEvery) {
			if r.cluster.PDLeader() != n {
				r.transferPDLeader(n)
			}
		}
		switch {
		case works():
			r.checkPolicy(n, told)
			r.checkStoreStays(n, stays)
		case r.cluster.PDLeader() != n:
			r.violate(checkPDMembers, "the PD member on node %d did not become leader within %v"+harness.AfterHealing,
				n, pdLeaderMax)
		default:
			r.violate(checkPDMembers, "the PD member on node %d leads and does not schedule"+harness.AfterHealing, n)
		}
	}
	r.awaitRegionReports()
	r.watch.comparePDMembers(r.cluster) // one of them has a snapshot now
}

// checkRetired checks that members that were removed from PD know it by now: they would ask the others for ever.
func (r *run) checkRetired() {
	ignorant := func() bool {
		return slices.ContainsFunc(r.cluster.Retired(), func(m *pd.Member) bool { return !m.Removed() })
	}
	if r.Await(ignorant, pdLeaderMax); ignorant() {
		r.violate(checkPDMembers, "a PD member that was removed does not know it"+harness.AfterHealing)
	}
}

// completePD ends changes of PD's members that faults have interrupted, and replaces those that were told to leave.
func (r *run) completePD() {
	why := "no answer"
	r.do(pdRotationProc, pdLeaderMax+drainMax, func(p world.Proc) { why = r.cluster.CompletePD(p, pdLeaderMax) })
	if why != "" {
		r.violate(checkPDMembers, "PD does not get all its members"+harness.AfterHealing+": %s", why)
	}
}

// restorePDMember powers a follower off until the others' log is compacted beyond what it lacks: a merge, if two
// regions can be merged, and changes of the policy. It then needs a snapshot, which is as likely lost as not. It is
// compared with the others before it leads, since a leader repairs what it finds.
func (r *run) restorePDMember() {
	k := r.knobs.pdGroup
	at := slices.IndexFunc(r.cluster.PDs(), func(n world.NodeID) bool {
		return n != r.cluster.PDLeader() &&
			!r.cluster.Barred(n)
	})
	whole := !slices.ContainsFunc(r.cluster.PDs(), r.cluster.Barred)
	if k.members == 1 || k.logEntries > shortPDLogMax || at < 0 || !whole {
		return
	}
	n := r.cluster.PDs()[at]
	if _, err := r.cluster.Crash(n); err != nil {
		r.Fail("power off node %d: %v", n, err)
		return
	}
	if source, target, _, ok := r.neighbours(false); ok {
		r.merge(source, target)
	}
	for range 2 * k.logEntries {
		r.changePolicy()
	}
	if err := r.cluster.Restart(n); err != nil {
		r.Fail("node %d does not start again: %v", n, err)
	}
	if err := r.cluster.DegradeLinks("office", n, nemesis.LinkFault{Loss: restartLoss}); err != nil {
		r.Fail("worsen the links of node %d: %v", n, err)
	}
	r.advance(restartLossTicks * k.tick)
	r.cluster.RestoreLinks("office")
	r.advance(restartLossTicks * k.tick)
	r.watch.comparePDMembers(r.cluster)
}

// powerCycle takes power from a machine and gives it back.
func (r *run) powerCycle(n world.NodeID) {
	if _, err := r.cluster.Crash(n); err != nil {
		r.Fail("power off node %d: %v", n, err)
	} else if err := r.cluster.Restart(n); err != nil {
		r.Fail("node %d does not start again: %v", n, err)
	}
}

// changePolicy changes PD's rules without an effect on this cluster, and returns the new policy.
func (r *run) changePolicy() (told *ordealpb.PlacementPolicy) {
	r.askPD(func(p world.Proc) error {
		cl := r.cluster.Client(p)
		is, err := cl.Policy(&ordealpb.PolicyRequest{})
		if err != nil {
			return err
		}
		is.GetRules().HotBytes += neverHot
		told, err = cl.Policy(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Rules{Rules: is.GetRules()}})
		return err
	})
	return told
}

// checkPolicy checks that a new leader has the policy that PD was given.
func (r *run) checkPolicy(n world.NodeID, told *ordealpb.PlacementPolicy) {
	r.askPD(func(p world.Proc) error {
		is, err := r.cluster.Client(p).Policy(&ordealpb.PolicyRequest{})
		if err == nil && !proto.Equal(is, told) {
			r.violate(checkPolicyKept, "the policy is lost since the PD member on node %d leads: schedulers %q instead of %q, "+
				"hot regions from %d bytes a second instead of %d",
				n, is.GetSchedulers(), told.GetSchedulers(), is.GetRules().GetHotBytes(), told.GetRules().GetHotBytes())
		}
		return err
	})
}

// cancelStoreRemoval begins to remove the store that leads most regions, cancels that, and returns the store; 0 if it
// can't be spared.
func (r *run) cancelStoreRemoval() world.NodeID {
	store, staying := r.busiest(), 0
	for _, s := range r.cluster.PD().Stores() {
		if s.State < core.StoreDown {
			staying++
		}
	}
	if store == 0 || staying <= r.cfg.Replicas {
		return 0
	}
	r.askPD(func(p world.Proc) error {
		cl := r.cluster.Client(p)
		if err := cl.RemoveStore(uint64(store), false); err != nil {
			return err
		}
		return cl.RemoveStore(uint64(store), true)
	})
	return store
}

// checkStoreStays checks that a new leader does not remove a store whose removal was cancelled.
func (r *run) checkStoreStays(n, store world.NodeID) {
	r.countChecks(checkPolicyKept, 1)
	for _, s := range r.cluster.PD().Stores() {
		if world.NodeID(s.ID()) == store && s.State >= core.StoreOffline {
			r.violate(checkStoreKept, "since the PD member on node %d leads, store %d is offline again, though its "+
				"removal was cancelled", n, store)
		}
	}
}

// askPD repeats a request to PD until it succeeds, for at most pdLeaderMax.
func (r *run) askPD(do func(world.Proc) error) {
	err := errors.New("no answer")
	r.do(pdRotationProc, pdLeaderMax+drainMax, func(p world.Proc) {
		for end := p.Now().Add(pdLeaderMax); err != nil && p.Now() < end; p.Sleep(probePause) {
			err = do(p)
		}
	})
	if err != nil {
		r.violate(checkPDServes, "PD does not answer"+harness.AfterHealing+": %v", err)
	}
}

// awaitRegionReports waits until PD has a heartbeat of every region's leader.
func (r *run) awaitRegionReports() {
	unheard := func() bool {
		return slices.ContainsFunc(r.cluster.PD().Regions(), func(g *core.RegionInfo) bool { return g.Leader == nil })
	}
	limit := pdLeaderMax + 2*time.Duration(r.knobs.hibernate.reportTicks)*r.knobs.tick
	if r.cfg.Regions > manyRegions {
		return
	}
	for end := r.w.Now().Add(limit); unheard() && r.w.Now() < end; {
		r.advance(progressStep)
	}
	if unheard() {
		r.violate(checkPDIdle, "PD lacks heartbeats of some regions %v after it has got another leader", limit)
	}
}

// transferPDLeader asks PD's leader to hand over, which it may refuse.
func (r *run) transferPDLeader(n world.NodeID) {
	r.do(pdRotationProc, pdLeaderMax, func(p world.Proc) { _ = r.cluster.TransferPD(p, n) })
}
