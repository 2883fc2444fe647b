package store

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
)

// atMillis returns the first timestamp of the given millisecond after the fake PD's.
func atMillis(ahead uint64) uint64 { return (fakePDMillis + ahead) << logicalBits }

// readAt sends a transactional read to the first store and returns the printed response.
func (s *script) readAt(ts uint64) string {
	m := s.machine(1)
	s.out.Reset()
	s.send(m, "get", txnRequest(&kvrpcpb.GetRequest{Context: s.context(m, 1, nil), Key: []byte("k"), Version: ts}))
	s.settle()
	return s.out.String()
}

// commitInOnePhase returns the timestamp that the first store chooses for a new key, or 0 if it
// falls back to two phases.
func (s *script) commitInOnePhase(key string) (ts uint64) {
	m := s.machine(1)
	s.cfg.Events.TxnApplied.On(func(e event.TxnApplied) {
		if resp, ok := e.Response.(*kvrpcpb.PrewriteResponse); ok {
			require.Empty(s.t, resp.GetErrors())
			ts = resp.GetOnePcCommitTs()
		}
	})
	s.send(m, "prewrite", txnRequest(&kvrpcpb.PrewriteRequest{
		Context:      s.context(m, 1, nil),
		StartVersion: atMillis(0),
		PrimaryLock:  []byte(key),
		Mutations:    []*kvrpcpb.Mutation{{Key: []byte(key)}},
		TryOnePc:     true,
		MaxCommitTs:  math.MaxUint64,
	}))
	s.settle()
	return ts
}

// servedReads returns a counter of the transactional reads that the stores serve.
func (s *script) servedReads() *int {
	n := new(int)
	s.cfg.Events.TxnRead.On(func(event.TxnRead) { *n++ })
	return n
}

func TestUnallocatedTimestampsAreRejected(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	served := s.servedReads()
	for _, ts := range []uint64{atMillis(10), atMillis(1900), math.MaxUint64 - 1} {
		require.Contains(t, s.readAt(ts), "has not been allocated")
		require.Contains(t, s.collectGarbage(ts), "has not been allocated")
	}
	require.Contains(t, s.collectGarbage(atMillis(1)), "has not been allocated", "safe points get no slack")
	require.Zero(t, *served)
	require.Zero(t, s.machine(1).node.peers[1].garbage.safePoint)
	require.Less(t, s.commitInOnePhase("a"), atMillis(1), "rejected reads must not delay commits")

	// Another client has just allocated a timestamp.
	s.do("tick")
	s.pd.timestamps += 100
	s.readAt(atMillis(0) + uint64(s.pd.timestamps))
	s.readAt(math.MaxUint64)
	require.Equal(t, 2, *served)
}

func TestRecentTimestampsNeedNoRequestToPD(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	served := s.servedReads()
	s.readAt(atMillis(0) + 1)
	before := s.pd.timestamps
	s.advanceClocks(presumeFor / 4)
	s.readAt(atMillis(uint64(presumeFor.Milliseconds() / 4)))
	require.Equal(t, before, s.pd.timestamps)
	require.Equal(t, 2, *served)
}

func TestReadsContinueWithoutPD(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1 txn")
	served := s.servedReads()
	s.do("cut s1 pd")
	require.Empty(t, s.readAt(atMillis(1900)))
	s.do("tick n=5")
	s.readAt(atMillis(1900))
	require.Equal(t, 2, *served, "only the first read waits")
	require.Contains(t, s.collectGarbage(atMillis(0)), "cannot reach PD")
	require.Zero(t, s.commitInOnePhase("a"), "the leader does not know a timestamp above all valid reads")

	s.do("heal")
	s.do("tick n=25")
	ts := s.commitInOnePhase("b")
	require.Greater(t, ts, atMillis(0))
	require.Less(t, ts, atMillis(1), "an unverified read must not delay commits")
}
