package sim

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// TestOutcomeOutlivesItsKey checks that a committed transaction keeps its locked secondary key if
// the versions of its primary key are removed.
func TestOutcomeOutlivesItsKey(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(*scriptedTxn) error{
		"range deletion": func(s *scriptedTxn) error {
			_, _, err := s.c.Txn().DeleteRange([]byte("a"), []byte("c"))
			return err
		},
		"safe point of a client that resolves no locks": func(s *scriptedTxn) error {
			_, putErr := s.c.Txn().Put([]byte("b"), []byte("later"))
			now := s.timestamp()
			_, raiseErr := s.c.SafePoints(&pdpb.GCState{TxnSafePoint: now, GcSafePoint: now}, nil)
			return errors.Join(putErr, raiseErr, s.c.CollectGarbage(0))
		},
	} {
		withTxnSim(t, func(p world.Proc, sim *Sim) {
			s := &scriptedTxn{t: t, p: p, c: sim.Client(p)}
			p.Sleep(5 * time.Second) // the cluster reaches its version
			txn, err := s.c.Begin(kvclient.TxnOptions{Protocol: kvclient.TwoPhase, LockTTL: time.Millisecond})
			require.NoError(t, err)
			require.NoError(t, txn.Decide(putMutations("new", "b", "y")))
			require.NoError(t, remove(s), name)
			require.Equal(t, []string{"new"}, readKeys(t, s.c, "y"), name)
		})
	}
}

func TestRangeDeletionOfSeveralParts(t *testing.T) {
	t.Parallel()
	withTxnSim(t, func(p world.Proc, sim *Sim) {
		p.Sleep(5 * time.Second) // the cluster reaches its version
		kv := sim.Client(p).Txn()
		const keyBytes = 3000
		var pairs []*kvrpcpb.KvPair
		for i := range sim.cfg.Store.GarbageBytesMax / keyBytes { // each key has two records
			pairs = append(pairs, &kvrpcpb.KvPair{Key: fmt.Appendf(nil, "b%*d", keyBytes, i)})
		}
		_, err := kv.BatchPutPart(pairs)
		require.NoError(t, err)
		_, _, err = kv.DeleteRange(pairs[1].GetKey(), nil)
		require.NoError(t, err)
		left, _, err := kv.Scan([]byte("b "), nil, len(pairs))
		require.NoError(t, err)
		require.Equal(t, 1, len(left))
	})
}
