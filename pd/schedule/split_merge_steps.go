package schedule

import (
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/pd/core"
)

// rangeChanger marks steps that change their region's range. For these, a higher version does not
// mean that the operator is stale.
type rangeChanger interface{ changesRange() }

// SplitRegion is a step that splits a region at a key chosen by its leader. It is done when the
// version has increased.
type SplitRegion struct {
	// Version is the region's version when the operator was created.
	Version uint64
	// BytesMin is the size threshold, or 0 if it is disabled or the region is split for another
	// reason. The reported size may be an overestimate; the step is canceled if the region turns
	// out to be below both thresholds.
	BytesMin uint64
	// KeysMin is like BytesMin, for the key count.
	KeysMin uint64
}

func (SplitRegion) changesRange() {}

// String returns a description of the step.
func (SplitRegion) String() string { return "split in the middle" }

// Done reports whether the region's version has increased.
func (sr SplitRegion) Done(r *core.RegionInfo) bool {
	return r.Region.GetRegionEpoch().GetVersion() > sr.Version
}

// CheckInProgress implements Step. It rejects a region in a joint configuration, because the new
// regions would inherit that configuration and no operator would take them out of it. It also
// rejects a region that turns out to be below the split thresholds, or to have a single key.
func (sr SplitRegion) CheckInProgress(_ *core.Snapshot, r *core.RegionInfo) string {
	if region.IsJoint(r.Region) {
		return "the region is in a joint configuration"
	}
	hasThreshold := sr.BytesMin+sr.KeysMin > 0
	isLarge := reachesThreshold(r.ApproximateSize, sr.BytesMin) || reachesThreshold(r.ApproximateKeys, sr.KeysMin)
	// The check for an unknown size (0) is redundant: core.Cluster retains the last known size and
	// key count until the range changes, and the step is then done.
	if hasThreshold && r.ApproximateSize > 0 && (!isLarge || isIndivisible(r)) {
		return fmt.Sprintf("the region has only %d B and %d keys", r.ApproximateSize, r.ApproximateKeys)
	}
	return ""
}

func (SplitRegion) confChanges(*core.RegionInfo) uint64 { return 0 }

func (SplitRegion) writeCommand(_ *core.RegionInfo, cmd *pdpb.RegionHeartbeatResponse) bool {
	cmd.SplitRegion = &pdpb.SplitRegion{Policy: pdpb.CheckPolicy_APPROXIMATE}
	return true
}

// MergeInto is a step that merges a region into its neighbor Target. It is done when the region no
// longer exists and Target covers its keys, which Controller.Sweep detects.
type MergeInto struct {
	// Version is the region's version when the operator was created. The version increases when the
	// region is frozen for the merge (PrepareMerge), and again if the merge is rolled back.
	Version uint64
	// Target is the neighbor as planned. The merge does not start if its epoch has changed.
	Target *metapb.Region
}

func (MergeInto) changesRange() {}

// String returns a description of the step.
func (m MergeInto) String() string { return fmt.Sprintf("merge into r%d", m.Target.GetId()) }

// Done always returns false, since a merged region sends no more heartbeats.
func (MergeInto) Done(*core.RegionInfo) bool { return false }

// CheckInProgress implements Step. It rejects a merge that was rolled back, a target that has
// changed or has its peers on other stores, and unhealthy peers.
func (m MergeInto) CheckInProgress(s *core.Snapshot, r *core.RegionInfo) string {
	if m.isRolledBack(r) {
		return "the merge was rolled back"
	}
	if m.hasStarted(r) {
		return "" // only the stores can roll it back
	}
	t := s.Region(m.Target.GetId())
	switch {
	case t == nil || !region.SameEpoch(t.Region.GetRegionEpoch(), m.Target.GetRegionEpoch()):
		return fmt.Sprintf("r%d has changed", m.Target.GetId())
	case !sameStores(r.Region, t.Region):
		return fmt.Sprintf("r%d has its peers on other stores", t.ID())
	case !allHealthy(s, r) || !allHealthy(s, t):
		return "not all peers are healthy"
	}
	return ""
}

// hasStarted reports whether r's version has changed, which PrepareMerge does first.
func (m MergeInto) hasStarted(r *core.RegionInfo) bool {
	return r.Region.GetRegionEpoch().GetVersion() != m.Version
}

// isRolledBack reports whether the stores started the merge and rolled it back. Each of the two
// increments the version.
func (m MergeInto) isRolledBack(r *core.RegionInfo) bool {
	return r.Region.GetRegionEpoch().GetVersion() > m.Version+1
}

// confChanges always allows for the increment by PrepareMerge.
func (MergeInto) confChanges(*core.RegionInfo) uint64 { return 1 }

func (m MergeInto) writeCommand(r *core.RegionInfo, cmd *pdpb.RegionHeartbeatResponse) bool {
	cmd.Merge = &pdpb.Merge{Target: m.Target}
	return !m.hasStarted(r)
}

// sameStores reports whether two regions have peers with the same roles on the same stores.
func sameStores(a, b *metapb.Region) bool {
	differs := func(p *metapb.Peer) bool {
		q := region.FindPeer(b, p.GetStoreId())
		return q == nil || q.GetRole() != p.GetRole()
	}
	return len(a.GetPeers()) == len(b.GetPeers()) && !slices.ContainsFunc(a.GetPeers(), differs)
}
