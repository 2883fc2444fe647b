package ctl

import (
	"fmt"
	"slices"
	"time"

	"ordeal/cluster/daemon"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
)

// blockedTimeout is how long a long-running command goes without progress before it fails for a
// known reason, such as a region without a quorum. It allows for a restart and an election.
const blockedTimeout = 15 * time.Second

// doctorHint ends the errors of commands that the state of the cluster has stopped.
const doctorHint = "run `ordeal ctl doctor`, and repeat this command once the cluster is repaired"

// findStore returns the store with the given ID, and reports whether it exists and is no tombstone.
func findStore(v *daemon.View, id uint64) (daemon.StoreView, bool) {
	i := slices.IndexFunc(v.Stores, func(s daemon.StoreView) bool { return s.ID == id })
	if i < 0 {
		return daemon.StoreView{}, false
	}
	return v.Stores[i], true
}

// downVoters returns the stores of r's voters from which PD receives no heartbeats, in order.
func downVoters(v *daemon.View, r daemon.RegionView) []uint64 {
	down := xslices.Filter(r.Voters, func(id uint64) bool {
		s, _ := findStore(v, id)
		return !s.Alive
	})
	return slices.Sorted(slices.Values(down))
}

// explainLostQuorum describes the first region in [from, to) that has no majority of its voters on
// live stores, or returns "" if there is none. An empty to means no upper bound. The keys are
// compared with region boundaries, so those of a transactional cluster must be encoded.
func explainLostQuorum(v *daemon.View, from, to []byte) string {
	lost := xslices.Filter(v.Regions, func(r daemon.RegionView) bool {
		noQuorum := 2*len(downVoters(v, r)) >= len(r.Voters)
		return region.Overlaps(r.Start, r.End, from, to) && noQuorum
	})
	if len(lost) == 0 {
		return ""
	}

	first := lost[0]
	down := downVoters(v, first)
	cause := "store " + formatStoreList(down) + " is down"
	if len(down) > 1 {
		cause = "stores " + formatStoreList(down) + " are down"
	}
	text := fmt.Sprintf("%s has no quorum: %s (%d of %d voters)",
		formatRegion(first), cause, len(down), len(first.Voters))
	if len(lost) > 1 {
		text += fmt.Sprintf("; %d regions are affected", len(lost))
	}
	return text
}
