package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/version"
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
