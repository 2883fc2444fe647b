package workloads_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/workloads"
)

// TestSnapshotReads checks which combinations of log positions count as atomic, and which are
// violations.
func TestSnapshotReads(t *testing.T) {
	t.Parallel()
	at := func(region, version, index uint64) workloads.LogPosition {
		return workloads.LogPosition{Region: region, Index: index, Epoch: checker.Epoch{Version: version}}
	}
	for _, c := range []struct {
		what      string
		at        []workloads.LogPosition
		atomic    bool
		violation bool
	}{
		{what: "no position", atomic: true},
		{what: "one region", at: []workloads.LogPosition{at(7, 1, 10)}, atomic: true},
		{what: "two regions", at: []workloads.LogPosition{at(7, 1, 10), at(8, 1, 10)}},
		{what: "one region twice, same index", at: []workloads.LogPosition{at(7, 1, 10), at(7, 1, 10)}, atomic: true},
		{what: "one region twice, different indexes", at: []workloads.LogPosition{at(7, 1, 10), at(7, 1, 11)}, violation: true},
		{
			what:      "different indexes after another region",
			at:        []workloads.LogPosition{at(8, 1, 10), at(7, 1, 10), at(7, 1, 11)},
			violation: true,
		},
		{what: "region split between the parts", at: []workloads.LogPosition{at(7, 1, 10), at(7, 2, 11)}},
		{what: "nodes of a system without regions", at: []workloads.LogPosition{{Store: 1}, {Store: 2, Index: 1}}},
	} {
		reports := 0
		// read makes a call, and returns the number of reads whose atomicity was checked.
		read := func(kv fixedKV, pageBytes int, call workloads.Call) uint64 {
			kv.at = c.at
			ctx := newCtx(kv)
			ctx.Knobs.PageBytes = pageBytes
			ctx.Fail = func(p checker.Property, _ string, _ ...any) {
				require.Equal(t, workloads.AtomicRegionReads, p)
				reports++
			}
			play(ctx, call, call)
			return ctx.Keys.Batches()
		}
		onePair := fixedKV{pairs: []checker.KV{{Key: "a", Value: "b"}}}
		scan := workloads.Call{Kind: "scan", Count: 1}
		batchGet := workloads.Call{Kind: "batch get", Key: "k00/b/"}

		checked := read(onePair, 0, workloads.Call{Kind: "scan batch", Key: "k00/b/", Count: 1})
		require.Equal(t, c.atomic, checked > 0, c.what)
		read(fixedKV{err: errors.New("read failed")}, 0, batchGet)
		read(onePair, 0, scan) // the page size is unknown
		read(onePair, 2, scan) // the page is full
		require.Zero(t, reports, c.what)
		read(onePair, 3, scan)
		require.Equal(t, c.violation, reports == 1, "%s: %d reports", c.what, reports)
		read(fixedKV{}, 0, batchGet)
		require.Equal(t, c.violation, reports == 2, "%s: %d reports", c.what, reports)
	}
}

// fixedKV is a client whose reads of several keys all have the same result.
type fixedKV struct {
	workloads.KV
	workloads.Ranges
	workloads.Batches
	// pairs is the result of scans. Batches find no key.
	pairs []checker.KV
	err   error
	at    []workloads.LogPosition
}

func (f fixedKV) Positions() []workloads.LogPosition { return f.at }

func (f fixedKV) Scan(context.Context, string, string, int, bool) ([]checker.KV, error) {
	return f.pairs, f.err
}

func (f fixedKV) BatchGet(_ context.Context, keys []string) ([]workloads.Value, error) {
	return make([]workloads.Value, len(keys)), f.err
}
