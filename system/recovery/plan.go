package recovery

import (
	"cmp"
	"maps"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/xslices"
)

// Range is a range of keys whose region is replaced.
type Range struct {
	// Start is the first key.
	Start []byte `json:"start"`
	// End is the key after the last, or empty if there is no upper bound.
	End []byte `json:"end"`
	// Store is the store that holds the first replica of the new region.
	Store uint64 `json:"store"`
	// SourceRegion is the region whose replica on Store provides the data. It is 0 if no replica is
	// left, in which case the range becomes empty.
	SourceRegion uint64 `json:"source_region"`
	// CorruptOn lists the stores that have a quarantined replica of some of the keys.
	CorruptOn []uint64 `json:"corrupt_on,omitempty"`
}

// component is a range of keys whose replicas depend on each other, but on no replica outside it.
// A plan either replaces all regions of a component, or leaves all of them alone. In a cluster
// without splits and merges in progress, each region is a component.
type component struct {
	// ranges are the new regions, in key order.
	ranges []Range
	// ended lists the regions that they replace.
	ended []uint64
}

// survey is the state of the surviving stores.
type survey struct {
	// stores lists the surviving stores in ascending order.
	stores []*metapb.Store
	// replicas holds the reports of each region, in the order of stores.
	replicas map[uint64][]replica
	// atPD lists the regions that PD knows.
	atPD []*metapb.Region
}

// segment is a range of keys that contains no boundary of any known region.
type segment struct {
	start, end []byte
	// best is the most advanced replica that holds the keys. Its report is nil if there is none.
	best replica
	// corruptOn lists the stores that have a quarantined replica of the keys.
	corruptOn []uint64
	// linked is true if the segment is in the same component as the next one.
	linked bool
	// regions lists the regions whose replicas have their first keys here.
	regions []uint64
	// uninitialized lists the regions that have only uninitialized replicas, which await these
	// keys.
	uninitialized []uint64
}

// keySpace holds segments that cover all keys, in order.
type keySpace []segment

// lostComponents returns the components that cannot serve all their keys, in key order.
func (s *survey) lostComponents() []component {
	space := s.divideKeySpace()
	s.chooseReplicas(space)
	s.linkSegments(space)
	load := s.countReplicas()

	var lost []component
	for len(space) > 0 {
		// The last segment is never linked, so the search always succeeds.
		last := slices.IndexFunc(space, func(seg segment) bool { return !seg.linked })
		segments := space[:last+1]
		space = space[last+1:]
		if slices.ContainsFunc(segments, func(seg segment) bool { return !s.canServe(seg.best) }) {
			lost = append(lost, s.replace(segments, load))
		}
	}
	return lost
}

// regionIDs returns the IDs of all reported regions in ascending order.
func (s *survey) regionIDs() []uint64 { return slices.Sorted(maps.Keys(s.replicas)) }

// descriptors returns every known state of every region.
func (s *survey) descriptors() []*metapb.Region {
	all := slices.Clone(s.atPD)
	for _, id := range s.regionIDs() {
		for _, r := range s.replicas[id] {
			all = append(all, r.GetRegion())
		}
	}
	return all
}

// divideKeySpace divides the key space at every known region boundary.
func (s *survey) divideKeySpace() keySpace {
	bounds := []string{""}
	for _, r := range s.descriptors() {
		bounds = append(bounds, string(r.GetStartKey()), string(r.GetEndKey()))
	}
	bounds = xslices.SortedSet(bounds)
	space := make(keySpace, len(bounds))
	for i, start := range bounds {
		space[i].start = []byte(start)
		if i > 0 {
			space[i-1].end = space[i].start
		}
	}
	return space
}

// span returns the indexes of the first and the last segment of a region.
func (space keySpace) span(r *metapb.Region) (first, last int) {
	indexOf := func(key []byte) int {
		i, _ := slices.BinarySearchFunc(space, key, func(seg segment, key []byte) int {
			return slices.Compare(seg.start, key)
		})
		return i
	}
	if len(r.GetEndKey()) == 0 {
		return indexOf(r.GetStartKey()), len(space) - 1
	}
	return indexOf(r.GetStartKey()), indexOf(r.GetEndKey()) - 1
}

// of returns the segments of a region.
func (space keySpace) of(r *metapb.Region) keySpace {
	first, last := space.span(r)
	return space[first : last+1]
}

// chooseReplicas finds the most advanced replica of each segment.
func (s *survey) chooseReplicas(space keySpace) {
	for _, id := range s.regionIDs() {
		for _, r := range s.replicas[id] {
			if !r.holdsRange() {
				continue
			}
			segments := space.of(r.GetRegion())
			for i := range segments {
				seg := &segments[i]
				if r.GetQuarantined() {
					seg.corruptOn = append(seg.corruptOn, r.store)
				} else if seg.best.ReplicaReport == nil || r.isAheadOf(seg.best) {
					seg.best = r
				}
			}
		}
	}
}

// linkSegments joins the segments on which one region depends. These are the ranges of all its
// replicas, since a region ends everywhere or nowhere. They also include the neighbors of a replica
// that may have to apply a merge, which needs the neighbor's data.
func (s *survey) linkSegments(space keySpace) {
	atPD := map[uint64]*metapb.Region{}
	for _, r := range s.atPD {
		atPD[r.GetId()] = r
	}
	for _, id := range s.regionIDs() {
		// The region's replicas span the segments from first to last, inclusive.
		first, last := len(space), -1
		var newest uint64 // the highest version among the replicas
		for _, r := range s.replicas[id] {
			if !r.holdsRange() {
				continue
			}
			from, to := space.span(r.GetRegion())
			// The merge may involve either neighbor, so include one segment on each side.
			if r.GetMerging() || space.supersedes(r) {
				from, to = max(from-1, 0), min(to+1, len(space)-1)
			}
			first = min(first, from)
			last = max(last, to)
			newest = max(newest, r.version())
		}
		if last < 0 {
			s.markUninitialized(space, id)
			continue
		}
		// If the region has moved to other keys, its stale replicas must end together with it.
		if r := atPD[id]; r.GetRegionEpoch().GetVersion() > newest {
			from, to := space.span(r)
			first, last = min(first, from), max(last, to)
		}
		space[first].regions = append(space[first].regions, id)
		for i := first; i < last; i++ {
			space[i].linked = true
		}
	}
}

// supersedes reports whether a replica in service lags behind a split or a merge of its keys.
func (space keySpace) supersedes(r replica) bool {
	isNewer := func(seg segment) bool { return seg.best.version() > r.version() }
	return !r.GetQuarantined() && slices.ContainsFunc(space.of(r.GetRegion()), isNewer)
}

// markUninitialized records where the uninitialized replicas of a region expect its keys.
func (s *survey) markUninitialized(space keySpace, id uint64) {
	for _, r := range s.replicas[id] {
		if r.GetPeerId() == 0 {
			continue
		}
		segments := space.of(r.GetRegion())
		for i := range segments {
			segments[i].uninitialized = append(segments[i].uninitialized, id)
		}
	}
}

// replace returns the replacement of a component's regions. load holds the number of replicas on
// each store, and is updated for the empty regions that are added.
func (s *survey) replace(segments keySpace, load map[uint64]int) component {
	var c component
	for i, seg := range segments {
		// Consecutive segments with the same source replica form one range.
		if i == 0 || seg.best != segments[i-1].best {
			r := Range{Start: seg.start, Store: seg.best.store, SourceRegion: seg.best.GetRegion().GetId()}
			if r.SourceRegion == 0 {
				r.Store = s.emptiestStore(load)
				load[r.Store]++
			}
			c.ranges = append(c.ranges, r)
		}
		r := &c.ranges[len(c.ranges)-1]
		r.End = seg.end
		r.CorruptOn = xslices.SortedSet(append(r.CorruptOn, seg.corruptOn...))
		c.ended = append(c.ended, seg.regions...)
		c.ended = append(c.ended, seg.uninitialized...)
	}
	return c
}

// countReplicas returns the number of replicas on each store.
func (s *survey) countReplicas() map[uint64]int {
	load := map[uint64]int{}
	for _, id := range s.regionIDs() {
		for _, r := range s.replicas[id] {
			if r.holdsRange() {
				load[r.store]++
			}
		}
	}
	return load
}

// emptiestStore returns the store with the fewest replicas. It prefers the stores that are not
// being decommissioned.
func (s *survey) emptiestStore(load map[uint64]int) uint64 {
	return slices.MinFunc(s.stores, func(a, b *metapb.Store) int {
		return cmp.Or(
			cmp.Compare(a.GetState(), b.GetState()),
			cmp.Compare(load[a.GetId()], load[b.GetId()]),
		)
	}).GetId()
}

// versionGap is the distance between the highest known version and that of the new regions. The
// failed stores may have split and merged regions further, and clients may have cached the results.
const versionGap = 1_000_000

// newVersion returns the version of the new regions.
func (s *survey) newVersion() uint64 {
	highest := uint64(0)
	for _, r := range s.descriptors() {
		highest = max(highest, r.GetRegionEpoch().GetVersion())
	}
	return highest + versionGap
}

// newRegion returns the region that replaces r. It uses the IDs id and id+1.
func (r Range) newRegion(id, version uint64) *ordealpb.RecoveredRegion {
	return &ordealpb.RecoveredRegion{
		SourceRegionId: r.SourceRegion,
		Region: &metapb.Region{
			Id:          id,
			StartKey:    r.Start,
			EndKey:      r.End,
			RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: version},
			Peers:       []*metapb.Peer{{Id: id + 1, StoreId: r.Store}},
		},
	}
}
