package steps

import (
	"errors"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// This file holds the steps that test PD's own Raft group on the healed cluster. Only the leader
// serves requests, so a follower whose state is wrong goes unnoticed until it is elected. After
// the faults, each member is therefore made the leader.

var (
	checkStoreKept = state.NewCheck("PD loses the cancellation of a store removal",
		"A new PD leader retains the store states that were set under earlier leaders.")
	checkPDServes = state.LivenessCheck("PD is unreachable",
		"A client finds the PD leader.")
	checkPDMembers = state.LivenessCheck("PD member does not recover",
		"Every PD member can become leader and schedule, and a removed member learns of its removal.")
	checkPolicyOutcome = state.NewCheck("rule change reported as not executed takes effect",
		"A client reports a change as not executed only if none of its attempts can have taken effect.")
)

const (
	// pdProc is the name of the procs that call PD.
	pdProc = "pd-admin"
	// pdLeaderTimeout is how long a member may take to become leader and to start scheduling.
	pdLeaderTimeout = 20 * time.Second
	// pdIsolationTicks is how long isolatePDMember waits for the others to elect a leader.
	pdIsolationTicks = 100
)

// RotatePDLeader makes each PD member the leader once, because followers do not expose their state.
// Each leader must schedule, and must have the store states that were set under earlier leaders.
// Members that have lost their disks are skipped.
func (pc *PDChecks) RotatePDLeader() {
	pc.changePolicy() // the restart check verifies that it is kept
	staying := pc.cancelStoreRemoval()
	for _, n := range pc.Cluster.PDs() {
		if pc.Cluster.IsFenced(n) {
			continue
		}
		if len(pc.Cluster.PDs()) == 1 {
			pc.PowerCycle(n) // it is already the leader, so force an election
		}
		pc.CountChecks(checkPDMembers, 1)
		if problem := pc.makePDLeader(n); problem != "" {
			pc.Violate(checkPDMembers, "%s %s"+harness.AfterHealing, pc.Mention(n), problem)
			return
		}
		pc.checkStoreStays(n, staying)
	}
}

// makePDLeader transfers leadership to a member and waits until it schedules. It returns a
// description of the member's problem, or "".
func (pc *PDChecks) makePDLeader(n world.NodeID) string {
	member := pc.Cluster.PDMember(n)
	if member == nil {
		return "is down"
	}
	end := pc.World.Now().Add(pdLeaderTimeout)
	ticks := member.Counters().ScheduleTicks
	for pc.Cluster.PDLeader() != n || pc.Cluster.PD().Counters().ScheduleTicks <= ticks {
		leads := pc.Cluster.PDLeader() == n
		late := pc.World.Now() >= end
		switch {
		case late && leads:
			return "is leader but does not schedule"
		case late:
			return "did not become leader within " + pdLeaderTimeout.String()
		case !leads:
			// If the transfer is refused, the next iteration repeats it.
			what := phrase.Format("transfers PD's leadership to %s", pc.Mention(n))
			pc.Do(pdProc, pdLeaderTimeout, func(p world.Proc) {
				_ = pc.Request("transfer-leader/pd", what, func() error { return pc.Cluster.TransferPD(p, n) })
			})
		}
		pc.Advance(500 * time.Millisecond)
	}
	return ""
}

// isolatePDMember partitions one member from the others: the member that clients try first. The
// partition lasts until that member is not the leader and does not know the leader. A new client
// must then try the next member.
func (pc *PDChecks) isolatePDMember() {
	all := pc.Cluster.PDs()
	if len(all) == 1 || slices.ContainsFunc(all, pc.Cluster.IsFenced) {
		pc.Skip("PD has no member to spare")
		return
	}
	pc.Inject(catalog.Isolation(pc.Cluster, all[0]))
	pc.Advance(pdIsolationTicks * pc.Knobs.PD.Tick)
	pc.withPolicy(func(*kvclient.Client, *ordealpb.PlacementPolicy) error { return nil })
	pc.Heal()
}

// CheckRetired checks that removed PD members learn of their removal. Otherwise they would query
// the other members forever. A removed member is exempt only while it knows no running member that
// could inform it.
func (pc *PDChecks) CheckRetired() {
	pc.CountChecks(checkPDMembers, len(pc.Cluster.Retired()))
	unaware := func(m *pd.Member) bool { return !m.Removed() && !pc.Cluster.IsStranded(m) }
	anyUnaware := func() bool { return slices.ContainsFunc(pc.Cluster.Retired(), unaware) }
	if !pc.Handle.WaitWhile(anyUnaware, pdLeaderTimeout) {
		pc.Violate(checkPDMembers, "a removed PD member has not learned of its removal"+harness.AfterHealing)
	}
}

// RestoreMembers finishes the PD membership changes that faults have interrupted, and replaces
// removed members. Healing restores only nodes, links and disks.
func (pc *PDChecks) RestoreMembers() {
	if !pc.Cluster.NeedsPDRepair() {
		return
	}
	why := "no response"
	pc.Do(pdProc, pdLeaderTimeout+state.DrainTimeout, func(p world.Proc) {
		why = pc.Cluster.RestorePDMembership(p, pdLeaderTimeout)
	})
	pc.CountChecks(checkPDMembers, 1)
	pc.Verify(checkPDMembers, why, "PD does not return to its full size"+harness.AfterHealing)
}

// changePolicyWithLostResponses changes PD's rules three times while the responses are lost. A
// client with a short timeout must not report "not executed" for a change that took effect.
func (pc *PDChecks) changePolicyWithLostResponses() {
	for range 3 {
		pc.CountChecks(checkPolicyOutcome, 1)
		pc.withPolicy(func(cl *kvclient.Client, policy *ordealpb.PlacementPolicy) error {
			// Only the direction from the leader to the client is cut, so the request still
			// arrives.
			if leader := pc.Cluster.PDLeader(); leader != 0 {
				pc.Inject(catalog.SeparationFrom(pc.Cluster, leader, cluster.SetupNode, true /* oneWay */))
			}
			outcome := pc.raiseHotBytes(cl, policy, 1)
			pc.Heal()
			current, err := cl.Policy(&ordealpb.PolicyRequest{})
			if err != nil {
				return err
			}
			applied := current.GetRules().GetHotBytes() == policy.GetRules().GetHotBytes()
			if applied && errors.Is(outcome, kvclient.ErrNotExecuted) {
				pc.Violate(checkPolicyOutcome,
					"a change to PD's rules took effect, but the client received the error: %v", outcome)
			}
			return nil
		})
	}
}

// changePolicy raises the threshold of hot regions beyond any traffic.
// This adds an entry to PD's log, and a change that PD must keep, without causing operators.
func (pc *PDChecks) changePolicy() {
	pc.withPolicy(func(cl *kvclient.Client, policy *ordealpb.PlacementPolicy) error {
		return pc.raiseHotBytes(cl, policy, 1<<50)
	})
}

// hotBytesSetting is the setting that raiseHotBytes changes.
const hotBytesSetting = "pd.rules.hot-bytes"

// raiseHotBytes modifies policy, and sends its rules to PD.
func (pc *PDChecks) raiseHotBytes(cl *kvclient.Client, policy *ordealpb.PlacementPolicy, by uint64) error {
	policy.GetRules().HotBytes += by
	what := phrase.Format("sets the threshold of hot regions in PD's rules to %d bytes",
		policy.GetRules().GetHotBytes())
	return pc.Request(state.NoVariant, what, func() error {
		_, err := cl.Policy(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Rules{Rules: policy.GetRules()}})
		return err
	})
}

// cancelStoreRemoval starts and then cancels the removal of the store that leads the most regions,
// and returns that store. It returns 0 if no store can be spared, or the step may not remove one.
func (pc *PDChecks) cancelStoreRemoval() world.NodeID {
	store := pc.BusiestStore()
	usable := xslices.Count(pc.Cluster.PD().Stores(), func(s core.StoreInfo) bool { return s.State < core.StoreDown })
	if store == 0 || usable <= pc.Config.Replicas || !pc.Allows("member/decommission") {
		return 0
	}
	what := phrase.Format("starts to remove %s, and cancels the removal", phrase.Store(store))
	pc.retryPD(func(cl *kvclient.Client) error {
		return pc.Request("member/decommission", what, func() error {
			if err := cl.RemoveStore(uint64(store), false /* cancel */); err != nil {
				return err
			}
			return cl.RemoveStore(uint64(store), true /* cancel */)
		})
	})
	return store
}

// checkStoreStays checks that a new leader does not remove a store whose removal was canceled.
func (pc *PDChecks) checkStoreStays(leader, store world.NodeID) {
	if store == 0 {
		return
	}
	pc.CountChecks(checkStoreKept, 1)
	for _, s := range pc.Cluster.PD().Stores() {
		if world.NodeID(s.ID()) == store && s.State >= core.StoreOffline {
			pc.Violate(checkStoreKept, "after %s became leader, %s is offline again, "+
				"although its removal was canceled", pc.Mention(leader), phrase.Store(store))
		}
	}
}

// retryPD retries f, each time with a new client, until it succeeds. PD must respond within
// pdLeaderTimeout.
func (pc *PDChecks) retryPD(f func(*kvclient.Client) error) {
	pc.verifyPDServes(func(p world.Proc) error { return f(pc.Cluster.Client(p)) })
}

// verifyPDServes retries f until it succeeds, and reports a violation after pdLeaderTimeout.
func (pc *PDChecks) verifyPDServes(f func(world.Proc) error) {
	pc.CountChecks(checkPDServes, 1)
	if err := pc.Retry(pdProc, pdLeaderTimeout, f); err != nil {
		pc.Violate(checkPDServes, "PD does not respond"+harness.AfterHealing+": %v", err)
	}
}

// withPolicy is like retryPD, but reads PD's policy before each call of f.
func (pc *PDChecks) withPolicy(f func(*kvclient.Client, *ordealpb.PlacementPolicy) error) {
	pc.retryPD(func(cl *kvclient.Client) error {
		policy, err := cl.Policy(&ordealpb.PolicyRequest{})
		if err != nil {
			return err
		}
		return f(cl, policy)
	})
}
