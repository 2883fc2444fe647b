package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/clustertest"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/testutil"
	"ordeal/system/kvclient"
	"ordeal/system/server"
)

// TestReaderGetsPastLocks stops a writer before each of its requests. A client of the role read must then
// see all of the transaction or none, and must not make a live writer fail.
func TestReaderGetsPastLocks(t *testing.T) {
	t.Parallel()
	authority := testutil.NewAuthority(t)
	node := open(t, authority.Issue(t, "node"))
	c := clustertest.StartSingle(t, true /* txn */, func(s *server.Config) { s.Identity = node })
	writer := connect(t, c, open(t, authority.Issue(t, "write")).Client())
	reader := connect(t, c, open(t, authority.Issue(t, "read")).Client())

	write := func(value string, opts kvclient.TxnOptions) error {
		return writer.Do(t.Context(), func(kv *kvclient.Client) error {
			txn, err := kv.Begin(opts)
			if err != nil {
				return err
			}
			return txn.Commit([]*kvrpcpb.Mutation{
				{Key: []byte("a"), Value: []byte(value)},
				{Key: []byte("b"), Value: []byte(value)},
			})
		})
	}
	read := func() string {
		var pairs []*kvrpcpb.KvPair
		require.NoError(t, reader.Do(t.Context(), func(kv *kvclient.Client) (err error) {
			if _, _, _, err = kv.Txn().Get([]byte("a")); err == nil {
				pairs, _, _, err = kv.Txn().ScanPart(nil, nil, 9)
			}
			return err
		}))
		require.Len(t, pairs, 2)
		require.Equal(t, pairs[0].GetValue(), pairs[1].GetValue())
		return string(pairs[0].GetValue())
	}
	require.NoError(t, write("first", kvclient.TxnOptions{}))

	const requestsMax = 5
	for stopAt := range requestsMax {
		requests := 0
		isStopped := func() bool {
			requests++
			return requests == stopAt+1
		}
		pause := func() bool {
			if isStopped() {
				read()
			}
			return false
		}
		require.NoError(t, write("live", kvclient.TxnOptions{Protocol: kvclient.TwoPhase, LockTTL: time.Hour, Crash: pause}))
		require.Equal(t, "live", read())

		for value, protocol := range map[string]kvclient.Protocol{"two phases": kvclient.TwoPhase, "async": kvclient.Async} {
			requests = 0
			err := write(value, kvclient.TxnOptions{Protocol: protocol, LockTTL: time.Millisecond, Crash: isStopped})
			if got := read(); err == nil {
				require.Equal(t, value, got)
			}
		}
	}

	err := reader.Do(t.Context(), func(kv *kvclient.Client) error {
		lock := &kvrpcpb.LockInfo{Key: []byte("a"), PrimaryLock: []byte("a"), LockVersion: 1}
		_, err := kv.PassLocks([]*kvrpcpb.LockInfo{lock}, 1)
		return err
	})
	require.ErrorContains(t, err, "this call requires write")
}
