package simtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

// Regions of runs hold kilobytes, and some bounds are no knobs: the bytes hashed in a tick, a page of a scan, a segment of the
// WAL, the MiB by which PD weighs regions. So some runs end by filling regions beyond these, and have the cluster hash, move,
// split and recover them.

var checkBulk = phaseCheck("a region of several MiB loses data or does not serve",
	"A region of several MiB returns what was written, also after it was compared, moved, split and recovered.")

const bulkValueBytes = 192 << 10

// bulkValues is how many values each of some regions gets: more than 4 MiB for one, more than 2 MiB for the others.
var bulkValues = []int{24, 12, 12}

// bulkFaults strike one after the other, at the largest region first.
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
		func() { r.eachPair("written", pairs, r.writesBulk) },
		func() { r.compareHashes(regions[first].ID) },
		func() { r.eachPair("scanned", pairs[:1], scansOf(pairs[:bulkValues[0]])) },
		func() { r.strikeBulk(first) },
		func() { r.eachPair("read", pairs, readsBack) },
		r.compare, func() { r.measureDisks(costDiskBulk) },
	)
}

// eachPair does something with each pair, until it succeeds or gets a wrong answer.
func (r *run) eachPair(what string, pairs []checker.KV, do func(workloads.KV, *checker.KV) error) {
	r.do("bulk", settleMax+drainMax, func(p world.Proc) {
		kv, end := r.cluster.KV(p, kvclient.Leader), p.Now().Add(settleMax)
		for i := range pairs {
			pair := &pairs[i]
			if err := until(p, end, func() error { return do(kv, pair) }); err != nil {
				r.violate(checkBulk, "key %q with %d bytes can't be %s: %v", pair.Key, len(pair.Value), what, err)
				return
			}
		}
	})
}

// writesBulk gives a pair a new value, as each write must have, and writes it.
func (r *run) writesBulk(kv workloads.KV, p *checker.KV) error {
	word := fmt.Sprintf("%20d", r.w.Now())
	p.Value = strings.Repeat(word, bulkValueBytes/len(word))
	return kv.Put(context.Background(), p.Key, p.Value)
}

func readsBack(kv workloads.KV, p *checker.KV) error {
	got, err := kv.Get(context.Background(), p.Key)
	return mustBe(err, got == workloads.Some(p.Value), "got %d bytes: %.40q", len(got.Value), got.Value)
}

// scansOf scans pairs in both directions.
func scansOf(pairs []checker.KV) func(workloads.KV, *checker.KV) error {
	return func(kv workloads.KV, from *checker.KV) error {
		ranges, ok := kv.(workloads.Ranges)
		for i := 0; ok && i < 2; i++ {
			got, err := ranges.Scan(context.Background(), from.Key, pairs[len(pairs)-1].Key+"\x00", len(pairs)+1, i == 1)
			if i == 1 {
				slices.Reverse(got)
			}
			if err := mustBe(err, slices.Equal(got, pairs), "got %d pairs, which are not the %d written", len(got), len(pairs)); err != nil {
				return err
			}
		}
		return nil
	}
}

// compareHashes has the replicas of a region compare their hashes, and gives them time for it.
func (r *run) compareHashes(region uint64) {
	r.do("bulk", harness.RecoverMax, func(p world.Proc) {
		_ = r.cluster.Check(p, region) // PD may be moving the region: then it is not compared
		p.Sleep(r.knobs.elections(1))
	})
}

func (r *run) strikeBulk(region int) {
	faults, err := nemesis.ParseSchedule(fmt.Sprintf(bulkFaults, region))
	if err != nil {
		panic(err) // it is a constant
	}
	r.do("bulk", drainMax, func(p world.Proc) { nemesis.Run(p, r.cluster, faults, drainMax, nil) })
}
