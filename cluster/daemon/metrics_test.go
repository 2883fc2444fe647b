package daemon

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestDashboard checks that the Grafana dashboard uses exactly the declared metrics.
func TestDashboard(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../examples/deploy/grafana/ordeal.json")
	require.NoError(t, err)
	var board struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	require.NoError(t, json.Unmarshal(text, &board))
	shown := map[string]bool{}
	for _, p := range board.Panels {
		require.NotEmpty(t, p.Targets, p.Title)
		for _, target := range p.Targets {
			for _, name := range regexp.MustCompile(`ordeal_\w+`).FindAllString(target.Expr, -1) {
				shown[strings.TrimSuffix(name, "_bucket")] = true
			}
		}
	}
	declared := map[string]bool{}
	for _, m := range allMetrics {
		declared[m.name] = true
	}
	require.Equal(t, declared, shown)
}
