package checks

import (
	"context"
	"errors"
	"fmt"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/workloads"
)

// ProbeResults is violated by a region that serves the probe incorrectly.
var ProbeResults = state.NewCheck("probe misses its own write",
	"After all faults have ended, gets and scans in every region return a key that was just written there.")

// probeShare is the minimum number of regions per prober.
const probeShare = 256

// partitionRegions divides regions among concurrent probers.
// It returns at least one share, and each share is a run of adjacent regions.
func partitionRegions(regions []target.Region) [][]target.Region {
	n := min(max(len(regions)/probeShare, 1), knobs.ProbersMax)
	shares := make([][]target.Region, n)
	for i := range shares {
		shares[i] = regions[i*len(regions)/n : (i+1)*len(regions)/n]
	}
	return shares
}

// Probe writes and reads at both ends of every region of the healed cluster, including those that
// hold no key of the workload. The probers then send requests that must be rejected.
func (s *Service) Probe() {
	shares := partitionRegions(s.Cluster.Regions())
	s.Demand("probe", len(shares), 0 /* lockTime */, func(d *Demander, i int) {
		for _, g := range shares[i] {
			if !s.probeRegion(d, g) {
				return
			}
		}
		sendMisdirected(d.Proc, shares[i], s.Observer.Invariants)
	})
}

// probeOp is one operation that a region must serve.
type probeOp struct {
	kind checker.OpKind
	// do makes one attempt.
	do func() error
}

// probeRegion writes and reads a key of a region, and uses the keys at both of its ends. It reports
// whether the region has responded correctly.
func (s *Service) probeRegion(d *Demander, g target.Region) bool {
	kv := d.KV
	key := s.ScratchKey(g)
	// Each attempt writes a new value, because an invariant treats a repeated value as a repeated
	// write.
	value := ""
	tries := 0
	ops := []probeOp{
		{kind: checker.Put, do: func() error {
			tries++
			value = fmt.Sprintf("probe %d of region %d", tries, g.ID)
			return kv.Put(context.Background(), key, value)
		}},
		{kind: checker.Get, do: func() error {
			got, err := kv.Get(context.Background(), key)
			return expectResult(err, got == workloads.Some(value), "the probe wrote %q and read %q (found: %v)",
				value, got.Value, got.Found)
		}},
	}
	if ranges, ok := kv.(workloads.Ranges); ok {
		ops = append(ops, probeRanges(ranges, key, string(g.End))...)
	}
	if key == "" { // the only key of its region, which a transaction cannot write
		ops = []probeOp{{kind: checker.Get, do: func() error {
			_, err := kv.Get(context.Background(), key)
			return err
		}}}
	}
	s.CountChecks(ProbeResults, 1)
	for _, op := range ops {
		// The operations are idempotent, so they are also retried after an unknown outcome.
		err := d.Repeat(op.kind, key, op.do)
		if errors.As(err, new(*wrongResult)) {
			s.Violate(ProbeResults, "at the key %q of %s, %v%s",
				phrase.Key(key), phrase.Region(g.ID), err, phrase.Detail(" (%s)", s.Cluster.Describe(g.ID)))
		}
		if err != nil {
			return false
		}
	}
	return true
}

// probeRanges returns the operations on the range from a region's first key to its end.
// They must run in order, after the key first has been written. An empty end means the end of the
// key space.
func probeRanges(kv workloads.Ranges, first, end string) []probeOp {
	last := ""
	return []probeOp{
		{kind: checker.Scan, do: func() error {
			kvs, err := kv.Scan(context.Background(), first, end, 1, false /* reverse */)
			return expectResult(err, len(kvs) == 1 && kvs[0].Key == first, "a scan returned %q", kvs)
		}},
		{kind: checker.Scan, do: func() error {
			kvs, err := kv.Scan(context.Background(), first, end, 1, true /* reverse */)
			if err == nil && len(kvs) == 1 {
				last = kvs[0].Key
			}
			return expectResult(err, last >= first, "a reverse scan from the end returned %q", kvs)
		}},
		{kind: checker.Delete, do: func() error {
			after := last + "\x00" // the range from here on is empty
			if after == end {
				return nil
			}
			_, err := kv.DeleteRange(context.Background(), after, end)
			return err
		}},
	}
}

// expectResult returns err if it is not nil. Otherwise it returns a wrongResult with the formatted
// text, unless correct is true.
func expectResult(err error, correct bool, format string, args ...any) error {
	if err != nil || correct {
		return err
	}
	return &wrongResult{text: fmt.Sprintf(format, args...)}
}
