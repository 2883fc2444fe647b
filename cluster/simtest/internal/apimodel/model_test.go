package apimodel

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	kv "ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/wire"
)

// TestCheck checks which responses a model of the raw API accepts. The model holds key a with a
// value, and key b with an empty value.
func TestCheck(t *testing.T) {
	t.Parallel()
	a := []byte("p/a")
	b := []byte("p/b")
	outside := []byte("z")
	region := Span{End: "q"}
	m := New("p/", false /* txn */).Predict(&kv.RawBatchPutRequest{
		Pairs: []*kv.KvPair{{Key: a, Value: a}, {Key: b}},
	}, region, false /* misaddressed */).Next
	pairs := func(all ...*kv.KvPair) proto.Message { return &kv.RawScanResponse{Kvs: all} }
	first := &kv.KvPair{Key: a, Value: a}
	second := &kv.KvPair{Key: b}
	for name, c := range map[string]struct {
		call wire.Call
		got  proto.Message
		// more marks the response as truncated.
		more bool
		// ok is true if the model must accept the response.
		ok bool
	}{
		"correct value": {
			call: &kv.RawGetRequest{Key: a},
			got:  &kv.RawGetResponse{Value: a},
			ok:   true,
		},
		"empty value not found": {
			call: &kv.RawGetRequest{Key: b},
			got:  &kv.RawGetResponse{NotFound: true},
			ok:   false,
		},
		"valid call rejected": {
			call: &kv.RawGetRequest{Key: a},
			got:  &kv.RawGetResponse{Error: "no"},
			ok:   false,
		},
		"invalid call rejected": {
			call: &kv.RawPutRequest{Key: a, Ttl: 1},
			got:  &kv.RawPutResponse{Error: "no"},
			ok:   true,
		},
		"key outside executed": {
			call: &kv.RawDeleteRequest{Key: outside},
			got:  &kv.RawDeleteResponse{},
			ok:   false,
		},
		"other API executed": {
			call: &kv.GetRequest{Key: a},
			got:  &kv.GetResponse{Value: a},
			ok:   false,
		},
		"page":            {call: &kv.RawScanRequest{Limit: 5}, got: pairs(first), more: true, ok: true},
		"scan ends early": {call: &kv.RawScanRequest{Limit: 5}, got: pairs(first), more: false, ok: false},
		"another client's key": {
			call: &kv.RawScanRequest{Limit: 2},
			got:  pairs(&kv.KvPair{Key: []byte("a")}, first),
			ok:   true,
		},
		"scan leaves the region": {
			call: &kv.RawScanRequest{Limit: 5},
			got:  pairs(first, second, &kv.KvPair{Key: outside}),
			ok:   false,
		},
		"reverse scan, ascending": {
			call: &kv.RawScanRequest{StartKey: []byte("q"), Limit: 5, Reverse: true},
			got:  pairs(first, second),
			ok:   false,
		},
	} {
		_, err := m.Predict(c.call, region, false /* misaddressed */).Check(c.got, "", c.more)
		require.Equal(t, c.ok, err == nil, "%s: %v", name, err)
	}
}

// TestForbidden checks that the model forbids calls that write outside its prefix or violate the
// transaction protocol. Each permitted call advances the model.
func TestForbidden(t *testing.T) {
	t.Parallel()
	key := []byte("p/a")
	m := New("p/", true /* txn */)
	forbidden := func(call wire.Call) bool {
		s := m.Predict(call, Span{}, false /* misaddressed */)
		if !s.Forbidden {
			m = s.Next
		}
		return s.Forbidden
	}
	prewrite := func(start uint64, key []byte) wire.Call {
		return &kv.PrewriteRequest{StartVersion: start, PrimaryLock: key, Mutations: []*kv.Mutation{{Key: key}}}
	}
	require.True(t, forbidden(prewrite(5, []byte("other"))))
	require.True(t, forbidden(&kv.DeleteRangeRequest{StartKey: key}))
	require.True(t, forbidden(&kv.RawBatchDeleteRequest{
		Keys: [][]byte{[]byte("other"), nil},
	}), "invalid, but not atomic")
	require.False(t, forbidden(prewrite(5, key)))
	require.True(t, forbidden(&kv.ResolveLockRequest{StartVersion: 5, CommitVersion: 4}))
	require.False(t, forbidden(&kv.ResolveLockRequest{StartVersion: 5, CommitVersion: 6}))
	require.False(t, forbidden(prewrite(5, key)), "a delayed duplicate")
	require.True(t, forbidden(prewrite(5, []byte("p/b"))), "a new key after the commit")
}

// TestChosenTimestamps checks the bounds on the timestamp that a store chooses for a key that was
// read at 20, if the client's limit is 30 and PD later allocates 25.
func TestChosenTimestamps(t *testing.T) {
	t.Parallel()
	key := []byte("p/a")
	read := &kv.GetRequest{Key: key, Version: 20}
	m := New("p/", true /* txn */).Predict(read, Span{}, false /* misaddressed */).Next
	prewrite := &kv.PrewriteRequest{
		StartVersion:   10,
		PrimaryLock:    key,
		Mutations:      []*kv.Mutation{{Key: key}},
		UseAsyncCommit: true,
		MaxCommitTs:    30,
	}
	for name, c := range map[string]struct {
		got *kv.PrewriteResponse
		// wrong is true if the model must reject the response.
		wrong bool
		// future is true if PD's timestamp must expose the response.
		future bool
		// probe is true if the response conceals the lock's timestamp.
		probe bool
	}{
		"lowest":          {got: &kv.PrewriteResponse{MinCommitTs: 21}},
		"highest":         {got: &kv.PrewriteResponse{MinCommitTs: 26}},
		"fallback":        {got: &kv.PrewriteResponse{}, probe: true},
		"ahead of PD":     {got: &kv.PrewriteResponse{MinCommitTs: 27}, future: true},
		"at the read":     {got: &kv.PrewriteResponse{MinCommitTs: 20}, wrong: true},
		"above the limit": {got: &kv.PrewriteResponse{MinCommitTs: 31}, wrong: true},
		"other protocol":  {got: &kv.PrewriteResponse{OnePcCommitTs: 21}, wrong: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := m.Predict(prewrite, Span{}, false /* misaddressed */)
			_, err := s.Check(c.got, "", false /* more */)
			require.Equal(t, c.wrong, err != nil, err)
			if !c.wrong {
				require.Equal(t, c.future, s.Next.CheckTimestamp(25) != nil)
				require.Equal(t, c.probe, s.Next.Probe() != nil)
			}
		})
	}
}

// TestFutureTimestamps checks which calls with a timestamp in the future a store must reject.
func TestFutureTimestamps(t *testing.T) {
	t.Parallel()
	key := []byte("p/a")
	keys := [][]byte{key}
	put := []*kv.Mutation{{Key: key}}
	for call, invalid := range map[wire.Call]bool{
		&kv.PrewriteRequest{Mutations: put, PrimaryLock: key, StartVersion: 5, MinCommitTs: latest}: true,
		&kv.PrewriteRequest{Mutations: put, PrimaryLock: key, StartVersion: 5, MaxCommitTs: latest}: false,
		&kv.CommitRequest{Keys: keys, StartVersion: 5, CommitVersion: Unallocated}:                  true,
		&kv.ResolveLockRequest{Keys: keys, TxnInfos: []*kv.TxnInfo{{Txn: 5, Status: Unallocated}}}:  true,
		&kv.CheckTxnStatusRequest{PrimaryKey: key, LockTs: 5, CallerStartTs: Unallocated}:           true,
		&kv.CheckTxnStatusRequest{PrimaryKey: key, LockTs: 5, CallerStartTs: latest}:                false,
		&kv.PessimisticRollbackRequest{Keys: keys, StartVersion: 5, ForUpdateTs: latest}:            false,
		&kv.GetRequest{Key: key, Version: latest, NeedCommitTs: true}:                               false,
	} {
		step := New("p/", true /* txn */).Predict(call, Span{}, false /* misaddressed */)
		require.Equal(t, invalid, step.flaw != "", "%T{%v}", call, call)
	}
}
