package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/pd"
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

// IsStranded reports whether the retired member m has no way to find PD.
func (g *pdGroup) IsStranded(m *pd.Member) bool { return g.isDeadEnd(m.Contacts()) }

// isDeadEnd reports whether PD cannot be found from a member list. To lead to PD, the list must name
// either a current member that has kept its disk, or a removed member that is still running and has
// a newer list. Removed members do not start again after a crash.
func (g *pdGroup) isDeadEnd(known *ordealpb.PDMembers) bool {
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
