package sim

import (
	"bytes"
	"fmt"

	"ordeal/internal/proto/region"
)

// PDViewDiff describes the first difference between PD's view and the actual regions, or returns ""
// if there is none. It compares the set of regions and their ranges, epochs, peers and leaders. PD
// may lag, but must converge eventually.
func (c *Sim) PDViewDiff() string {
	if c.PDLeader() == 0 {
		return "PD has no leader"
	}
	// Both lists are sorted by start key.
	actual := c.Regions()
	inPD := c.PD().Regions()
	if len(actual) != len(inPD) {
		return fmt.Sprintf("PD has %d regions, want %d", len(inPD), len(actual))
	}
	for i, t := range actual {
		b := inPD[i]
		e := b.Region.GetRegionEpoch()
		sameRange := bytes.Equal(t.Start, b.Region.GetStartKey()) && bytes.Equal(t.End, b.Region.GetEndKey())
		switch {
		case t.ID != b.ID() || !sameRange:
			return fmt.Sprintf("PD has %s, want region %d [%s,%s)", b, t.ID,
				region.FormatKey(t.Start), region.FormatKey(t.End))
		case t.Version != e.GetVersion() || t.ConfVer != e.GetConfVer():
			return fmt.Sprintf("PD has %s, want version %d and conf_ver %d", b, t.Version, t.ConfVer)
		case uint64(t.Leader) != b.LeaderStore():
			return fmt.Sprintf("PD has %s, want the leader on store %d", b, t.Leader)
		}
		for _, p := range t.Peers {
			if q := region.FindPeerByID(b.Region, p.ID); q == nil || q.GetStoreId() != uint64(p.Store) {
				return fmt.Sprintf("PD has %s, want peer %d on store %d", b, p.ID, p.Store)
			}
		}
	}
	return ""
}
