package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

// The regions of a run hold only kilobytes, but some limits cannot be scaled down by knobs: the
// scan page size, the WAL segment size, and the MiB unit in which PD weighs regions.
// Some runs therefore end by filling regions beyond these limits. They then make
// the cluster move, split and recover the large regions.

var checkBulk = phaseCheck("large region loses data or is unavailable",
	"A region of several MiB returns the written data, even after a move, a split and a recovery.")

const bulkValueBytes = 192 << 10

// bulkValues is the number of values written to each region: over 4 MiB to the first, and over 2
// MiB to the others.
var bulkValues = []int{24, 12, 12}

// bulkFaults is the fault schedule for the largest region.
const bulkFaults = `
+0.000s replace region(%[1]d) 0->0
+0.200s for 0.200s kill leader(%[1]d)
+0.500s split region(%[1]d)
+0.600s for 0.100s kill all`

// fillRegions writes several MiB to some regions, injects bulkFaults, and reads the data back.
func (r *run) fillRegions(rng *rand.Rand) {
	regions := r.cluster.Regions()
	first := rng.IntN(len(regions))
	var pairs []checker.KV
	for i, n := range bulkValues[:min(len(bulkValues), len(regions))] {
		for j := range n {
			key := fmt.Sprintf("%sbulk/%02d", r.cluster.FirstKey(regions[(first+i)%len(regions)]), j)
			pairs = append(pairs, checker.KV{Key: key})
		}
	}
	r.countChecks(checkBulk, 1)
	r.untilViolated(
		func() { r.eachPair("written", pairs, r.writeBulkValue) },
		func() { r.eachPair("scanned", pairs[:1], scanVerifier(pairs[:bulkValues[0]])) },
		func() { r.injectBulkFaults(first) },
		func() { r.eachPair("read", pairs, verifyValue) },
		r.settleAndCompare,
	)
}

// eachPair calls the given function for each pair. It retries each call until the call succeeds or
// returns an incorrect result.
func (r *run) eachPair(what string, pairs []checker.KV, do func(workloads.KV, *checker.KV) error) {
	r.do("bulk", settleTimeout+drainTimeout, func(p world.Proc) {
		kv, end := r.cluster.KV(p, kvclient.Leader), p.Now().Add(settleTimeout)
		for i := range pairs {
			pair := &pairs[i]
			if err := retryUntil(p, end, func() error { return do(kv, pair) }); err != nil {
				r.violate(checkBulk, "key %q with %d bytes cannot be %s: %v", pair.Key, len(pair.Value), what, err)
				return
			}
		}
	})
}

// writeBulkValue assigns a new unique value to p and writes it.
func (r *run) writeBulkValue(kv workloads.KV, p *checker.KV) error {
	word := fmt.Sprintf("%20d", r.w.Now())
	p.Value = strings.Repeat(word, bulkValueBytes/len(word))
	return kv.Put(context.Background(), p.Key, p.Value)
}

func verifyValue(kv workloads.KV, p *checker.KV) error {
	got, err := kv.Get(context.Background(), p.Key)
	return expectResult(err, got == workloads.Some(p.Value), "got %d bytes: %.40q", len(got.Value), got.Value)
}

// scanVerifier returns a function that verifies pairs by scanning in both directions.
func scanVerifier(pairs []checker.KV) func(workloads.KV, *checker.KV) error {
	return func(kv workloads.KV, from *checker.KV) error {
		ranges, ok := kv.(workloads.Ranges)
		for i := 0; ok && i < 2; i++ {
			got, err := ranges.Scan(context.Background(), from.Key, pairs[len(pairs)-1].Key+"\x00", len(pairs)+1, i == 1)
			if i == 1 {
				slices.Reverse(got)
			}
			if err := expectResult(err, slices.Equal(got, pairs), "got %d pairs that differ from the %d written", len(got), len(pairs)); err != nil {
				return err
			}
		}
		return nil
	}
}

func (r *run) injectBulkFaults(region int) {
	faults, err := nemesis.ParseSchedule(fmt.Sprintf(bulkFaults, region))
	if err != nil {
		panic(err) // the schedule is a constant
	}
	r.do("bulk", drainTimeout, func(p world.Proc) { nemesis.Run(p, r.cluster, faults, drainTimeout, nil) })
}
