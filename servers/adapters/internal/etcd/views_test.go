package etcd

import (
	"fmt"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"ordeal/servers"
)

// viewsOf returns the views of a member that implements only Range and the methods in responses.
func viewsOf(t *testing.T, responses map[string]any) map[string]servers.View {
	all := map[string]any{}
	for _, methods := range services() {
		for _, m := range methods {
			all[fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())] = status.Error(codes.Unimplemented, "")
		}
	}
	all[rangeMethod] = found("a")
	maps.Copy(all, responses)
	_, c := startMember(t, clientOptions{}, all)
	views, err := c.(servers.Views).Views(t.Context(), &servers.Node{})
	require.NoError(t, err)
	byName := map[string]servers.View{}
	for _, v := range views {
		byName[v.Name] = v
	}
	return byName
}

// TestViews checks that each part of the replicated state changes the views, and that a server need
// not implement them.
func TestViews(t *testing.T) {
	t.Parallel()
	bare := viewsOf(t, nil)
	for method, response := range map[string]any{
		"KV/Range":           found("b"),
		"Maintenance/HashKV": &pb.HashKVResponse{Hash: 1},
		"Maintenance/Alarm":  &pb.AlarmResponse{Alarms: []*pb.AlarmMember{{MemberID: 1}}},
		"Maintenance/Status": &pb.StatusResponse{DowngradeInfo: &pb.DowngradeInfo{TargetVersion: "3.6"}},
		"Lease/LeaseLeases":  &pb.LeaseLeasesResponse{Leases: []*pb.LeaseStatus{{ID: 1}}},
		"Cluster/MemberList": &pb.MemberListResponse{Members: []*pb.Member{{ID: 1}}},
		"Auth/AuthStatus":    &pb.AuthStatusResponse{Enabled: true},
	} {
		require.NotEqual(t, bare, viewsOf(t, map[string]any{"/etcdserverpb." + method: response}), method)
	}
}

// TestLifetimes checks that nothing is durable that the expiry of a lease would change.
func TestLifetimes(t *testing.T) {
	t.Parallel()
	leased := found("a")
	leased.Kvs[0].Lease = 7
	for ttl, want := range map[int64]servers.Lifetime{2: servers.Expiring, lastingTTL: servers.Durable} {
		views := viewsOf(t, map[string]any{
			rangeMethod:                           leased,
			"/etcdserverpb.Lease/LeaseLeases":     &pb.LeaseLeasesResponse{Leases: []*pb.LeaseStatus{{ID: 7}}},
			"/etcdserverpb.Lease/LeaseTimeToLive": &pb.LeaseTimeToLiveResponse{GrantedTTL: ttl},
		})
		maps.DeleteFunc(views, func(_ string, v servers.View) bool { return len(v.Fields) == 0 })
		require.Len(t, views, 3, "the key, the lease and the revision")
		for name, v := range views {
			require.Equal(t, want, v.Lifetime, name)
		}
	}
}
