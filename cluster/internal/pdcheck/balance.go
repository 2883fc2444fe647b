package pdcheck

import (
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
	from := o.origin.leaderStore()
	to := o.newLeader
	if !m.followsLeader() {
		if len(o.removed) != 1 || len(o.added) != 1 {
			return "it does not move exactly one peer"
		}
		from = o.removed[0]
		to = o.added[0].GetStoreId()
	}
	moved := o.origin.load(m)
	if o.is(schedule.KindHotRegion) {
		return l.hotProblem(o, from, to, m)
	}
	if problem := l.concentrationProblem(o, from, to); problem != "" {
		return problem
	}
	source := l.plannedLoad(from, m) - moved
	target := l.plannedLoad(to, m) + moved
	tolerance := l.meanLoad(m) * int64(o.rules.TolerancePercent) / 100
	if source-target >= tolerance {
		return ""
	}
	return fmt.Sprintf("after all running operators finish, s%d would have a load of %d and s%d of %d, "+
		"with a tolerance of %d", from, source, to, target, tolerance)
}

// hotProblem checks an operator that moves the load m of a hot region between two stores. The
// target must end up with at most four fifths of the load that the source had.
func (l *leader) hotProblem(o *operator, from, to uint64, m measure) string {
	moved := o.origin.load(m)
	if !reaches(uint64(moved), o.rules.HotBytes) {
		return fmt.Sprintf("a region with %d B/s is not hot", moved)
	}
	source := l.plannedLoad(from, m)
	if target := l.plannedLoad(to, m) + moved; target > source-source/5 {
		return fmt.Sprintf("s%d would have a load of %d, and s%d had only %d", to, target, from, source)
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
	if !o.onlyTransfers() && l.info(from).IsLowSpace() {
		return ""
	}
	if (!o.onlyTransfers() && concentrates(writes, to)) || (o.newLeader != 0 && concentrates(requests, o.newLeader)) {
		return "it moves a hot region to a store that would then be busier than its old one"
	}
	return ""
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
