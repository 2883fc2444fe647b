package simtest

import (
	"cmp"
	"maps"
	"slices"

	"ordeal/world"
)

// shardOf names a shard of a store.
type shardOf struct {
	store world.NodeID
	shard int
}

// forget drops the calls that waited in a lost store.
func (v *observer) forget(s world.NodeID) {
	maps.DeleteFunc(v.waiting, func(of shardOf, _ uint64) bool { return of.store == s })
}

// anyWaiting says whether a client's call waits in any store.
func (v *observer) anyWaiting() bool {
	//tidy:maporder any one will do
	for _, n := range v.waiting {
		if n > 0 {
			return true
		}
	}
	return false
}

// checkAnswered checks that no call is forgotten, at a time when none should be waiting.
func (v *observer) checkAnswered() {
	shards := slices.SortedFunc(maps.Keys(v.waiting), func(a, b shardOf) int {
		return cmp.Or(cmp.Compare(a.store, b.store), cmp.Compare(a.shard, b.shard))
	})
	for _, s := range shards {
		v.inv.Queue(s.store, "client calls that are never answered", v.waiting[s], 0)
	}
}
