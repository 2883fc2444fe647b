package sim

import (
	"bytes"
	"slices"

	"ordeal/cluster/internal/names"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/pd/core"
	"ordeal/system/store"
	"ordeal/world"
)

// PDViewDiff describes the first difference between PD's view and the actual regions, or returns ""
// if there is none. It compares the set of regions and their ranges, epochs, peers and leaders, and
// the addresses, labels and settings of the stores. PD may lag, but must converge eventually.
func (c *Sim) PDViewDiff() phrase.Text {
	if c.PDLeader() == 0 {
		return phrase.Format("PD has no leader")
	}
	// Both lists are sorted by start key.
	actual := c.Regions()
	inPD := c.PD().Regions()
	if len(actual) != len(inPD) {
		return phrase.Format("PD has %d regions, want %d", len(inPD), len(actual))
	}
	mention := func(r *core.RegionInfo) phrase.Text { return names.RegionAs(r.String(), r.Region) }
	for i, want := range actual {
		got := inPD[i]
		epoch := got.Region.GetRegionEpoch()
		sameStart := bytes.Equal(want.Start, got.Region.GetStartKey())
		sameEnd := bytes.Equal(want.End, got.Region.GetEndKey())
		switch {
		case want.ID != got.ID() || !sameStart || !sameEnd:
			return phrase.Format("PD has %s, want %s %s",
				mention(got), phrase.Region(want.ID), c.KeysBetween(want.Start, want.End))
		case want.Version != epoch.GetVersion() || want.ConfVer != epoch.GetConfVer():
			return phrase.Format("PD has %s, want version %d and conf_ver %d", mention(got), want.Version, want.ConfVer)
		case uint64(want.Leader) != got.LeaderStore():
			return phrase.Format("PD has %s, want the leader on %s", mention(got), phrase.Store(want.Leader))
		}
		for _, p := range want.Peers {
			known := region.FindPeerByID(got.Region, p.ID)
			if known == nil || known.GetStoreId() != uint64(p.Store) {
				return phrase.Format("PD has %s, want peer %d on %s", mention(got), p.ID, phrase.Store(p.Store))
			}
		}
	}
	return c.storesDiff()
}

// storesDiff describes the first running store whose labels or settings differ in PD, or returns
// "". The labels include its address. PD accepts no changes from a store that is lost or removed.
func (c *Sim) storesDiff() phrase.Text {
	for _, inPD := range c.PD().Stores() {
		s := c.store(world.NodeID(inPD.ID()))
		if s == nil || s.lost || !c.World.Up(s.id) || inPD.State == core.StoreTombstone {
			continue
		}
		var got []store.Label
		for _, l := range inPD.Meta.GetLabels() {
			if !IsReservedLabel(l) {
				got = append(got, store.Label{Key: l.GetKey(), Value: l.GetValue()})
			}
		}
		if !slices.Equal(got, s.labels) {
			return phrase.Format("PD has the labels %v of %s, want %v", got, phrase.Store(s.id), s.labels)
		}
		if applied, _ := s.store.Settings(); applied != c.PD().Settings().Stores {
			cluster, own := c.PD().Settings(), c.PD().Settings()
			own.Stores = applied
			name := own.Values().Differing(cluster.Values()).Names()[0]
			return phrase.Format("%s has the setting %s=%s, want %s",
				phrase.Store(s.id), name, own.Values()[name], cluster.Values()[name])
		}
	}
	return phrase.Text{}
}

// IsReservedLabel reports whether a store sets a label itself, so that no operator can change it.
func IsReservedLabel(l *metapb.StoreLabel) bool {
	return l.GetKey() == region.DiskLabel || l.GetKey() == region.APILabel
}
