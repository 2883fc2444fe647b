package sim

import (
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/world"
)

// How evenly PD balances is its policy, which scripts test. Two stores count as unbalanced only if
// their weights differ by more than any sensible policy accepts: toleratedMoves times the heaviest
// region, plus tolerancePercent of the mean weight.
const (
	toleratedMoves   = 5
	tolerancePercent = 25
)

// Unbalanced describes two stores whose region weights differ too much, or returns "". Stores that are
// being removed are ignored. If labels is not empty, a pair counts only if a peer could move
// between the two stores without reducing its region's isolation.
func Unbalanced(m *pd.Member, labels []string) string {
	stores := activeStores(m)
	allowed := allowedDifference(m, stores)
	for _, hi := range stores {
		for _, lo := range stores {
			if hi.Counts.Weight-lo.Counts.Weight > allowed && canMovePeer(m, stores, &hi, &lo, labels) {
				return fmt.Sprintf("%s and %s", &hi, &lo)
			}
		}
	}
	return ""
}

// IsUnderfilled reports whether PD does not know a store yet, or whether that store is the lighter
// one of a pair that Unbalanced would describe, without labels.
func IsUnderfilled(m *pd.Member, store world.NodeID) bool {
	stores := activeStores(m)
	lo := storeInfo(stores, uint64(store))
	allowed := allowedDifference(m, stores)
	return lo.Meta == nil || slices.ContainsFunc(stores, func(hi core.StoreInfo) bool {
		return hi.Counts.Weight-lo.Counts.Weight > allowed && canMovePeer(m, stores, &hi, lo, nil)
	})
}

// allowedDifference returns the difference in weight up to which two of the stores are balanced.
func allowedDifference(m *pd.Member, stores []core.StoreInfo) int64 {
	heaviest := int64(1)
	for _, r := range m.Regions() {
		heaviest = max(heaviest, core.Weight(r.ApproximateSize))
	}
	sum := xslices.Sum(stores, func(s core.StoreInfo) int64 { return s.Counts.Weight })
	mean := sum / int64(max(len(stores), 1))
	return toleratedMoves*heaviest + mean*tolerancePercent/100
}

// PoorlyIsolated describes a region with a peer that would be better isolated on another store,
// according to the location labels. It returns "" if there is none.
func PoorlyIsolated(m *pd.Member, labels []string) string {
	stores := activeStores(m)
	for _, r := range m.Regions() {
		for _, p := range r.Region.GetPeers() {
			for _, s := range stores {
				if region.FindPeer(r.Region, s.ID()) != nil {
					continue
				}
				current := proximity(stores, r.Region, p, p.GetStoreId(), labels)
				moved := proximity(stores, r.Region, p, s.ID(), labels)
				if slices.Compare(moved, current) < 0 {
					return fmt.Sprintf("%s has a peer on s%d that would be better isolated on s%d",
						r, p.GetStoreId(), s.ID())
				}
			}
		}
	}
	return ""
}

// activeStores returns the stores that are not removed or being removed.
func activeStores(m *pd.Member) []core.StoreInfo {
	return slices.DeleteFunc(m.Stores(), func(s core.StoreInfo) bool { return s.State > core.StoreDown })
}

// canMovePeer reports whether a peer could move from hi to lo without reducing its region's
// isolation.
func canMovePeer(m *pd.Member, stores []core.StoreInfo, hi, lo *core.StoreInfo, labels []string) bool {
	return slices.ContainsFunc(m.Regions(), func(r *core.RegionInfo) bool {
		p := region.FindPeer(r.Region, hi.ID())
		if p == nil || region.FindPeer(r.Region, lo.ID()) != nil {
			return false
		}
		current := proximity(stores, r.Region, p, hi.ID(), labels)
		moved := proximity(stores, r.Region, p, lo.ID(), labels)
		return slices.Compare(moved, current) <= 0
	})
}

// proximity scores how close peer p of r would be to the other peers if it were on the given store.
// Element i of the result counts the peers that share the first i+1 labels, so a lexicographically
// smaller result means better isolation. A missing label matches any value.
func proximity(stores []core.StoreInfo, r *metapb.Region, p *metapb.Peer, storeID uint64, labels []string) []int {
	shared := make([]int, len(labels))
	for _, q := range r.GetPeers() {
		if q.GetId() == p.GetId() {
			continue
		}
		for i, label := range labels {
			own := storeInfo(stores, storeID).Label(label)
			other := storeInfo(stores, q.GetStoreId()).Label(label)
			if own != "" && other != "" && own != other {
				break
			}
			shared[i]++
		}
	}
	return shared
}

// storeInfo returns the store with the given ID, or a zero StoreInfo if there is none.
func storeInfo(stores []core.StoreInfo, id uint64) *core.StoreInfo {
	return new(xslices.Find(stores, func(s core.StoreInfo) bool { return s.ID() == id }))
}
