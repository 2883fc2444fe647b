package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
)

// TestVersionProblems checks which problem is reported for each combination of builds in a cluster
// at version 2.
func TestVersionProblems(t *testing.T) {
	t.Parallel()
	current := version.Range{Oldest: 2, Newest: 2}
	upgraded := version.Range{Oldest: 2, Newest: 3}
	for _, tc := range []struct {
		name  string
		held  bool
		pd    version.Range
		store NodeVersions
		// want is a part of the only problem, or empty if there is none.
		want string
	}{
		{name: "same builds", pd: current, store: NodeVersions{Supports: current}},
		{name: "held before an upgrade", held: true, pd: current, store: NodeVersions{Supports: current}},
		{name: "no report", pd: current},
		{
			name:  "mixed",
			pd:    upgraded,
			store: NodeVersions{Supports: current},
			want:  "support version 3. Upgrade, start or remove the others (store1: 2)",
		},
		{name: "no report during an upgrade", pd: upgraded, want: "(store1: unknown)"},
		{
			name:  "held after an upgrade",
			held:  true,
			pd:    upgraded,
			store: NodeVersions{Supports: upgraded},
			want:  "ctl version release",
		},
		{
			name:  "too new",
			pd:    current,
			store: NodeVersions{Supports: version.Range{Oldest: 3, Newest: 4}, Refused: true},
			want:  "store1 was refused as too new: the cluster has version 2, but its build supports version 3-4",
		},
		{
			name:  "ID too new",
			pd:    current,
			store: NodeVersions{Supports: version.Range{Oldest: 5, Newest: 5}, Refused: true, IDTooNew: true},
			want:  "store1 was refused: its ID needs cluster version 5, but the cluster has version 2",
		},
		{
			name:  "version 0",
			pd:    current,
			store: NodeVersions{Refused: true},
			want:  "store1 was refused as too old: the cluster has version 2, but its build supports version 0",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			tc.store.Name = "store1"
			nodes := []NodeVersions{{Name: "pd1", Supports: tc.pd}, tc.store}
			v := VersionsView{Cluster: 2, Held: tc.held, Nodes: nodes}
			if tc.want == "" {
				require.Empty(t, v.problems())
				return
			}
			require.Len(t, v.problems(), 1)
			require.Contains(t, v.problems()[0], tc.want)
		})
	}
}

func TestCheckStoreID(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		id   uint64
		// cluster is the cluster version, and member the newest version of PD's build.
		cluster, member version.Version
		held            bool
		mayRise         bool
		refused         bool
	}{
		{name: "small ID", id: 99, cluster: 4, member: 4, mayRise: true},
		{name: "large ID", id: 10001, cluster: 4, member: 4, mayRise: true},
		{name: "upgraded", id: 100, cluster: 5, member: 5, mayRise: true},
		{name: "new cluster", id: 100, cluster: 1, member: 5, mayRise: true, refused: true},
		{name: "older build", id: 100, cluster: 4, member: 4, refused: true},
		{name: "held", id: 100, cluster: 4, member: 5, held: true, refused: true},
	} {
		report := wire.ReportVersions(version.Range{Oldest: 1, Newest: tc.member}, tc.cluster)
		mayRise, err := checkStoreID(tc.id, &ordealpb.VersionsResponse{
			Cluster: &ordealpb.ClusterVersion{Version: uint32(tc.cluster), Held: tc.held},
			Members: []*ordealpb.VersionReport{{Id: wire.FirstPDMemberID, Versions: report}},
		})
		require.Equal(t, tc.mayRise, mayRise, tc.name)
		require.Equal(t, tc.refused, err != nil, tc.name)
	}
}
