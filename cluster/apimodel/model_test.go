package apimodel

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	kv "ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/wire"
)

func TestCheck(t *testing.T) {
	t.Parallel()
	a, b, outside := []byte("p/a"), []byte("p/b"), []byte("z")
	region := Span{End: "q"}
	m := New("p/", false).Step(&kv.RawBatchPutRequest{Pairs: []*kv.KvPair{{Key: a, Value: a}, {Key: b}}}, region, false).Next
	pairs := func(all ...*kv.KvPair) proto.Message { return &kv.RawScanResponse{Kvs: all} }
	first, second := &kv.KvPair{Key: a, Value: a}, &kv.KvPair{Key: b}
	for name, c := range map[string]struct {
		call     wire.Call
		got      proto.Message
		more, ok bool
	}{
		"correct value":           {&kv.RawGetRequest{Key: a}, &kv.RawGetResponse{Value: a}, false, true},
		"empty value not found":   {&kv.RawGetRequest{Key: b}, &kv.RawGetResponse{NotFound: true}, false, false},
		"valid call rejected":     {&kv.RawGetRequest{Key: a}, &kv.RawGetResponse{Error: "no"}, false, false},
		"invalid call rejected":   {&kv.RawPutRequest{Key: a, Ttl: 1}, &kv.RawPutResponse{Error: "no"}, false, true},
		"key outside executed":    {&kv.RawDeleteRequest{Key: outside}, &kv.RawDeleteResponse{}, false, false},
		"other API executed":      {&kv.GetRequest{Key: a}, &kv.GetResponse{Value: a}, false, false},
		"page":                    {&kv.RawScanRequest{Limit: 5}, pairs(first), true, true},
		"scan ends early":         {&kv.RawScanRequest{Limit: 5}, pairs(first), false, false},
		"another client's key":    {&kv.RawScanRequest{Limit: 2}, pairs(&kv.KvPair{Key: []byte("a")}, first), false, true},
		"scan leaves the region":  {&kv.RawScanRequest{Limit: 5}, pairs(first, second, &kv.KvPair{Key: outside}), false, false},
		"reverse scan, ascending": {&kv.RawScanRequest{StartKey: []byte("q"), Limit: 5, Reverse: true}, pairs(first, second), false, false},
	} {
		_, err := m.Step(c.call, region, false).Check(c.got, "", c.more)
		require.Equal(t, c.ok, err == nil, "%s: %v", name, err)
	}
}

func TestForbidden(t *testing.T) {
	t.Parallel()
	key := []byte("p/a")
	m := New("p/", true)
	forbidden := func(call wire.Call) bool {
		s := m.Step(call, Span{}, false)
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
	require.True(t, forbidden(&kv.RawBatchDeleteRequest{Keys: [][]byte{[]byte("other"), nil}}), "invalid, but not atomic")
	require.False(t, forbidden(prewrite(5, key)))
	require.True(t, forbidden(&kv.ResolveLockRequest{StartVersion: 5, CommitVersion: 4}))
	require.False(t, forbidden(&kv.ResolveLockRequest{StartVersion: 5, CommitVersion: 6}))
	require.False(t, forbidden(prewrite(5, key)), "a delayed duplicate")
	require.True(t, forbidden(prewrite(5, []byte("p/b"))), "a new key after the commit")
}
