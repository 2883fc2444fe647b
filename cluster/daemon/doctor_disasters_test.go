package daemon

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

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
