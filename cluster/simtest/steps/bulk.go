package steps

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

// The regions of a run hold only kilobytes, but some limits cannot be scaled down by knobs: the
// scan page size, the WAL segment size, and the MiB unit in which PD weighs regions.
// Some runs therefore end by filling regions beyond these limits. They then make
// the cluster move, split and recover the large regions.

// CheckBulk is the check of the step bulk.
var CheckBulk = state.PhaseCheck("large region loses data or is unavailable",
	"A region of several MiB returns the written data, even after a move, a split and a recovery.")

// bulkValueBytes is the size of each value.
const bulkValueBytes = 192 << 10

// bulkRegionsMax bounds the index of the largest region. Indexes wrap around.
const bulkRegionsMax = 64

// bulkValues is the number of values written to each region: over 4 MiB to the first, and over 2
// MiB to the others.
var bulkValues = []int{24, 12, 12}

// BulkSchedule is the fault schedule for the largest region.
const BulkSchedule = `
+0.000s replace region(%[1]d) 0->0
+0.200s for 0.200s kill leader(%[1]d)
+0.500s split region(%[1]d)
+0.600s for 0.100s kill all`

// bulk runs the step with large regions.
type bulk struct {
	state.Script
	// quiescence compares the replicas of the large regions.
	quiescence *checks.Quiescence
}

// BulkRegion returns the index of a step's largest region, modulo the number of regions.
func BulkRegion(step nemesis.Step) int { return step.Rand(0).IntN(bulkRegionsMax) }

// bulkFaults returns the entries of BulkSchedule that belong to the families.
func bulkFaults(_ *Set, step nemesis.Step, families []nemesis.Family) nemesis.Schedule {
	faults, err := nemesis.ParseSchedule(fmt.Sprintf(BulkSchedule, BulkRegion(step)))
	if err != nil {
		panic(err) // the schedule is a constant
	}
	return xslices.Filter(faults, func(e nemesis.Entry) bool {
		return slices.ContainsFunc(families, func(f nemesis.Family) bool { return f.Name == nemesis.FamilyOf(e.Fault) })
	})
}

// fillRegions writes several MiB to some regions, injects the step's faults, and reads the data back.
func (b *bulk) fillRegions() {
	regions := b.Cluster.Regions()
	first := BulkRegion(b.Step.Step)
	var pairs []checker.KV
	for i, n := range bulkValues[:min(len(bulkValues), len(regions))] {
		g := regions[(first+i)%len(regions)]
		prefix := b.Cluster.FirstKey(g)
		b.Note("starts to write %d values of %d KiB to %s", n, bulkValueBytes>>10, phrase.Region(g.ID))
		for j := range n {
			key := fmt.Sprintf("%sbulk/%02d", prefix, j)
			pairs = append(pairs, checker.KV{Key: key})
		}
	}

	b.CountChecks(CheckBulk, 1)
	b.UntilViolated(
		func() { b.eachPair("written", pairs, b.writeBulkValue) },
		// One scan covers all values of the first region, and so spans several pages.
		func() { b.eachPair("scanned", pairs[:1], scanVerifier(pairs[:bulkValues[0]])) },
		func() { b.Handle.InjectFaults(b.Step.StepRun, state.DrainTimeout) },
		func() { b.eachPair("read", pairs, verifyValue) },
		b.quiescence.SettleAndCompare,
	)
}

// eachPair calls do for each pair. It retries each call until the call succeeds or returns an
// incorrect result. what is the participle for a violation, as in "cannot be written".
func (b *bulk) eachPair(what string, pairs []checker.KV, do func(workloads.KV, *checker.KV) error) {
	b.Do("bulk", state.SettleTimeout+state.DrainTimeout, func(p world.Proc) {
		kv := b.Cluster.KV(p, kvclient.Leader)
		end := p.Now().Add(state.SettleTimeout)
		for i := range pairs {
			pair := &pairs[i]
			err := state.RetryUntil(p, end, func() error { return do(kv, pair) })
			if err != nil {
				b.Violate(CheckBulk, "key %q with %d bytes cannot be %s: %v",
					phrase.Key(pair.Key), len(pair.Value), what, err)
				return
			}
		}
	})
}

// writeBulkValue assigns a new unique value to p and writes it.
// Each attempt has its own value, because an invariant treats a repeated value as a repeated write.
func (b *bulk) writeBulkValue(kv workloads.KV, p *checker.KV) error {
	word := fmt.Sprintf("%20d", b.World.Now())
	p.Value = strings.Repeat(word, bulkValueBytes/len(word))
	return kv.Put(context.Background(), p.Key, p.Value)
}

// verifyValue reads the key of p, and returns a state.WrongResult unless it has the value of p.
func verifyValue(kv workloads.KV, p *checker.KV) error {
	got, err := kv.Get(context.Background(), p.Key)
	return checks.ExpectResult(err, got == workloads.Some(p.Value), "got %d bytes: %.40q", len(got.Value), got.Value)
}

// scanVerifier returns a function that verifies pairs by scanning in both directions.
// The function starts at the key that it is given, and accepts any client that cannot scan.
func scanVerifier(pairs []checker.KV) func(workloads.KV, *checker.KV) error {
	return func(kv workloads.KV, from *checker.KV) error {
		ranges, ok := kv.(workloads.Ranges)
		if !ok {
			return nil
		}
		end := pairs[len(pairs)-1].Key + "\x00"
		for _, reverse := range []bool{false, true} {
			// The limit leaves room for a pair that should not exist.
			got, err := ranges.Scan(context.Background(), from.Key, end, len(pairs)+1, reverse)
			if reverse {
				slices.Reverse(got)
			}
			err = checks.ExpectResult(err, slices.Equal(got, pairs),
				"got %d pairs that differ from the %d written", len(got), len(pairs))
			if err != nil {
				return err
			}
		}
		return nil
	}
}
