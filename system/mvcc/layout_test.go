package mvcc

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// commitAtOnce returns the writes of a one-phase commit of the key "a" at start+1.
func commitAtOnce(t *testing.T, data memSnapshot, layout Layout, start uint64, valueBytes int) []Write {
	resp, writes, err := Execute(data, layout, &kvrpcpb.PrewriteRequest{
		Mutations:    []*kvrpcpb.Mutation{{Key: []byte("a"), Value: make([]byte, valueBytes)}},
		PrimaryLock:  []byte("a"),
		StartVersion: start,
		TryOnePc:     true,
	})
	require.NoError(t, err)
	require.Equal(t, start+1, resp.(*kvrpcpb.PrewriteResponse).GetOnePcCommitTs())
	data.write(writes)
	return writes
}

// TestRecordsOfCommits checks how many records each kind of commit writes, and that its outcome is found.
func TestRecordsOfCommits(t *testing.T) {
	t.Parallel()
	compact := Layout{InlineBytes: 8}
	commits := []struct {
		name       string
		layout     Layout
		start      uint64
		valueBytes int
		records    int
	}{
		{name: "original", start: 10, valueBytes: 300, records: 3},
		{name: "start at a commit in the original layout", layout: compact, start: 11, records: 3},
		{name: "short value", layout: compact, start: 20, valueBytes: 8, records: 2},
		{name: "long value", layout: compact, start: 30, valueBytes: 9, records: 3},
		{name: "start at the safe point", layout: Layout{InlineBytes: 8, SafePoint: 40}, start: 40, records: 3},
	}
	data := memSnapshot{}
	for _, c := range commits {
		require.Len(t, commitAtOnce(t, data, c.layout, c.start, c.valueBytes), c.records, c.name)
	}
	status := func(start uint64) *kvrpcpb.CheckTxnStatusResponse {
		req := &kvrpcpb.CheckTxnStatusRequest{PrimaryKey: []byte("a"), LockTs: start}
		return execute[*kvrpcpb.CheckTxnStatusResponse](t, data, req)
	}
	for _, c := range commits {
		require.Equal(t, c.start+1, status(c.start).GetCommitVersion(), c.name)
	}
	require.NotNil(t, status(12).GetError().GetTxnNotFound(), "12 is only a commit timestamp")
}
