package steps

import (
	"context"
	"fmt"
	"slices"

	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/cluster/simtest/invariants"
	"ordeal/harness"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/version"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// A region normally splits as soon as it reaches its limit. Only a limit that drops leaves a region far
// above it, with an estimate and split keys from before. The invariants check the scans and splits that
// follow, and that the region refuses writes meanwhile.

const (
	// splitKeysSetting is the setting that the step changes.
	splitKeysSetting = "store.region-split-keys"
	// The new limit is the number of pairs in the largest region divided by limitDivisor, but at least
	// splitKeysMin. A transactional key has several pairs.
	limitDivisor, txnLimitDivisor = 2, 5
	splitKeysMin                  = 8
	// overgrownElections is the time for which the step writes to that region, in election timeouts.
	overgrownElections = 3
)

// lowerSplitLimit performs the step split-limits.
func (r *Set) lowerSplitLimit(*harness.StepRun) {
	if r.Cluster.PD().ClusterVersion() < version.V5 {
		r.Skip("the cluster is held at a version whose settings cannot be changed")
		return
	}
	largest := slices.MaxFunc(r.Cluster.Replicas(), func(a, b invariants.ReplicaHash) int {
		return int(a.Pairs) - int(b.Pairs)
	})
	limit := uint64(largest.Pairs) / limitDivisor
	if r.Workload.Transactions {
		limit = uint64(largest.Pairs) / txnLimitDivisor
	}
	limit = max(limit, splitKeysMin)
	region := xslices.Find(r.Cluster.Regions(), func(g target.Region) bool { return g.ID == largest.Region })
	key := r.ScratchKey(region)

	r.setSplitKeys(limit)
	r.Do("writes", state.DrainTimeout+r.Knobs.Elections(overgrownElections), func(p world.Proc) {
		kv := r.Cluster.KV(p, kvclient.Leader)
		for end := p.Now().Add(r.Knobs.Elections(overgrownElections)); p.Now() < end; p.Sleep(r.Knobs.Ticks(1) / 2) {
			_ = kv.Put(context.Background(), key, state.UniqueValue(p)) // the region may refuse it
		}
	})
	r.setSplitKeys(r.Knobs.Store.RegionSplitKeys)
	r.Settle(checks.Settles, "after its split limit was restored")
}

// setSplitKeys changes the number of keys at which regions split.
func (r *Set) setSplitKeys(keys uint64) {
	assignment := fmt.Sprintf("%s=%d", splitKeysSetting, keys)
	r.Note("sets %s", assignment)
	err := r.Retry("settings", pdLeaderTimeout, func(p world.Proc) error {
		_, err := r.Cluster.Client(p).Policy(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Set{Set: assignment}})
		return err
	})
	r.Must(err, "set %s", assignment)
}
