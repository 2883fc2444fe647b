package costs_test

import (
	"math"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/world"
)

// replica identifies a region's replica on a store.
type replica struct{ region, store uint64 }

// placementMeter measures the balance of the stores, and the moves that they have applied.
type placementMeter struct {
	*script
	// regions holds the newest descriptor of each region that any store has applied.
	regions map[uint64]*metapb.Region
	// before holds the number of peers on each store at the start of the measurement.
	before map[world.NodeID]int
	// removed is the set of the replicas that were removed during the measurement.
	removed map[replica]bool
	// moves counts the replicas that were added, and movesBack those of them that are in removed.
	moves, movesBack int
}

func newPlacementMeter(s *script) *placementMeter {
	m := &placementMeter{script: s, regions: map[uint64]*metapb.Region{}, removed: map[replica]bool{}}
	event.On(&s.cfg.Store.Events.RegionChanged, func(e event.RegionChanged) { m.onRegionChanged(e.Region) })
	return m
}

func (m *placementMeter) reset() {
	m.before = m.peers()
	clear(m.removed)
	m.moves, m.movesBack = 0, 0
}

func (m *placementMeter) metrics() map[string]metric {
	return map[string]metric{
		"peer-imbalance":           func() reading { return m.imbalance(m.peers()) },
		"leader-imbalance":         func() reading { return m.imbalance(m.leaders()) },
		"moves-per-necessary-move": m.movesPerNecessaryMove,
		"moves":                    func() reading { return count(m.moves) },
		"moves-back":               func() reading { return count(m.movesBack) },
	}
}

// onRegionChanged counts the replicas that a change has added. Every replica reports each change,
// so only the first report of an epoch counts.
func (m *placementMeter) onRegionChanged(r *metapb.Region) {
	before, isKnown := m.regions[r.GetId()]
	if isKnown && !region.IsEpochStale(before.GetRegionEpoch(), r.GetRegionEpoch()) {
		return
	}
	m.regions[r.GetId()] = region.Clone(r)
	if !isKnown {
		return
	}
	for _, p := range r.GetPeers() {
		if region.FindPeerByID(before, p.GetId()) == nil {
			m.moves++
			if m.removed[replica{region: r.GetId(), store: p.GetStoreId()}] {
				m.movesBack++
			}
		}
	}
	for _, p := range before.GetPeers() {
		if region.FindPeerByID(r, p.GetId()) == nil {
			m.removed[replica{region: r.GetId(), store: p.GetStoreId()}] = true
		}
	}
}

// movesPerNecessaryMove returns the moves per peer that the stores have gained on balance.
func (m *placementMeter) movesPerNecessaryMove() reading {
	necessary := 0
	for store, peers := range m.peers() {
		necessary += max(0, peers-m.before[store])
	}
	return reading{value: float64(m.moves) / float64(necessary)}
}

// imbalance returns the largest difference between a store's count and the mean, as a fraction of
// the mean.
func (m *placementMeter) imbalance(counts map[world.NodeID]int) (r reading) {
	stores, sum := m.sim.Stores(), 0
	for _, n := range counts {
		sum += n
	}
	mean := float64(sum) / float64(len(stores))
	for _, store := range stores {
		r.raise(math.Abs(float64(counts[store])-mean)/mean, "s%d in %v", store, counts)
	}
	return r
}

// peers returns the number of peers on each store.
func (m *placementMeter) peers() map[world.NodeID]int {
	counts := map[world.NodeID]int{}
	for _, r := range m.sim.Regions() {
		for _, p := range r.Peers {
			counts[p.Store]++
		}
	}
	return counts
}

// leaders returns the number of leaders on each store. Regions without a leader count for store 0.
func (m *placementMeter) leaders() map[world.NodeID]int {
	counts := map[world.NodeID]int{}
	for _, r := range m.sim.Regions() {
		counts[r.Leader]++
	}
	return counts
}
