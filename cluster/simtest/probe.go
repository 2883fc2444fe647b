package simtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/phrase"
)

var checkServes = phaseCheck("region unavailable after healing",
	"Every region serves reads and writes soon after all faults have ended.")

const (
	// probePause is the delay before an operation is retried.
	probePause = 50 * time.Millisecond
	// probeShare is the minimum number of regions per prober.
	probeShare = 256
)

// partitionRegions divides regions among concurrent probers. Each prober has one time limit for all of its
// regions.
func partitionRegions(regions []nemesis.Region) [][]nemesis.Region {
	n := min(max(len(regions)/probeShare, 1), knobs.ProbersMax)
	shares := make([][]nemesis.Region, n)
	for i := range shares {
		shares[i] = regions[i*len(regions)/n : (i+1)*len(regions)/n]
	}
	return shares
}

// probe writes and reads in every region of the healed cluster, and reports whether all regions
// responded correctly within the time limit.
func (r *run) probe() bool {
	var failed finding
	regions := r.cluster.Regions()
	shares := partitionRegions(regions)
	excused := time.Duration(0)
	if quorumNeedsSnapshot(r.cluster.Peers(nil)) {
		excused = r.snapshotTime() // some runs send only a few kB per second
	}
	limit := harness.RecoveryTimeout + time.Duration(r.cfg.Regions)*recoverTimePerRegion + excused
	deadline := r.w.Now().Add(limit)
	wait := r.spawn(cluster.ProbeNode, "probe", len(shares), func(p world.Proc, i int) {
		share, kv := shares[i], r.cluster.KV(p, kvclient.Leader)
		r.countChecks(checkServes, len(share))
		for _, g := range share {
			if why := r.probeRegion(p, kv, g, deadline); why.String() != "" {
				failed = finding{checkServes, why}
				return
			}
		}
		if i == 0 {
			r.callHealedAPI(p, share) // other probers delete ranges in their regions
		}
		sendMisdirected(p, share, r.observer.inv)
	})
	if !wait(limit + healedCallsTimeout + drainTimeout) {
		failed = checkServes.newFinding("not every region served reads and writes")
	}
	r.reportFinding(failed, "%v"+harness.AfterHealing, limit)
	return failed.check == nil
}

// quorumNeedsSnapshot reports whether some leader cannot commit until a voter has received a
// snapshot.
func quorumNeedsSnapshot(peers []event.Peer) bool {
	byID := map[uint64]event.Peer{}
	for _, p := range peers {
		byID[p.Peer] = p
	}
	return slices.ContainsFunc(peers, func(leader event.Peer) bool {
		if !leader.Leader {
			return false
		}
		current := xslices.Count(leader.Region.GetPeers(), func(m *metapb.Peer) bool {
			p := byID[m.GetId()]
			return region.IsVoter(m) && p.Initialized && p.Last >= leader.Truncated
		})
		return 2*current <= region.CountVoters(leader.Region)
	})
}

// probeStep is one operation that a region must serve.
type probeStep struct {
	what string
	do   func() error
}

// probeRegion writes and reads a key of a region, and uses the keys at both of its ends, retrying
// until deadline. It returns a description of the step that failed, or "".
func (r *run) probeRegion(p world.Proc, kv workloads.KV, g nemesis.Region, deadline world.Time) phrase.Text {
	key, value, tries := r.cluster.FirstKey(g), "", 0
	steps := []probeStep{
		{"writes", func() error {
			tries++
			value = fmt.Sprintf("probe %d of region %d", tries, g.ID)
			return kv.Put(context.Background(), key, value)
		}},
		{"reads", func() error {
			got, err := kv.Get(context.Background(), key)
			return expectResult(err, got == workloads.Some(value), "wrote %q and read %q (found: %v)", value, got.Value, got.Found)
		}},
	}
	if ranges, ok := kv.(workloads.Ranges); ok {
		steps = append(steps, probeRanges(ranges, key, string(g.End))...)
	}
	for _, step := range steps {
		// The steps are idempotent, so they are also retried after an unknown outcome.
		if err := retryUntil(p, deadline, step.do); err != nil {
			return phrase.Format("%s does not serve %s: %v (%s)", phrase.Region(g.ID), step.what, err, r.cluster.Describe(g.ID))
		}
	}
	return phrase.Text{}
}

// probeRanges returns the steps that run range operations from a region's first key to its end.
func probeRanges(kv workloads.Ranges, first, end string) []probeStep {
	last := ""
	return []probeStep{
		{"scans from its first key", func() error {
			kvs, err := kv.Scan(context.Background(), first, end, 1, false)
			return expectResult(err, len(kvs) == 1 && kvs[0].Key == first, "got %q", kvs)
		}},
		{"reverse scans from its end", func() error {
			kvs, err := kv.Scan(context.Background(), first, end, 1, true)
			if err == nil && len(kvs) == 1 {
				last = kvs[0].Key
			}
			return expectResult(err, last >= first, "got %q", kvs)
		}},
		{"deletions up to its end", func() error {
			after := last + "\x00" // the range from here on is empty
			if after == end {
				return nil
			}
			_, err := kv.DeleteRange(context.Background(), after, end)
			return err
		}},
	}
}

// wrongResult is an incorrect result, which must not be retried.
type wrongResult struct{ text string }

func (w *wrongResult) Error() string { return w.text }

// expectResult returns err if it is not nil. Otherwise it returns nil if the given condition is
// true, and a wrongResult if the condition is false.
func expectResult(err error, right bool, format string, args ...any) error {
	if err != nil || right {
		return err
	}
	return &wrongResult{fmt.Sprintf(format, args...)}
}
