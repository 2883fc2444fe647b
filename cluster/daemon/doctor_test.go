package daemon

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/pd"
)

// TestDiagnose checks that findings are ordered by severity and that a healthy cluster has none.
func TestDiagnose(t *testing.T) {
	t.Parallel()
	store := func(id uint64, alive bool) StoreView { return StoreView{ID: id, Alive: alive} }
	region := func(id uint64, voters ...uint64) RegionView { return RegionView{ID: id, Voters: voters} }
	unread := map[string][]uint64{"two stores down": {2, 3}, "no leader": {1}}
	for _, c := range []struct {
		name string
		view View
		want []string
	}{
		{
			name: "healthy",
			view: View{
				Stores:  []StoreView{store(1, true), store(2, true), store(3, true)},
				Regions: []RegionView{region(1, 1, 2, 3)},
			},
			want: nil,
		},
		{
			name: "one store down",
			view: View{
				Stores:  []StoreView{store(1, true), store(2, true), store(3, false), store(4, true)},
				Regions: []RegionView{region(1, 1, 2, 3), region(2, 1, 2, 4)},
			},
			want: []string{"1 region (1): available, with a replica on a store that is down"},
		},
		{
			name: "two stores down",
			view: View{
				Stores:  []StoreView{store(1, true), store(2, false), store(3, false), store(4, true)},
				Regions: []RegionView{region(1, 1, 2, 4), region(2, 1, 2, 3), region(3, 4, 2, 3)},
			},
			want: []string{"2 regions (2 3): unavailable", "1 region (1): available"},
		},
		{
			name: "a learner that is being filled, and one that is not",
			view: View{
				Stores: []StoreView{store(1, true), store(2, true), store(3, true), store(4, true)},
				Regions: []RegionView{
					{ID: 1, Voters: []uint64{1, 2, 3}, Learners: []uint64{4}, Pending: []uint64{4}},
					{ID: 2, Voters: []uint64{1, 2, 3}, Learners: []uint64{4}, Pending: []uint64{4}},
				},
				Operators: []OperatorView{{Region: 1}},
			},
			want: []string{"1 region (2): available, with a replica that lags"},
		},
		{
			name: "too few stores",
			view: View{
				Stores: []StoreView{store(1, true)}, Regions: []RegionView{region(1, 1)},
			},
			want: []string{"1 region (1): fewer than 3 replicas"},
		},
		{
			name: "no leader",
			view: View{
				Stores:  []StoreView{store(1, true), store(2, true), store(3, true)},
				Regions: []RegionView{region(1, 1, 2, 3)},
			},
			want: []string{"1 region (1): unreadable although"},
		},
		{
			name: "no heartbeats",
			view: View{
				Stores:  []StoreView{store(1, true), store(2, false), store(3, false)},
				Regions: []RegionView{region(1, 1, 2, 3)},
			},
			want: []string{"Store 2 is up, but", "Store 3 is up, but"},
		},
		{
			name: "a rebuilt PD that no leader reports to",
			view: View{
				Stores: []StoreView{store(1, true), store(2, false), store(3, false)},
			},
			want: []string{"PD knows no region for the first keys. Start the stores that are down"},
		},
		{
			name: "a rebuilt PD that lacks a region",
			view: View{
				Stores:  []StoreView{store(1, true), store(2, true), store(3, true), store(4, false)},
				Regions: []RegionView{{ID: 1, End: []byte("m"), Voters: []uint64{1, 2, 3}}},
			},
			want: []string{"PD knows no region for the keys from m."},
		},
		{
			name: "a slow disk of PD",
			view: View{SlowMembers: []string{"pd2"}},
			want: []string{"PD has no regions", "Member pd2 has a slow disk"},
		},
		{
			name: "a slow disk",
			view: View{Stores: []StoreView{{ID: 1, Alive: true, SlowDisk: true}}},
			want: []string{"PD has no regions", "Store 1 has a slow disk"},
		},
		{
			name: "a full store",
			view: View{Stores: []StoreView{{ID: 1, Alive: true, LowSpace: true}}},
			want: []string{"PD has no regions", "Store 1 is low on space"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.view.Replicas = 3
			seen := findings{readErrors: map[uint64]error{}}
			for _, s := range c.view.Stores {
				if !s.Alive && c.name != "no heartbeats" {
					seen.downStores = append(seen.downStores, s.ID)
				}
			}
			for _, id := range unread[c.name] {
				seen.readErrors[id] = errors.New("no leader")
			}
			found := diagnose(&c.view, seen)
			require.Len(t, found, len(c.want), "%q", found)
			for i, want := range c.want {
				require.True(t, strings.HasPrefix(found[i], want), "%q", found)
			}
		})
	}
}

func TestDoctorNamesEachBrokenKeyOnce(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, []brokenKey{{Key: []byte("k\x00"), Reason: "its state is malformed"}})
	}))
	defer server.Close()
	replica := NodeAddrs{Clients: server.Listener.Addr().String()}

	seen := findings{brokenKeys: NewStatusClient(nil).brokenKeys(t.Context(), []NodeAddrs{replica, replica})}
	problems := strings.Join(diagnose(&View{}, seen), "\n")
	require.Equal(t, 1, strings.Count(problems, `Key "k\x00" is broken: its state is malformed.`), problems)
	require.Contains(t, problems, "`ordeal ctl purge 6b00`")
}

// The lost nodes were restarted with empty directories, and have formed a new cluster.
func TestRebuildAdviceNamesTheSurvivorsCluster(t *testing.T) {
	t.Parallel()
	const surviving, accidental = 7 << 32, 9 << 32
	storeOf := func(cluster uint64) NodeAddrs {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			writeJSON(w, Topology{Cluster: cluster})
		}))
		t.Cleanup(server.Close)
		return NodeAddrs{Clients: server.Listener.Addr().String()}
	}
	nodes := Topology{Cluster: surviving, Stores: []NodeAddrs{storeOf(accidental), storeOf(surviving)}}
	view := &View{Cluster: accidental, Regions: []RegionView{{ID: 1}}}
	problem := NewStatusClient(nil).diagnoseLostPD(t.Context(), nodes, view)
	require.Contains(t, problem, "-rebuild="+pd.Rebuild{ClusterID: surviving, Number: 1}.String())
}

func TestWipedPDAdvisesTheRebuild(t *testing.T) {
	t.Parallel()
	const lost, empty = 7 << 32, 9 << 32
	var c callers
	c.add(cluster.FirstClient, lost)
	c.add(4, 0)
	c.add(PDNode(2), empty)
	require.Zero(t, c.otherCluster(empty), "clients, new stores and the other members do not count")
	c.add(cluster.ProbeNode, lost)

	view := &View{Cluster: empty, OtherCluster: c.otherCluster(empty)}
	problem := NewStatusClient(nil).diagnoseLostPD(t.Context(), Topology{Cluster: empty}, view)
	require.Contains(t, problem, fmt.Sprintf("nodes of cluster %d", lost))
	require.Contains(t, problem, "rebuild PD")
	require.Contains(t, diagnoseGaps(&View{}, nil), "add no store")
}
