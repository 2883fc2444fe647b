package mvcc

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
)

// countingSnapshot counts the records that scans visit.
type countingSnapshot struct {
	memSnapshot
	records *int
}

func (c countingSnapshot) Scan(start, end []byte, reverse bool, fn func(key, value []byte) bool) error {
	return c.memSnapshot.Scan(start, end, reverse, func(k, v []byte) bool {
		*c.records++
		return fn(k, v)
	})
}

// TestScanSkipsOldVersions checks that a scan does not visit every version of a key.
func TestScanSkipsOldVersions(t *testing.T) {
	t.Parallel()
	data := memSnapshot{}
	commit(t, data, 1, 2, "a", "first")
	for i := range uint64(200) {
		commit(t, data, 10*i+10, 10*i+15, "b", fmt.Sprint(i))
	}
	commit(t, data, 1, 2, "c", "last")
	for _, call := range []proto.Message{
		&kvrpcpb.ScanRequest{Version: 1016, Limit: 10},
		&kvrpcpb.ScanRequest{Version: 1016, Limit: 10, Reverse: true},
		&kvrpcpb.ScanLockRequest{MaxVersion: latestTS},
	} {
		visited := 0
		resp, next, err := Read(Region{Snapshot: countingSnapshot{data, &visited}, BytesMax: 1 << 20}, call)
		require.NoError(t, err)
		require.False(t, next.More)
		require.Less(t, visited, 10, "%T", call)
		if scan, ok := resp.(*kvrpcpb.ScanResponse); ok {
			require.Len(t, scan.GetPairs(), 3)
			require.Equal(t, "100", string(scan.GetPairs()[1].GetValue()))
		}
	}
}
