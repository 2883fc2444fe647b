package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/world"
)

// TestReleaseWaitsForOtherWork sends the release of the lock on key a, and counts the entries that follow it.
func TestReleaseWaitsForOtherWork(t *testing.T) {
	t.Parallel()
	prewrite := func(s *script, key string, start uint64) {
		s.send(s.machine(1), "prewrite", txnRequest(&kvrpcpb.PrewriteRequest{
			Context:      s.context(s.machine(1), 1, nil),
			StartVersion: start,
			PrimaryLock:  []byte(key),
			Mutations:    []*kvrpcpb.Mutation{{Key: []byte(key), Value: []byte("released")}},
		}))
	}
	get := func(s *script, key string) {
		s.send(s.machine(1), "get", txnRequest(&kvrpcpb.GetRequest{
			Context: s.context(s.machine(1), 1, nil),
			Key:     []byte(key),
			Version: 20,
		}))
	}
	for name, c := range map[string]struct {
		next    func(*script)
		entries uint64
		output  string
	}{
		"a write shares its entry":        {next: func(s *script) { prewrite(s, "b", 20) }, entries: 1},
		"a read of another key leaves it": {next: func(s *script) { get(s, "b") }},
		"a read of its key finds no lock": {next: func(s *script) { get(s, "a") }, entries: 1, output: "released"},
		"the timer proposes it on its own": {entries: 1, next: func(s *script) {
			s.machine(1).inbox = append(s.machine(1).inbox, world.Event{Kind: world.EventTimer, Token: tokenReleases})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &script{t: t}
			s.do("cluster stores=3 txn")
			prewrite(s, "a", 10)
			s.settle()
			p := s.machine(1).node.peers[1]
			before := p.group.LastIndex()
			s.send(s.machine(1), "release", txnRequest(&kvrpcpb.ResolveLockRequest{
				Context:       s.context(s.machine(1), 1, nil),
				StartVersion:  10,
				CommitVersion: 15,
				Keys:          [][]byte{[]byte("a")},
				TxnInfos:      []*kvrpcpb.TxnInfo{{Txn: 10, Status: 15}},
			}))
			s.settle()
			require.Equal(t, before, p.group.LastIndex())

			s.out.Reset()
			c.next(s)
			s.settle()
			require.Equal(t, before+c.entries, p.group.LastIndex())
			require.Equal(t, c.entries == 0, len(p.ops) == 1, "whether the release still waits")
			require.Contains(t, s.out.String(), c.output)
		})
	}
}
