package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// readAhead returns a store that has served a read of the key k, ahead of PD by 1,000 timestamps.
func readAhead(t *testing.T) *script {
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	require.Contains(t, s.readAt(atMillis(0)+1000), "not_found")
	return s
}

// prewriteOf returns the prewrite of an async commit.
func (s *script) prewriteOf(key string, start uint64) *kvrpcpb.PrewriteRequest {
	return &kvrpcpb.PrewriteRequest{
		Context:        s.context(s.machine(1), 1, nil),
		StartVersion:   start,
		PrimaryLock:    []byte(key),
		Mutations:      []*kvrpcpb.Mutation{{Key: []byte(key), Value: []byte("v")}},
		UseAsyncCommit: true,
	}
}

func TestCommitWaitsForPD(t *testing.T) {
	t.Parallel()
	for _, onePhase := range []bool{false, true} {
		s := readAhead(t)
		req := s.prewriteOf("k", atMillis(0))
		req.TryOnePc = onePhase
		require.Empty(t, s.write(req))
		require.Empty(t, s.write(req), "a retry must wait too")
		require.Empty(t, s.write(&kvrpcpb.CheckSecondaryLocksRequest{
			Context:      req.Context,
			StartVersion: req.StartVersion,
			Keys:         [][]byte{req.PrimaryLock},
		}))
		require.NotContains(t, s.do("tick n=3"), "commit_ts")
		s.pd.timestamps += 1000
		require.Contains(t, s.do("tick"), "commit_ts")
		require.Empty(t, s.machine(1).node.pd.verifier.withheld)
	}
}

func TestCommitWaitEndsWithoutPD(t *testing.T) {
	t.Parallel()
	s := readAhead(t)
	s.do("cut s1 pd")
	require.Empty(t, s.write(s.prewriteOf("k", atMillis(0))))
	require.Contains(t, s.do("tick n=100"), "undetermined_result")
}

func TestUsualCommitsNeedNoRequestToPD(t *testing.T) {
	t.Parallel()
	s := readAhead(t)
	before := s.pd.timestamps
	require.Contains(t, s.write(s.prewriteOf("other", atMillis(0))), "commit_ts")
	require.Contains(t, s.write(s.prewriteOf("k", atMillis(0)+1000)), "commit_ts", "the read was its own")
	require.Equal(t, before, s.pd.timestamps)
}
