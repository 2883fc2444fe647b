package sim

import (
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// An administrator may remove PD members without regard for the remaining ones. PD must refuse any
// removal that would cost it its quorum. New members are added only after all faults are healed.

const (
	// pdRemovalTimeout is how long a refused removal is retried.
	pdRemovalTimeout = time.Second
	// noWaitTimeout is the timeout of requests whose response is ignored.
	noWaitTimeout = time.Millisecond
)

// RemovePDMembers implements nemesis.PDFaults.
func (c *Sim) RemovePDMembers(p world.Proc, members []world.NodeID) (left int, why string) {
	before := len(c.PDs())
	noWait := kvclient.Options{CallTimeout: noWaitTimeout, OpTimeout: noWaitTimeout}
	for end := p.Now().Add(pdRemovalTimeout); p.Now() < end && left < len(members); p.Sleep(pdRetryInterval) {
		for i, n := range members {
			if !slices.Contains(c.pendingPDRemovals, n) && slices.Contains(c.PDs(), n) {
				c.pendingPDRemovals = append(c.pendingPDRemovals, n)
			}
			if i > 0 {
				// The outcome is checked below.
				_ = kvclient.New(p, c.pdMembersLeaderFirst(), noWait).RemovePDMember(uint64(n))
			}
		}
		why = fmt.Sprint(c.AdminClient(p).RemovePDMember(uint64(members[0])))
		left = before - len(c.PDs())
	}
	return left, why
}

// recordCompletedRemovals records the pending member removals that have completed.
func (c *Sim) recordCompletedRemovals() {
	if len(c.pendingPDRemovals) == 0 {
		return
	}
	list := c.pdMembers()
	for _, n := range c.pendingPDRemovals {
		isMember := func(m *ordealpb.PDMember) bool { return m.GetId() == uint64(n) }
		if uint64(n) <= list.GetLastId() && !slices.ContainsFunc(list.GetMembers(), isMember) {
			c.markPDMemberRemoved(n)
		}
	}
}

// pdMembers returns the newest PD member list that is durable on a majority of its voters. Until a
// list is durable on a majority, the change may need the votes of the members that it removes, so
// none of those members may be shut down.
func (c *Sim) pdMembers() *ordealpb.PDMembers {
	newest := &ordealpb.PDMembers{}
	for _, m := range c.pds {
		list := m.Members()
		voters := xslices.Filter(list.GetMembers(), func(one *ordealpb.PDMember) bool { return !one.GetLearner() })
		hasList := func(one *ordealpb.PDMember) bool {
			n := world.NodeID(one.GetId())
			return !c.fencedPDs[n] && c.pds[n-cluster.PDNode].DurableMembersVersion() >= list.GetVersion()
		}
		if list.GetVersion() >= newest.GetVersion() && xslices.Count(voters, hasList) > len(voters)/2 {
			newest = list
		}
	}
	return newest
}

// markPDMemberRemoved records that member n was removed; 0 means no member. A member that has lost its disk is
// not added to the retired members, because it never learns of its removal.
func (c *Sim) markPDMemberRemoved(n world.NodeID) {
	c.cfg.PDNodes = slices.DeleteFunc(slices.Clone(c.cfg.PDIDs()), func(o world.NodeID) bool { return o == n })
	c.pendingPDRemovals = slices.DeleteFunc(slices.Clone(c.pendingPDRemovals), func(o world.NodeID) bool { return o == n })
	if n != 0 && !c.fencedPDs[n] && !slices.Contains(c.retired, n) {
		c.retired = append(c.retired, n)
	}
	delete(c.fencedPDs, n)
}

// NeedsPDRepair reports whether PD's member count differs from the configured one, or a membership
// change is pending.
func (c *Sim) NeedsPDRepair() bool {
	return c.pdReplacement != nil || len(c.pendingPDRemovals) > 0 || len(c.PDs()) != max(c.cfg.PDs, 1)
}

// RestorePDMembership finishes pending PD membership changes and adds members until the configured count is
// reached. It returns "" on success, or the reason why it did not finish within limit.
func (c *Sim) RestorePDMembership(p world.Proc, limit time.Duration) (why string) {
	end := p.Now().Add(limit)
	// Wait for a response from the leader, which shows that it has applied the entries left by
	// earlier leaders.
	for _, err := c.AdminClient(p).AllocID(); err != nil; _, err = c.AdminClient(p).AllocID() {
		if p.Now() >= end {
			return err.Error()
		}
		p.Sleep(pdRetryInterval)
	}
	for why == "" && (c.pdReplacement != nil || len(c.PDs()) < c.cfg.PDs) {
		if c.pdReplacement == nil {
			if err := c.joinPD(0); err != nil {
				return err.Error()
			}
		}
		why = c.FinishPDReplacement(p, end.Sub(p.Now()))
	}
	c.pendingPDRemovals = nil
	return why
}
