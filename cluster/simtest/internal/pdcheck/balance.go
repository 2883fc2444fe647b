package pdcheck

import (
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
)

// load is the total of some regions, in each measure that a balancer may even out.
type load struct{ count, bytes, weight int64 }

// add adds r to the total n times. n may be negative.
func (t *load) add(r *regionState, n int64) {
	t.count += n
	t.bytes += n * int64(r.size)
	t.weight += n * core.Weight(r.size)
}

// String formats the total.
func (t load) String() string {
	return fmt.Sprintf("%d regions of %d B and weight %d", t.count, t.bytes, t.weight)
}

// balanceProblem checks that an operator that balances peers or leaders narrows the gap between its
// two stores in some measure, once all running operators finish. A scheduler that ignores running
// operators repeats the same moves until their effect becomes visible, and must then undo them.
//
// For example, let store 1 have six leaders and store 2 have two. Two transfers balance them. A
// third that starts while those are still running would leave three and five.
func (l *leader) balanceProblem(o *operator) string {
	var from, to uint64
	switch {
	case o.is(schedule.KindBalanceLeader) && o.onlyTransfers():
		from, to = o.origin.leaderStore(), o.newLeader
	case o.is(schedule.KindBalanceRegion) && len(o.removed) == 1 && len(o.added) == 1:
		from, to = o.removed[0], o.added[0].GetStoreId()
	default:
		return ""
	}
	source, target := l.plannedLoad(from, o.onlyTransfers()), l.plannedLoad(to, o.onlyTransfers())
	filled := target
	filled.add(o.origin, 1)
	if filled.count < source.count || filled.bytes < source.bytes || filled.weight < source.weight {
		return ""
	}
	return fmt.Sprintf("it evens out nothing: after all running operators finish, s%d has %s, and s%d has %s",
		from, source, to, target)
}

// plannedLoad returns the total of a store's leaders, or else of its peers, once the running
// operators finish.
func (l *leader) plannedLoad(store uint64, ofLeaders bool) load {
	total := l.store(store).peers
	if ofLeaders {
		total = l.store(store).leaders
	}
	for _, o := range l.running {
		if r := l.regions[o.Region]; r != nil {
			total.add(r, o.pendingChange(r, store, ofLeaders))
		}
	}
	return total
}

// pendingChange returns 1 if o has yet to move the leader of r, or else a peer, to a store. It
// returns -1 if o has yet to move it away, and 0 otherwise.
func (o *operator) pendingChange(r *regionState, store uint64, ofLeader bool) int64 {
	var gains, loses bool
	if ofLeader {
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
