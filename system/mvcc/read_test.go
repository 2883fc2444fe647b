package mvcc

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
)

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
		reader := data.reader()
		resp, next, err := Read(Region{Snapshot: reader, BytesMax: 1 << 20, StepsMax: 1 << 20}, call)
		require.NoError(t, err)
		require.False(t, next.More)
		require.Less(t, reader.Steps(), 3*(recordsBeforeSeek+1), "%T", call)
		if scan, ok := resp.(*kvrpcpb.ScanResponse); ok {
			require.Len(t, scan.GetPairs(), 3)
			require.Equal(t, "100", string(scan.GetPairs()[1].GetValue()))
		}
	}
}

// TestScanResumesWithoutResults checks that the work of a scan is bounded even if it returns nothing.
func TestScanResumesWithoutResults(t *testing.T) {
	t.Parallel()
	const keys, budget = 100, 10
	data := memSnapshot{}
	for i := range keys {
		key := fmt.Sprintf("%03d", i)
		commit(t, data, 10, 20, key, "too new")
		if i < keys/2 {
			delete(data, string(StateKey([]byte(key)))) // as in the middle of a collection
		}
	}
	commit(t, data, 1, 2, "025+", "visible")
	for _, reverse := range []bool{false, true} {
		scan := &kvrpcpb.ScanRequest{Version: 5, Limit: keys, Reverse: reverse}
		found := 0
		for parts, more := 0, true; more; parts++ {
			require.Less(t, parts, keys)
			reader := data.reader()
			resp, next, err := Read(Region{Snapshot: reader, BytesMax: 1 << 20, StepsMax: budget}, scan)
			require.NoError(t, err)
			require.Less(t, reader.Steps(), 2*budget)
			found += len(resp.(*kvrpcpb.ScanResponse).GetPairs())
			scan.StartKey, more = next.Key, next.More
		}
		require.Equal(t, 1, found)
	}
}
