package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/world"
)

const (
	// pdReplaceTimeout is how long a nemesis waits for a PD membership change, and pdRetryInterval is the
	// retry interval.
	pdReplaceTimeout, pdRetryInterval = 2 * time.Second, 50 * time.Millisecond
	// pdsCreatedMax bounds the total number of PD members created during a run.
	pdsCreatedMax = int(cluster.FirstClient-cluster.PDNode) / 2
)

// memberReplacement describes the replacement of an old PD member by a new one. If the old field is
// 0, the new member is added and no member is removed.
type memberReplacement struct{ old, next world.NodeID }

// ReplacePDMember implements nemesis.PDFaults. The new member counts as a member immediately.
// The old member keeps counting as one until its removal is confirmed. If PD has too few members,
// the old member is not removed.
func (c *Sim) ReplacePDMember(p world.Proc, old world.NodeID) (added world.NodeID, why string, err error) {
	switch all := c.PDs(); {
	case c.pdReplacement != nil:
		return 0, "another member is being replaced", nil
	case len(all) >= cluster.PDsMax || len(c.pds) >= pdsCreatedMax:
		return 0, fmt.Sprintf("member limit reached: %d current, %d in total", len(all), len(c.pds)), nil
	case len(c.fencedPDs) > 0:
		return 0, "a member has lost its disk, so no other member can be removed", nil
	}
	if len(c.PDs()) < c.cfg.PDs {
		old = 0 // other members were removed without replacement
	}
	if err := c.joinPD(old); err != nil {
		return 0, "", err
	}
	next := c.pdReplacement.next
	return next, c.FinishPDReplacement(p, pdReplaceTimeout), nil
}

// joinPD starts a new member to replace the given member. If the argument is 0, no member is
// replaced.
func (c *Sim) joinPD(old world.NodeID) error {
	next := cluster.PDNode + world.NodeID(len(c.pds))
	c.cfg.PDNodes = append(slices.Clone(c.PDs()), next)
	c.pdReplacement = &memberReplacement{old: old, next: next}
	return c.addPD(next, true)
}

// FinishPDReplacement continues the PD member replacement in progress, if any. It returns "" on success,
// or the reason why it did not finish within limit.
func (c *Sim) FinishPDReplacement(p world.Proc, limit time.Duration) (why string) {
	for end := p.Now().Add(limit); c.pdReplacement != nil; p.Sleep(pdRetryInterval) {
		if !slices.Contains(c.PDs(), c.pdReplacement.next) {
			c.pdReplacement = nil // the new member was removed in the meantime
			return ""
		}
		err := c.advancePDReplacement(p)
		if err == nil {
			c.markPDMemberRemoved(c.pdReplacement.old)
			c.pdReplacement = nil
			return ""
		}
		if p.Now() >= end {
			return err.Error()
		}
	}
	return ""
}

func (c *Sim) advancePDReplacement(p world.Proc) error {
	cl := c.AdminClient(p)
	if err := cl.AddPDMember(uint64(c.pdReplacement.next), "", ""); err != nil {
		return err
	}
	for _, m := range c.pdMembers().GetMembers() {
		if m.GetId() == uint64(c.pdReplacement.next) && !m.GetLearner() {
			if c.pdReplacement.old == 0 {
				return nil
			}
			return cl.RemovePDMember(uint64(c.pdReplacement.old))
		}
	}
	return errors.New("the new member has not caught up")
}

// Retired returns the current incarnations of the removed PD members that are still running.
func (c *Sim) Retired() []*pd.Member {
	return xslices.Map(xslices.Filter(c.retired, c.World.Up), c.PDMember)
}

// IsStranded reports whether the retired member m has no way to find PD. To find PD, m must know
// either a current member that has kept its disk, or a removed member that is still running and has
// a newer member list. A member can become stranded because removed members do not start again
// after a crash.
func (c *Sim) IsStranded(m *pd.Member) bool {
	known := m.Contacts()
	for _, one := range known.GetMembers() {
		n := world.NodeID(one.GetId())
		if slices.Contains(c.PDs(), n) && !c.IsFenced(n) {
			return false
		}
		other := c.PDMember(n)
		if other != nil && other.Removed() && other.Contacts().GetVersion() > known.GetVersion() {
			return false
		}
	}
	return true
}
