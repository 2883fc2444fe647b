package schedule

import "ordeal/pd/core"

// Running is a view of a Controller's operators, which follows them as they start and end.
// Decisions use the store counts that will result once these operators finish; otherwise each
// decision would repeat the same moves and overshoot.
type Running struct {
	ctl      *Controller
	snapshot *core.Snapshot
}

// influence is the pending effect of the running operators on one store.
type influence struct {
	// leaders is the change in the number of leaders. Like the other changes, it may be negative.
	leaders int
	// weight is the change in the balancing weight; see core.Weight.
	weight int64
	// leaderLoad is the change in core.Counts.LeaderLoad.
	leaderLoad int64
	// writeLoad is the change in core.Counts.WriteLoad.
	writeLoad int64
	// incoming is the total size of the regions that will gain a peer on the store.
	incoming uint64
	// outgoing is the total size of those that will lose one.
	outgoing uint64
}

// Has reports whether the region has an operator.
func (rn Running) Has(regionID uint64) bool { return rn.operatorOn(regionID) != nil }

// operatorOn returns the operator that occupies a region, or nil.
func (rn Running) operatorOn(regionID uint64) *Operator {
	o, _ := rn.ctl.operatorOn(regionID)
	return o
}

// history returns the operators that have ended most recently.
func (rn Running) history() *history { return &rn.ctl.history }

// isBackingOff reports whether the operators of a kind on r have failed too often to try another now.
func (in Input) isBackingOff(r *core.RegionInfo, kind Kind) bool {
	return in.Running.history().isBackingOff(r.ID(), kind, in.Snapshot.Now())
}

// countOn returns the number of a group's operators that involve a store.
func (rn Running) countOn(store uint64, group limitGroup) int {
	return rn.ctl.perGroup[group].perStore[store]
}

// influenceOn returns the pending effect of the operators on a store. Most heartbeats need none, so
// the effects are computed on first use.
func (rn Running) influenceOn(store uint64) influence {
	c := rn.ctl
	if c.influenceOn != rn.snapshot {
		clear(c.influence)
		for id, o := range c.operators.Scan {
			rn.addInfluence(o, rn.snapshot.Region(id))
		}
		c.influenceOn = rn.snapshot
	}
	return c.influence[store]
}

// hasSlot reports whether a store may take part in another operator of a group.
func (in Input) hasSlot(store uint64, group limitGroup) bool {
	if in.ignoresLimits {
		return true
	}
	_, limit := in.Running.ctl.limits.forGroup(group, in.priority)
	yields := group == groupMoves && in.priority < in.waiting
	return !yields && in.Running.countOn(store, group) < limit
}

// hasFreeMove reports whether the total limit allows another operator of groupMoves.
func (in Input) hasFreeMove() bool {
	limit, _ := in.Running.ctl.limits.forGroup(groupMoves, in.priority)
	return in.Running.ctl.perGroup[groupMoves].total < limit
}

// weight returns the balancing weight of r; see core.Weight.
func weight(r *core.RegionInfo) int64 { return core.Weight(r.ApproximateSize) }

// storeWeight returns the total weight of a store's regions once the running operators finish.
func (in Input) storeWeight(s *core.StoreInfo) int64 {
	return s.Counts.Weight + in.Running.influenceOn(s.ID()).weight
}

// leaderCount returns the number of a store's leaders once the running operators finish.
func (in Input) leaderCount(s *core.StoreInfo) int {
	return s.Counts.Leaders + in.Running.influenceOn(s.ID()).leaders
}

// addInfluence records the influence of the steps of o that r, which may be nil, does not reflect
// yet.
func (rn Running) addInfluence(o *Operator, r *core.RegionInfo) {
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
	d := rn.ctl.influence[store]
	d.weight += int64(delta) * weight(r)
	d.writeLoad += int64(delta) * int64(r.Load.Writes())
	if delta > 0 {
		d.incoming += r.ApproximateSize
	} else {
		d.outgoing += r.ApproximateSize
	}
	rn.ctl.influence[store] = d
}

// addLeaderInfluence is like addPeerInfluence for r's leader, which serves the whole load.
func (rn Running) addLeaderInfluence(store uint64, r *core.RegionInfo, delta int) {
	d := rn.ctl.influence[store]
	d.leaders += delta
	d.leaderLoad += int64(delta) * int64(r.Load.Total())
	rn.ctl.influence[store] = d
}
