package etcd

import (
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"ordeal/workloads"
)

// TestRenewVerifiesLockKey checks that a keep-alive counts only if the lock's key still exists in
// the same term.
func TestRenewVerifiesLockKey(t *testing.T) {
	t.Parallel()
	for want, read := range map[string]*pb.RangeResponse{
		"":                 {Header: &pb.ResponseHeader{RaftTerm: 2}, Kvs: found("").Kvs},
		"the lock is gone": {Header: &pb.ResponseHeader{RaftTerm: 2}},
		"earlier term":     {Header: &pb.ResponseHeader{RaftTerm: 3}, Kvs: found("").Kvs},
	} {
		renewed := &pb.LeaseKeepAliveResponse{Header: &pb.ResponseHeader{RaftTerm: 2}, ID: 7, TTL: 2}
		_, c := startMember(t, clientOptions{}, map[string]any{keepAliveMethod: renewed, rangeMethod: read})
		err := c.(workloads.Locks).Renew(t.Context(), "lock", 0)
		if want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
	}
}
