package workloads

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// positionedKV is a client that reports fixed log positions.
type positionedKV struct {
	KV
	at []LogPosition
}

func (p positionedKV) Positions() []LogPosition { return p.at }

// TestSnapshotReads checks which combinations of log positions count as atomic, and which are
// violations.
func TestSnapshotReads(t *testing.T) {
	t.Parallel()
	at := func(region, version, index uint64) LogPosition {
		return LogPosition{Region: region, Index: index, Epoch: checker.Epoch{Version: version}}
	}
	for _, c := range []struct {
		what      string
		at        []LogPosition
		atomic    bool
		violation bool
	}{
		{what: "no position", atomic: true},
		{what: "one region", at: []LogPosition{at(7, 1, 10)}, atomic: true},
		{what: "two regions", at: []LogPosition{at(7, 1, 10), at(8, 1, 10)}},
		{what: "one region twice, same index", at: []LogPosition{at(7, 1, 10), at(7, 1, 10)}, atomic: true},
		{what: "one region twice, different indexes", at: []LogPosition{at(7, 1, 10), at(7, 1, 11)}, violation: true},
		{
			what:      "different indexes after another region",
			at:        []LogPosition{at(8, 1, 10), at(7, 1, 10), at(7, 1, 11)},
			violation: true,
		},
		{what: "region split between the parts", at: []LogPosition{at(7, 1, 10), at(7, 2, 11)}},
		{what: "nodes of a system without regions", at: []LogPosition{{Store: 1}, {Store: 2, Index: 1}}},
	} {
		reports := 0
		ctx := &Ctx{
			Proc:   noProc{},
			Client: positionedKV{at: c.at},
			Keys:   NewKeySet(),
			Fail:   func(checker.Property, string, ...any) { reports++ },
		}
		require.Equal(t, c.atomic, ctx.wasAtomic(nil), c.what)
		ctx.checkSnapshot("batch get", errors.New("read failed"))
		ctx.checkScanSnapshot("scan", nil, nil) // the page size is unknown
		ctx.Knobs.PageBytes = 3
		ctx.checkScanSnapshot("scan", []checker.KV{{Key: "ab", Value: "c"}}, nil)
		require.Zero(t, reports, c.what)
		ctx.checkScanSnapshot("scan", []checker.KV{{Key: "a", Value: "b"}}, nil)
		ctx.checkSnapshot("batch get", nil)
		require.Equal(t, c.violation, reports == 1, "%s: %d reports", c.what, reports)
	}
}
