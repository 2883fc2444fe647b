package simtest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

var checkServes = phaseCheck("region unavailable after healing",
	"Every region serves reads and writes soon after all faults have ended.")

const (
	// probePause is the delay before an operation is retried.
	probePause = 50 * time.Millisecond
	// probeShare is the minimum number of regions per prober.
	probeShare = 256
	// surveyReadersMax bounds the concurrent readers of a survey.
	surveyReadersMax = 64
	// surveyPatience is how long a survey retries the read of one region.
	surveyPatience = 2 * time.Second
	// surveyTimeout bounds a survey.
	surveyTimeout = 20 * time.Second
)

// partitionRegions divides regions among concurrent probers. Each prober has one time limit for all
// of its regions.
// It returns at least one share, and each share is a run of adjacent regions.
func partitionRegions(regions []nemesis.Region) [][]nemesis.Region {
	n := min(max(len(regions)/probeShare, 1), knobs.ProbersMax)
	shares := make([][]nemesis.Region, n)
	for i := range shares {
		shares[i] = regions[i*len(regions)/n : (i+1)*len(regions)/n]
	}
	return shares
}

// prober checks liveness: once all faults have healed, every region must serve requests within a
// time limit. The history cannot show this, because operations that fail are always consistent.
type prober struct{ script }

// probe writes and reads in every region of the healed cluster, and reports whether all regions
// responded correctly within the time limit.
// The limit grows with the number of regions. The probers then send requests
// that must be rejected.
func (pr *prober) probe() bool {
	var failed *checker.Violation
	regions := pr.cluster.Regions()
	shares := partitionRegions(regions)
	excused := time.Duration(0)
	if quorumNeedsSnapshot(pr.cluster.Peers(nil)) {
		excused = pr.snapshotTime() // some runs send only a few kB per second
	}
	limit := harness.RecoveryTimeout + time.Duration(pr.cfg.Regions)*recoverTimePerRegion + excused
	began := pr.w.Now()
	deadline := began.Add(limit)

	wait := pr.spawn(cluster.ProbeNode, "probe", len(shares), func(p world.Proc, i int) {
		share := shares[i]
		kv := pr.cluster.KV(p, kvclient.Leader)
		pr.countChecks(checkServes, len(share))
		for _, g := range share {
			why := pr.probeRegion(p, kv, g, deadline)
			if why.String() != "" {
				failed = checkServes.Violation("%s", why)
				return
			}
		}
		sendMisdirected(p, share, pr.observer.inv)
	})
	finished := wait(limit + drainTimeout)
	if !finished {
		failed = checkServes.Violation("not every region served reads and writes")
	}
	if failed == nil {
		return true
	}
	failed.At = pr.w.Now()
	pr.handle.NameOutages(failed, began, pr.survey())
	pr.reportViolation(failed, "%v"+harness.AfterHealing, limit)
	return false
}

// survey reads the first key of each region, because a prober stops at the first region that fails.
// The result lacks the regions that it has not reached within surveyTimeout.
func (pr *prober) survey() workloads.FinalProgress {
	regions := pr.cluster.Regions()
	reads := workloads.FinalProgress{}
	readers := min(len(regions), surveyReadersMax)
	wait := pr.spawnOverlapping(cluster.ProbeNode, "survey", readers, func(p world.Proc, first int) {
		kv := pr.cluster.KV(p, kvclient.Leader)
		for i := first; i < len(regions); i += readers {
			key := pr.cluster.FirstKey(regions[i])
			err := retryUntil(p, p.Now().Add(surveyPatience), func() error {
				_, err := kv.Get(context.Background(), key)
				return err
			})
			reads[key] = err == nil
		}
	})
	wait(surveyTimeout)
	return reads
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
		// A voter can catch up from the log if its own log reaches the leader's truncation point.
		current := xslices.Count(leader.Region.GetPeers(), func(m *metapb.Peer) bool {
			p := byID[m.GetId()]
			return region.IsVoter(m) && p.Initialized && p.Last >= leader.Truncated
		})
		return 2*current <= region.CountVoters(leader.Region)
	})
}

// probeStep is one operation that a region must serve.
type probeStep struct {
	// what names the operation in a violation, as in "region 7 does not serve reads".
	what string
	// do makes one attempt.
	do func() error
}

// probeRegion writes and reads a key of a region, and uses the keys at both of its ends, retrying
// until deadline. It returns a description of the step that failed, or "".
func (pr *prober) probeRegion(p world.Proc, kv workloads.KV, g nemesis.Region, deadline world.Time) phrase.Text {
	key := pr.cluster.FirstKey(g)
	// Each attempt writes a new value, because an invariant treats a repeated value as a repeated
	// write.
	value := ""
	tries := 0
	steps := []probeStep{
		{what: "writes", do: func() error {
			tries++
			value = fmt.Sprintf("probe %d of region %d", tries, g.ID)
			return kv.Put(context.Background(), key, value)
		}},
		{what: "reads", do: func() error {
			got, err := kv.Get(context.Background(), key)
			return expectResult(err, got == workloads.Some(value), "wrote %q and read %q (found: %v)",
				value, got.Value, got.Found)
		}},
	}
	if ranges, ok := kv.(workloads.Ranges); ok {
		steps = append(steps, probeRanges(ranges, key, string(g.End))...)
	}
	for _, step := range steps {
		// The steps are idempotent, so they are also retried after an unknown outcome.
		if err := retryUntil(p, deadline, step.do); err != nil {
			return phrase.Format("%s does not serve %s: %v (%s)",
				phrase.Region(g.ID), step.what, err, pr.cluster.Describe(g.ID))
		}
	}
	return phrase.Text{}
}

// probeRanges returns the steps that run range operations from a region's first key to its end.
// They must run in order, after the key first has been written. An empty end means the end of the
// key space.
func probeRanges(kv workloads.Ranges, first, end string) []probeStep {
	last := ""
	return []probeStep{
		{what: "scans from its first key", do: func() error {
			kvs, err := kv.Scan(context.Background(), first, end, 1, false /* reverse */)
			return expectResult(err, len(kvs) == 1 && kvs[0].Key == first, "got %q", kvs)
		}},
		{what: "reverse scans from its end", do: func() error {
			kvs, err := kv.Scan(context.Background(), first, end, 1, true /* reverse */)
			if err == nil && len(kvs) == 1 {
				last = kvs[0].Key
			}
			return expectResult(err, last >= first, "got %q", kvs)
		}},
		{what: "deletions up to its end", do: func() error {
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
// A retry could return the right result and hide the violation.
type wrongResult struct{ text string }

func (w *wrongResult) Error() string { return w.text }

// expectResult returns err if it is not nil. Otherwise it returns a wrongResult with the formatted
// text, unless correct is true.
func expectResult(err error, correct bool, format string, args ...any) error {
	if err != nil || correct {
		return err
	}
	return &wrongResult{text: fmt.Sprintf(format, args...)}
}
