package sim

import (
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/internal/kv/proto/ordealpb"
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

// RemovePDMembers implements target.Losses. It awaits only the response for the first member, so
// that the removals race with each other. left is the number of members that have left PD within
// pdRemovalTimeout, and reason is the text of the last error for the first member, or "<nil>" if PD
// has accepted that request.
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
