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
	for i, want := range actual {
		got := inPD[i]
		epoch := got.Region.GetRegionEpoch()
		sameStart := bytes.Equal(want.Start, got.Region.GetStartKey())
		sameEnd := bytes.Equal(want.End, got.Region.GetEndKey())
		switch {
		case want.ID != got.ID() || !sameStart || !sameEnd:
			return fmt.Sprintf("PD has %s, want region %d [%s,%s)",
				got, want.ID, region.FormatKey(want.Start), region.FormatKey(want.End))
		case want.Version != epoch.GetVersion() || want.ConfVer != epoch.GetConfVer():
			return fmt.Sprintf("PD has %s, want version %d and conf_ver %d", got, want.Version, want.ConfVer)
		case uint64(want.Leader) != got.LeaderStore():
			return fmt.Sprintf("PD has %s, want the leader on store %d", got, want.Leader)
		}
		for _, p := range want.Peers {
			known := region.FindPeerByID(got.Region, p.ID)
			if known == nil || known.GetStoreId() != uint64(p.Store) {
				return fmt.Sprintf("PD has %s, want peer %d on store %d", got, p.ID, p.Store)
			}
		}
	}
	return ""
}
