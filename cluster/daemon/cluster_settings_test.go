package daemon

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/kv/setting"
	"ordeal/pd"
)

// nodeTunables lists the tunables that may differ between nodes, by the reason.
var nodeTunables = map[string][]string{
	"matters only while the node creates a cluster": {
		"pd.bootstrap-delay", "pd.first-id",
	},
	"chooses between equivalent ways to serve a request, which all nodes understand": {
		"store.txn-inline-bytes", "store.right-derive", "store.quorum-reads",
	},
	"describes the load that the node's machine can bear": {
		"store.load-split-requests", "store.load-split-bytes", "store.load-split-percent",
		"store.load-split-ticks", "pd.busy-percent",
	},
	"sets the pace of the node's own work; the fixed lease promise makes any pace safe": {
		"store.tick-interval", "store.election-ticks", "store.heartbeat-ticks",
		"store.store-heartbeat-ticks", "store.region-heartbeat-ticks", "store.split-check-ticks",
		"store.stale-check-ticks", "store.down-peer-ticks", "store.hibernate-ticks",
		"store.hibernate-report-ticks", "store.log-grace-ticks",
		"store.measure-sizes", "store.reclaim-ticks", "store.traffic-interval",
		"store.consistency-check-ticks", "store.wakes-per-tick", "store.awake-max", "pd.tick",
		"pd.schedule-every",
	},
	"limits the node's own memory, disk, bandwidth or work": {
		"store.log-compact-entries", "store.log-compact-bytes", "store.log-retain-bytes",
		"store.log-entries-max", "store.log-store-bytes-max", "store.log-idle-bytes",
		"store.log-cache-bytes", "store.waiting-max", "store.waiting-bytes-max", "store.scan-bytes-max",
		"store.scan-keys-per-turn", "store.barriers-max", "store.ops-per-entry-max",
		"store.ops-bytes-per-entry-max", "store.entries-in-flight-max", "store.messages-per-turn-max",
		"store.pending-votes-max", "store.garbage-bytes-max", "store.merge-bytes-max",
		"store.hash-bytes-per-tick", "store.split-candidates-max", "store.append.message-bytes",
		"store.append.apply-bytes", "store.append.inflight-bytes", "store.append.uncommitted-bytes",
		"store.append.inflight-messages", "store.append.waiting-reads", "store.promote-lag-max",
		"store.split-check-bytes-per-tick", "store.reserve-bytes", "store.snapshot-chunk-bytes",
		"store.snapshot-window", "store.snapshot-ingest-bytes", "store.snapshot-table-bytes",
		"store.snapshot-bytes-per-tick", "store.snapshot-busy-bytes-per-tick",
		"store.snapshots-sending-max", "store.snapshots-receiving-max", "pd.log-entries-max",
		"pd.log-bytes-max", "pd.log-cache-bytes", "pd.region-flush-max", "pd.regions-per-tick",
		"pd.id-batch", "store.pd-calls-max", "store.hashes-max",
	},
}

// TestEveryTunableHasAnOwner requires a decision for each new field of store.Config and pd.Config.
func TestEveryTunableHasAnOwner(t *testing.T) {
	t.Parallel()
	isReserved := func(name string) bool { return setting.ReservedAdvice(name) != "" }
	classified := slices.DeleteFunc(pd.DefaultSettings().Values().Names(), isReserved)
	for _, names := range nodeTunables {
		classified = append(classified, names...)
	}
	all := Tunables(cluster.Config{}, RoleStore)
	maps.Copy(all, Tunables(cluster.Config{}, RolePD))
	require.ElementsMatch(t, all.Names(), classified, "move a field into pd.Settings if all nodes must agree on it; "+
		"otherwise list it in nodeTunables, or in setting.Reserved if it is no setting")
}

// TestNodesHaveTheDefaultsOfPD checks that PD can tell which settings a node has omitted.
func TestNodesHaveTheDefaultsOfPD(t *testing.T) {
	t.Parallel()
	defaults := pd.DefaultSettings().Values()
	for _, role := range []Role{RoleStore, RolePD} {
		s, err := parseSettings(t, role, "", nil)
		require.NoError(t, err)
		require.Empty(t, startingValues(t, s).Differing(defaults))
	}
}

func TestOverriddenSettings(t *testing.T) {
	t.Parallel()
	var nodes Topology
	for i, replicas := range []string{"5", "3", "7"} { // in effect, the default, and neither
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			writeJSON(w, setting.Values{setting.Replicas: replicas, "pd.tick": "1s"})
		}))
		defer server.Close()
		nodes.PD = append(nodes.PD, NodeAddrs{ID: uint64(i + 1), Clients: server.Listener.Addr().String()})
	}
	notes := NewStatusClient(nil).OverriddenSettings(t.Context(), nodes, setting.Values{setting.Replicas: "5"})
	require.Len(t, notes, 1)
	require.Contains(t, notes[0], "pd3 was started with pd.replicas=7, but the cluster has 5")
}
