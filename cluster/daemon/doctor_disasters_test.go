package daemon

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/pd"
)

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
