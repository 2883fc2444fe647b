package schedule

import (
	"fmt"
	"strings"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
)

// reshapes is a step that changes the range of its region: with it, a version other than the planned one is no sign
// that the plan is out of date.
type reshapes interface{ reshapes() }

// SplitRegion splits a region at Keys, or where its leader chooses. It is done when the version has risen.
type SplitRegion struct {
	// Version is the region's when the plan was made.
	Version uint64
	Keys    [][]byte
	// BytesMin and KeysMin are the bounds that the region has outgrown, 0 if it is split for another reason or has no such
	// bound. Its leader may have estimated its size, and find less: then there is nothing to split.
	BytesMin, KeysMin uint64
}

func (SplitRegion) reshapes() {}

// String prints the step.
func (c SplitRegion) String() string {
	if len(c.Keys) == 0 {
		return "split in the middle"
	}
	keys := xslices.Map(c.Keys, region.FormatKey)
	return "split at " + strings.Join(keys, ", ")
}

// Done reports whether the region's range has changed since.
func (c SplitRegion) Done(r *core.RegionInfo) bool {
	return r.Region.GetRegionEpoch().GetVersion() > c.Version
}

// CheckInProgress refuses a region in a joint configuration: no operator would leave it for the new regions. And it refuses one
// that is not as large as it was taken for.
func (c SplitRegion) CheckInProgress(_ *core.Snapshot, r *core.RegionInfo) string {
	if region.Joint(r.Region) {
		return "the region is in a joint configuration"
	}
	if c.BytesMin+c.KeysMin > 0 && r.ApproximateSize > 0 && !outgrown(r.ApproximateSize, c.BytesMin) &&
		!outgrown(r.ApproximateKeys, c.KeysMin) {
		return fmt.Sprintf("the region has %d B and %d keys only", r.ApproximateSize, r.ApproximateKeys)
	}
	return ""
}

func (SplitRegion) confChanges(*core.RegionInfo) uint64 { return 0 }

func (c SplitRegion) writeCommand(_ *core.RegionInfo, cmd *pdpb.RegionHeartbeatResponse) bool {
	cmd.SplitRegion = &pdpb.SplitRegion{Policy: pdpb.CheckPolicy_APPROXIMATE}
	if len(c.Keys) > 0 {
		cmd.SplitRegion = &pdpb.SplitRegion{Policy: pdpb.CheckPolicy_USEKEY, Keys: c.Keys}
	}
	return true
}

// MergeInto makes a region part of its neighbour Target. It is done when the region is gone and Target has its keys,
// which Controller.Sweep notices.
type MergeInto struct {
	// Version is the region's when the plan was made. It rises when the region is frozen for the merge (PrepareMerge),
	// and again if the merge is rolled back.
	Version uint64
	Target  *metapb.Region
}

func (MergeInto) reshapes() {}

// String prints the step.
func (m MergeInto) String() string { return fmt.Sprintf("merge into r%d", m.Target.GetId()) }

// Done is never seen in the region itself.
func (MergeInto) Done(*core.RegionInfo) bool { return false }

// CheckInProgress refuses a target that has changed, or has its peers elsewhere, or cannot be counted on.
func (m MergeInto) CheckInProgress(s *core.Snapshot, r *core.RegionInfo) string {
	if m.rolledBack(r) {
		return "the merge was rolled back"
	}
	if m.begun(r) {
		return "" // only the stores can roll it back
	}
	t := s.Region(m.Target.GetId())
	switch {
	case t == nil || !region.SameEpoch(t.Region.GetRegionEpoch(), m.Target.GetRegionEpoch()):
		return fmt.Sprintf("r%d has changed", m.Target.GetId())
	case !sameStores(r.Region, t.Region):
		return fmt.Sprintf("r%d has its peers elsewhere", t.ID())
	case !allHealthy(s, r) || !allHealthy(s, t):
		return "not all peers are healthy"
	}
	return ""
}

func (m MergeInto) begun(r *core.RegionInfo) bool {
	return r.Region.GetRegionEpoch().GetVersion() != m.Version
}

// rolledBack says whether the stores have started the merge and rolled it back: each of the two raises the version by
// one.
func (m MergeInto) rolledBack(r *core.RegionInfo) bool {
	return r.Region.GetRegionEpoch().GetVersion() > m.Version+1
}

func (MergeInto) confChanges(*core.RegionInfo) uint64 { return 1 }

func (m MergeInto) writeCommand(r *core.RegionInfo, cmd *pdpb.RegionHeartbeatResponse) bool {
	cmd.Merge = &pdpb.Merge{Target: m.Target}
	return !m.begun(r)
}

// sameStores says whether two regions have peers of the same kind on the same stores.
func sameStores(a, b *metapb.Region) bool {
	if len(a.GetPeers()) != len(b.GetPeers()) {
		return false
	}
	for _, p := range a.GetPeers() {
		if q := region.FindPeer(b, p.GetStoreId()); q == nil || q.GetRole() != p.GetRole() {
			return false
		}
	}
	return true
}
