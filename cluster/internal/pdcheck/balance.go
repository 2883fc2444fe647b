package pdcheck

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/proto/metapb"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
)

// measure is a quantity that PD balances between stores.
type measure int

const (
	// weight is the size of a store's regions in MiB, with at least 1 for each.
	weight measure = iota
	// writes is the write load of a store's peers, in bytes per second.
	writes
	// leaders is the number of a store's leaders.
	leaders
	// requests is the read and write load of those leaders, in bytes per second.
	requests
	measureCount
)

// mebibyte is the unit of weight.
const mebibyte = 1 << 20

// followsLeader reports whether m counts only for the store of a region's leader.
func (m measure) followsLeader() bool { return m == leaders || m == requests }

// load returns the contribution of r to a measure.
func (r *regionState) load(m measure) int64 {
	switch m {
	case weight:
		return int64(max(r.size/mebibyte, 1))
	case writes:
		return int64(r.perSecond(r.traffic.GetBytesWritten()) + core.KeyCost*r.perSecond(r.traffic.GetKeysWritten()))
	case requests:
		reads := r.perSecond(r.traffic.GetBytesRead()) + core.KeyCost*r.perSecond(r.traffic.GetKeysRead())
		return int64(reads) + r.load(writes)
	}
	return 1
}

// perSecond converts a count in r.traffic to a rate. It returns 0 if there is no interval.
func (r *regionState) perSecond(count uint64) uint64 {
	interval := r.traffic.GetInterval()
	if interval.GetEndTimestamp() <= interval.GetStartTimestamp() {
		return 0
	}
	return count / (interval.GetEndTimestamp() - interval.GetStartTimestamp())
}

// balancedMeasure returns the measure that o balances, if any.
func (o *operator) balancedMeasure() (m measure, balances bool) {
	switch {
	case o.is(schedule.KindBalanceRegion):
		return weight, true
	case o.is(schedule.KindBalanceLeader):
		return leaders, true
	case o.onlyTransfers():
		return requests, o.is(schedule.KindHotRegion)
	}
	return writes, o.is(schedule.KindHotRegion)
}

// ends returns the stores between which o moves its leader or, unless it only transfers that, its
// single peer.
func (o *operator) ends() (from, to uint64) {
	if o.onlyTransfers() {
		return o.origin.leaderStore(), o.newLeader
	}
	return o.removed[0], o.added[0].GetStoreId()
}

// balanceProblem checks that a balancing operator will not have to be undone. Once all running
// operators finish, including this one, the source store must still exceed the target store by the
// tolerance. A scheduler that ignores running operators repeats the same moves until their effect
// becomes visible.
//
// For example, let store 1 have six leaders and store 2 have two. Two transfers balance them. A
// third that starts while those are still running would leave three and five.
func (l *leader) balanceProblem(o *operator) string {
	m, balances := o.balancedMeasure()
	if !balances {
		return ""
	}
	if !m.followsLeader() && (len(o.removed) != 1 || len(o.added) != 1) {
		return "it does not move exactly one peer"
	}
	from, to := o.ends()
	if !l.isUp(from) {
		return fmt.Sprintf("s%d is not up", from)
	}
	moved := o.origin.load(m)
	if o.is(schedule.KindHotRegion) {
		return l.hotProblem(o, from, to, m)
	}
	if problem := l.concentrationProblem(o, from, to); problem != "" {
		return problem
	}
	source := l.plannedLoad(from, m) - moved
	target := l.plannedLoad(to, m) + moved + l.uncertainty(o.origin, to, m)
	tolerance := l.meanLoad(m) * int64(o.rules.TolerancePercent) / 100
	if source-target >= tolerance {
		return ""
	}
	return fmt.Sprintf("after all running operators finish, s%d would have a load of %d and s%d of %d, "+
		"with a tolerance of %d", from, source, to, target, tolerance)
}

// uncertainty returns the amount by which unknown leaders or sizes may overstate the case for
// moving r to a store. A region of unknown size may be as large as the split threshold.
func (l *leader) uncertainty(r *regionState, to uint64, m measure) int64 {
	if m == leaders {
		return int64(l.info(to).Counts.Leaderless)
	}
	unsized := int64(l.info(to).Counts.Unsized)
	if r.size == 0 {
		unsized += 2 // r counts on both stores
	}
	return unsized * (max(int64(l.rules.SplitBytes/mebibyte), 1) - 1)
}

// hotProblem checks an operator that moves the load m of a hot region between two stores. The
// target must end up with at most four fifths of the load that the source had.
func (l *leader) hotProblem(o *operator, from, to uint64, m measure) string {
	moved := o.origin.load(m)
	if !reaches(uint64(moved), o.rules.HotBytes) {
		return fmt.Sprintf("a region with %d B/s is not hot", moved)
	}
	source := l.plannedLoad(from, m)
	if target := l.plannedLoad(to, m) + moved; 5*target > 4*source {
		return fmt.Sprintf("s%d would have a load of %d, and s%d had only %d", to, target, from, source)
	}
	counts := l.info(to).Counts
	switch {
	case len(o.origin.GetPeers()) != l.cfg.Replicas:
		return "the region needs repair"
	case counts.Leaderless > 0 || (m == writes && counts.Unmeasured > 0):
		return fmt.Sprintf("the load of s%d is not fully known", to)
	case m == writes && countOn(l.moves(), from)+countOn(l.moves(), to) > 0:
		return "one of its stores takes part in another move"
	}
	return ""
}

// concentrationProblem checks that an operator that balances sizes or leader counts between two
// stores does not undo the spreading of hot regions. Only a lack of space justifies that.
func (l *leader) concentrationProblem(o *operator, from, to uint64) string {
	concentrates := func(m measure, to uint64) bool {
		moved := o.origin.load(m)
		return reaches(uint64(moved), o.rules.HotBytes) && l.plannedLoad(to, m)+moved > l.plannedLoad(from, m)
	}
	if !o.onlyTransfers() && l.store(from).isLow(0 /* growth */) {
		return ""
	}
	if (!o.onlyTransfers() && concentrates(writes, to)) || (o.newLeader != 0 && concentrates(requests, o.newLeader)) {
		return "it moves a hot region to a store that would then be busier than its old one"
	}
	return ""
}

// prematureProblem checks that o does not take a store past the mean while a store that suits
// better is only busy or silent. A later operator would have to move the same load again. It covers
// the balancing of sizes and leaders, and the replacement of a dead peer.
func (l *leader) prematureProblem(o *operator) string {
	isRepair := o.is(schedule.KindReplica) && len(o.added) == 1 && len(o.removed) == 1 && l.isDead(o.removed[0])
	if !isRepair && !o.is(schedule.KindBalanceRegion, schedule.KindBalanceLeader) {
		return ""
	}
	m := weight
	if o.onlyTransfers() {
		m = leaders
	}
	from, to := o.ends()
	source, target, moved := l.plannedLoad(from, m), l.plannedLoad(to, m), o.origin.load(m)
	group := l.group(o.onlyTransfers())
	_, limit := l.limits(o.onlyTransfers(), o.share())

	var sum, stores, silent int64 // the mean is sum/stores
	var lighter, heavier uint64   // busy stores, or 0
	for i := range l.view {
		store := l.view[i].ID()
		load := l.plannedLoad(store, m)
		switch {
		case l.sharesLoad(o, store):
			sum += load
			stores++
			isAtLimit := countOn(group, store) >= limit
			isBusy := isAtLimit || (o.is(schedule.KindBalanceRegion) && l.isOverloaded(store))
			suits := !isRepair || (o.origin.peerOn(store) == nil && l.compareMoves(o.origin, from, store, to) >= 0)
			if isBusy && suits && load < target {
				lighter = store
			}
			if isAtLimit && load > source {
				heavier = store
			}
		case isRepair && l.isDead(store):
			sum += load
		case o.is(schedule.KindBalanceRegion) && l.view[i].State == core.StoreDisconnected &&
			l.compareMoves(o.origin, from, store, from) >= 0:
			silent += load
		}
	}
	switch {
	case lighter != 0 && (target+moved)*stores > sum:
		return fmt.Sprintf("it fills s%d beyond the mean, and the lighter s%d is only busy", to, lighter)
	case !isRepair && cmp.Or(lighter, heavier) != 0 && (source-moved)*stores < sum:
		return fmt.Sprintf("it drains s%d below the mean, and s%d is only busy", from, cmp.Or(lighter, heavier))
	case silent > 0 && (source-moved)*stores < sum+silent:
		return fmt.Sprintf("it drains s%d below the mean that results if the silent stores never return", from)
	}
	return ""
}

// sharesLoad reports whether a store could hold the load that o moves, once it is not busy.
func (l *leader) sharesLoad(o *operator, store uint64) bool {
	from, _ := o.ends()
	if o.onlyTransfers() {
		return store == from || l.leaderHandicap(store) == ""
	}
	fits := l.isUp(store) && (store == from || l.hasSpace(store, o.origin, schedule.PriorityBalance))
	return fits && (o.is(schedule.KindReplica) || l.voluntaryTarget(o.origin, from, []uint64{store}) != 0)
}

// meanLoad returns the mean planned load of the stores that are up.
func (l *leader) meanLoad(m measure) int64 {
	var sum, stores int64
	for i := range l.view {
		if store := l.view[i].ID(); l.isUp(store) {
			sum += l.plannedLoad(store, m)
			stores++
		}
	}
	return sum / max(stores, 1)
}

// plannedLoad returns the load of a store once the running operators finish.
func (l *leader) plannedLoad(store uint64, m measure) int64 {
	load := l.store(store).load[m]
	for _, o := range l.running {
		if r := l.regions[o.Region]; r != nil {
			load += o.pendingChange(r, store, m) * r.load(m)
		}
	}
	return load
}

// pendingChange returns 1 if o has yet to move r's load to a store, -1 if it has yet to move the
// load away, and 0 otherwise.
func (o *operator) pendingChange(r *regionState, store uint64, m measure) int64 {
	var gains, loses bool
	if m.followsLeader() {
		isPending := o.newLeader != 0 && r.leaderStore() == o.origin.leaderStore()
		gains = isPending && store == o.newLeader
		loses = isPending && store == r.leaderStore()
	} else {
		isMissing := func(p *metapb.Peer) bool { return p.GetStoreId() == store && r.peer(p.GetId()) == nil }
		gains = slices.ContainsFunc(o.added, isMissing) || isMissing(o.promoted)
		loses = slices.Contains(o.removed, store) && !isMissing(o.origin.peerOn(store))
	}
	switch {
	case gains:
		return 1
	case loses:
		return -1
	}
	return 0
}
