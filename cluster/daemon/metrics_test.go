package daemon

import (
	"encoding/json"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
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

// TestCounts checks the exported form of the counters that a node maintains itself.
func TestCounts(t *testing.T) {
	t.Parallel()
	c := newCounts()
	r := prometheus.NewRegistry()
	r.MustRegister(c.requests, c.errors, c.latency)
	c.recordCall("get", time.Millisecond, "")
	c.recordCall("get", time.Minute, "busy")
	out := httptest.NewRecorder()
	promhttp.HandlerFor(r, promhttp.HandlerOpts{}).ServeHTTP(out, httptest.NewRequest("GET", "/", nil))
	for _, line := range []string{
		`ordeal_store_requests_total{call="get"} 2`,
		`ordeal_store_request_errors_total{call="get",reason="busy"} 1`,
		`ordeal_store_request_seconds_bucket{call="get",le="0.001"} 1`,
		`ordeal_store_request_seconds_bucket{call="get",le="+Inf"} 2`,
	} {
		require.Contains(t, out.Body.String(), line)
	}
}
