package schedule

import "ordeal/pd/core"

// Running summarizes the running operators. Decisions use the store counts that will result once
// these operators finish; otherwise each decision would repeat the same moves and overshoot.
type Running struct {
	// regions maps each occupied region to its operator, including those in OtherRegions.
	regions map[uint64]*Operator
	stores  map[uint64]influence
	limits  Limits
	// history belongs to the Controller. It is nil in the zero value.
	history *history
}

// influence is the pending effect of the running operators on one store.
type influence struct {
	// leaders is the change in the number of leaders. Like the other changes, it may be negative.
	leaders int
	// operators counts the operators that involve the store, by limit group.
	operators [groupCount]int
	// weight is the change in the balancing weight; see core.Weight.
	weight int64
	// leaderLoad is the change in core.Counts.LeaderLoad.
	leaderLoad int64
	// writeLoad is the change in core.Counts.WriteLoad.
	writeLoad int64
}

// Has reports whether the region has an operator.
func (rn Running) Has(regionID uint64) bool { return rn.regions[regionID] != nil }

// isAtLimit reports whether the store has reached its operator limit for the group.
func (rn Running) isAtLimit(store uint64, group limitGroup) bool {
	_, limit := rn.limits.forGroup(group)
	return rn.stores[store].operators[group] >= limit
}

// weight returns the balancing weight of r; see core.Weight.
func weight(r *core.RegionInfo) int64 { return core.Weight(r.ApproximateSize) }

// storeWeight returns the total weight of a store's regions once the running operators finish.
func (in Input) storeWeight(s *core.StoreInfo) int64 {
	return s.Counts.Weight + in.Running.stores[s.ID()].weight
}

// leaderCount returns the number of a store's leaders once the running operators finish.
func (in Input) leaderCount(s *core.StoreInfo) int {
	return s.Counts.Leaders + in.Running.stores[s.ID()].leaders
}

// add counts o for every store that its steps involve, and records the influence of the steps that
// r does not reflect yet.
func (rn Running) add(o *Operator, r *core.RegionInfo) {
	rn.regions[o.Region] = o
	for _, id := range o.OtherRegions {
		rn.regions[id] = o
	}
	group := o.limitGroup()
	for _, store := range o.stores() {
		d := rn.stores[store]
		d.operators[group]++
		rn.stores[store] = d
	}
	if r == nil {
		return
	}
	for _, step := range o.Steps {
		switch s := step.(type) {
		case AddPeer:
			if !s.exists(r) {
				rn.addPeerInfluence(s.Store, r, 1)
			}
		case AddLearner:
			if !AddPeer(s).exists(r) {
				rn.addPeerInfluence(s.Store, r, 1)
			}
		case RemovePeer:
			if !s.Done(r) {
				rn.addPeerInfluence(s.Store, r, -1)
			}
		case TransferLeader:
			if r.LeaderStore() == s.From {
				rn.addLeaderInfluence(s.From, r, -1)
				rn.addLeaderInfluence(s.To, r, 1)
			}
		}
	}
}

// addPeerInfluence records that a store gains (delta is 1) or loses (delta is -1) a peer of r. The
// write load moves with the peer.
func (rn Running) addPeerInfluence(store uint64, r *core.RegionInfo, delta int) {
	d := rn.stores[store]
	d.weight += int64(delta) * weight(r)
	d.writeLoad += int64(delta) * int64(r.Load.Writes())
	rn.stores[store] = d
}

// addLeaderInfluence is like addPeerInfluence for r's leader, which serves the whole load.
func (rn Running) addLeaderInfluence(store uint64, r *core.RegionInfo, delta int) {
	d := rn.stores[store]
	d.leaders += delta
	d.leaderLoad += int64(delta) * int64(r.Load.Total())
	rn.stores[store] = d
}
