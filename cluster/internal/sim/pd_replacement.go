package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// pdReplaceTimeout is how long a nemesis waits for a PD membership change.
	pdReplaceTimeout = 2 * time.Second
	// pdRetryInterval is the pause between two attempts at a PD membership change.
	pdRetryInterval = 50 * time.Millisecond
	// pdsCreatedMax bounds the total number of PD members created during a run.
	pdsCreatedMax = int(cluster.FirstClient-cluster.PDNode) / 2
)

// memberReplacement describes the replacement of an old PD member by a new one.
type memberReplacement struct {
	// old is the member to remove. If it is 0, the new member is only added.
	old world.NodeID
	// next is the new member.
	next world.NodeID
}

// ReplacePDMember implements target.Losses. The new member counts as a member immediately.
// The old member keeps counting as one until its removal is confirmed. If PD has too few members,
// the old member is not removed.
//
// If the replacement cannot start, added is 0 and reason is set. If it has started but not
// finished in time, both are set, and FinishPDReplacement continues it.
func (g *pdGroup) ReplacePDMember(p world.Proc, old world.NodeID) (added world.NodeID, reason string, err error) {
	all := g.PDs()
	switch {
	case g.pdReplacement != nil:
		return 0, "another member is being replaced", nil
	case len(all) >= cluster.PDsMax || len(g.pds) >= pdsCreatedMax:
		return 0, fmt.Sprintf("member limit reached: %d current, %d in total", len(all), len(g.pds)), nil
	case len(g.fencedPDs) > 0:
		return 0, "a member has lost its disk, so no other member can be removed", nil
	}
	if len(g.PDs()) < g.sim.cfg.PDs {
		old = 0 // other members were removed without replacement
	}
	if err := g.joinPD(old); err != nil {
		return 0, "", err
	}
	added = g.pdReplacement.next
	reason = g.FinishPDReplacement(p, pdReplaceTimeout)
	return added, reason, nil
}

// joinPD starts a new member to replace old. If old is 0, no member is replaced.
func (g *pdGroup) joinPD(old world.NodeID) error {
	next := cluster.PDNode + world.NodeID(len(g.pds))
	g.sim.cfg.PDNodes = append(slices.Clone(g.PDs()), next)
	g.pdReplacement = &memberReplacement{old: old, next: next}
	g.sim.omitFlags(next)
	return g.addPD(next, true /* join */)
}

// FinishPDReplacement continues the PD member replacement in progress, if any. It returns "" on
// success, or the reason why it did not finish within limit.
func (g *pdGroup) FinishPDReplacement(p world.Proc, limit time.Duration) (reason string) {
	end := p.Now().Add(limit)
	for g.pdReplacement != nil {
		if !slices.Contains(g.PDs(), g.pdReplacement.next) {
			g.pdReplacement = nil // the new member was removed in the meantime
			return ""
		}
		err := g.advancePDReplacement(p)
		if err == nil {
			g.markPDMemberRemoved(g.pdReplacement.old)
			g.pdReplacement = nil
			return ""
		}
		if p.Now() >= end {
			return err.Error()
		}
		p.Sleep(pdRetryInterval)
	}
	return ""
}

// advancePDReplacement makes one attempt at the replacement in progress, and returns nil if it is
// complete. The old member is removed only once the new one is durably a voter.
func (g *pdGroup) advancePDReplacement(p world.Proc) error {
	cl := g.sim.AdminClient(p)
	if err := cl.AddPDMember(uint64(g.pdReplacement.next), "", ""); err != nil {
		return err
	}
	for _, m := range g.pdMembers().GetMembers() {
		if m.GetId() == uint64(g.pdReplacement.next) && !m.GetLearner() {
			if g.pdReplacement.old == 0 {
				return nil
			}
			return cl.RemovePDMember(uint64(g.pdReplacement.old))
		}
	}
	return errors.New("the new member has not caught up")
}

// Retired returns the current incarnations of the removed PD members that are still running.
func (g *pdGroup) Retired() []*pd.Member {
	running := xslices.Filter(g.retired, g.sim.World.Up)
	return xslices.Map(running, g.PDMember)
}

// IsStranded reports whether the retired member m has no way to find PD. To find PD, m must know
// either a current member that has kept its disk, or a removed member that is still running and has
// a newer member list. A member can become stranded because removed members do not start again
// after a crash.
func (g *pdGroup) IsStranded(m *pd.Member) bool {
	known := m.Contacts()
	for _, one := range known.GetMembers() {
		n := world.NodeID(one.GetId())
		if slices.Contains(g.PDs(), n) && !g.IsFenced(n) {
			return false
		}
		other := g.PDMember(n)
		if other != nil && other.Removed() && other.Contacts().GetVersion() > known.GetVersion() {
			return false
		}
	}
	return true
}

// An administrator may remove PD members without regard for the remaining ones. PD must refuse any
// removal that would cost it its quorum. New members are added only after all faults are healed.

const (
	// pdRemovalTimeout is how long a refused removal is retried.
	pdRemovalTimeout = time.Second
	// noWaitTimeout is the timeout of requests whose response is ignored.
	noWaitTimeout = time.Millisecond
)

// RemovePDMembers implements target.Losses. It awaits only the response for the first member, so
// that the removals race with each other. left is the number of members that have left PD within
// pdRemovalTimeout, and reason is the text of the last response for the first member.
func (g *pdGroup) RemovePDMembers(p world.Proc, members []world.NodeID) (left int, reason string) {
	before := len(g.PDs())
	noWait := kvclient.Options{CallTimeout: noWaitTimeout, OpTimeout: noWaitTimeout}
	end := p.Now().Add(pdRemovalTimeout)
	for p.Now() < end && left < len(members) {
		for i, n := range members {
			if !slices.Contains(g.pendingPDRemovals, n) && slices.Contains(g.PDs(), n) {
				g.pendingPDRemovals = append(g.pendingPDRemovals, n)
			}
			if i > 0 {
				// The outcome is checked below.
				cl := kvclient.New(p, g.pdMembersLeaderFirst(), noWait)
				_ = cl.RemovePDMember(uint64(n))
			}
		}
		err := g.sim.AdminClient(p).RemovePDMember(uint64(members[0]))
		reason = fmt.Sprint(err)
		left = before - len(g.PDs())
		p.Sleep(pdRetryInterval)
	}
	return left, reason
}

// recordCompletedRemovals records the pending member removals that have completed.
func (g *pdGroup) recordCompletedRemovals() {
	if len(g.pendingPDRemovals) == 0 {
		return
	}
	list := g.pdMembers()
	for _, n := range g.pendingPDRemovals {
		isMember := func(m *ordealpb.PDMember) bool { return m.GetId() == uint64(n) }
		// A member that has not been added yet is missing from the list too.
		wasAdded := uint64(n) <= list.GetLastId()
		if wasAdded && !slices.ContainsFunc(list.GetMembers(), isMember) {
			g.markPDMemberRemoved(n)
		}
	}
}

// pdMembers returns the newest PD member list that is durable on a majority of its voters. Until a
// list is durable on a majority, the change may need the votes of the members that it removes, so
// none of those members may be shut down.
func (g *pdGroup) pdMembers() *ordealpb.PDMembers {
	newest := &ordealpb.PDMembers{}
	for _, m := range g.pds {
		list := m.Members()
		voters := xslices.Filter(list.GetMembers(), func(one *ordealpb.PDMember) bool { return !one.GetLearner() })
		hasList := func(one *ordealpb.PDMember) bool {
			n := world.NodeID(one.GetId())
			return !g.fencedPDs[n] && g.pds[n-cluster.PDNode].DurableMembersVersion() >= list.GetVersion()
		}
		if list.GetVersion() >= newest.GetVersion() && xslices.Count(voters, hasList) > len(voters)/2 {
			newest = list
		}
	}
	return newest
}

// markPDMemberRemoved records that member n was removed; 0 means no member. A member that has lost
// its disk is not added to the retired members, because it never learns of its removal.
func (g *pdGroup) markPDMemberRemoved(n world.NodeID) {
	isRemoved := func(o world.NodeID) bool { return o == n }
	// Both lists are copied, because callers may be iterating over them.
	g.sim.cfg.PDNodes = slices.DeleteFunc(slices.Clone(g.sim.cfg.PDIDs()), isRemoved)
	g.pendingPDRemovals = slices.DeleteFunc(slices.Clone(g.pendingPDRemovals), isRemoved)
	if n != 0 && !g.fencedPDs[n] && !slices.Contains(g.retired, n) {
		g.retired = append(g.retired, n)
	}
	delete(g.fencedPDs, n)
}

// NeedsPDRepair reports whether PD's member count differs from the configured one, or a membership
// change is pending.
func (g *pdGroup) NeedsPDRepair() bool {
	if g.pdReplacement != nil || len(g.pendingPDRemovals) > 0 {
		return true
	}
	return len(g.PDs()) != max(g.sim.cfg.PDs, 1)
}

// RestorePDMembership finishes pending PD membership changes and adds members until the configured
// count is reached. It returns "" on success, or the reason why it did not finish within limit.
func (g *pdGroup) RestorePDMembership(p world.Proc, limit time.Duration) (reason string) {
	end := p.Now().Add(limit)
	// Wait for a response from the leader, which shows that it has applied the entries left by
	// earlier leaders.
	for {
		_, err := g.sim.AdminClient(p).AllocID()
		if err == nil {
			break
		}
		if p.Now() >= end {
			return err.Error()
		}
		p.Sleep(pdRetryInterval)
	}

	for reason == "" && (g.pdReplacement != nil || len(g.PDs()) < g.sim.cfg.PDs) {
		if g.pdReplacement == nil {
			if err := g.joinPD(0 /* old */); err != nil {
				return err.Error()
			}
		}
		reason = g.FinishPDReplacement(p, end.Sub(p.Now()))
	}
	g.pendingPDRemovals = nil
	return reason
}
