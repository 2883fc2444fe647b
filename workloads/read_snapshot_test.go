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

// TestSnapshotReads checks which combinations of log positions count as atomic, and which are violations.
func TestSnapshotReads(t *testing.T) {
	t.Parallel()
	at := func(region, version, index uint64) LogPosition {
		return LogPosition{Region: region, Index: index, Epoch: checker.Epoch{Version: version}}
	}
	for _, c := range []struct {
		what        string
		at          []LogPosition
		once, apart bool
	}{
		{"no position", nil, true, false},
		{"one region", []LogPosition{at(7, 1, 10)}, true, false},
		{"two regions", []LogPosition{at(7, 1, 10), at(8, 1, 10)}, false, false},
		{"one region twice, same index", []LogPosition{at(7, 1, 10), at(7, 1, 10)}, true, false},
		{"one region twice, different indexes", []LogPosition{at(7, 1, 10), at(7, 1, 11)}, false, true},
		{"different indexes after another region", []LogPosition{at(8, 1, 10), at(7, 1, 10), at(7, 1, 11)}, false, true},
		{"region split between the parts", []LogPosition{at(7, 1, 10), at(7, 2, 11)}, false, false},
		{"nodes of a system without regions", []LogPosition{{Store: 1}, {Store: 2, Index: 1}}, false, false},
	} {
		reports := 0
		ctx := &Ctx{Proc: noProc{}, Client: positionedKV{at: c.at}, Keys: NewKeySet(), Fail: func(checker.Property, string, ...any) { reports++ }}
		require.Equal(t, c.once, ctx.wasAtomic(nil), c.what)
		ctx.checkSnapshot("batch get", errors.New("read failed"))
		ctx.checkScanSnapshot("scan", nil, nil) // the page size is unknown
		ctx.Knobs.PageBytes = 3
		ctx.checkScanSnapshot("scan", []checker.KV{{Key: "ab", Value: "c"}}, nil)
		require.Zero(t, reports, c.what)
		ctx.checkScanSnapshot("scan", []checker.KV{{Key: "a", Value: "b"}}, nil)
		ctx.checkSnapshot("batch get", nil)
		require.Equal(t, c.apart, reports == 1, "%s: %d reports", c.what, reports)
	}
}
