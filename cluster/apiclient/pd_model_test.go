package apiclient

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/prototext"

	"ordeal/internal/proto/ordealpb"
)

// TestPDModel checks which sequences of calls the model accepts. Only the last call of a sequence may
// be wrong.
func TestPDModel(t *testing.T) {
	t.Parallel()
	const (
		read, add     = `policy {}`, `policy {add: "scatter"}`
		without, with = `policy {header {} policy {}}`, `policy {header {} policy {schedulers: "scatter"}}`
		rejected      = `policy {header {error {type: INVALID_VALUE}}}`
		points, none  = `safe_points {}`, `safe_points {header {} gc_state {}}`
		held          = `safe_points {header {} gc_state {gc_barriers {barrier_id: "a" barrier_ts: 5 ttl_seconds: 9000000000}}}`
		short, long   = `safe_points {barrier {barrier_id: "a" barrier_ts: 5 ttl_seconds: 1}}`,
			`safe_points {barrier {barrier_id: "a" barrier_ts: 5 ttl_seconds: 9000000000}}`
	)
	for name, c := range map[string]struct {
		calls   []string
		problem string
	}{
		"change is kept":           {[]string{add, with, read, with}, ""},
		"change is lost":           {[]string{add, with, read, without}, "policy changed"},
		"rejected change is kept":  {[]string{add, rejected, read, with}, "policy changed"},
		"redirected change":        {[]string{add, `not_leader {}`, read, with}, "policy changed"},
		"change by deposed leader": {[]string{add, `not_leader {deposed: true}`, read, with}, ""},
		"change is ignored":        {[]string{add, without}, "lacks"},
		"late change":              {[]string{add, ``, read, without, read, with}, ""},
		"barrier expires":          {[]string{short, `safe_points {header {} gc_state {gc_barriers {barrier_id: "a" barrier_ts: 5}}}`, points, none}, ""},
		"barrier is lost":          {[]string{long, held, points, none}, "barriers"},
		"safe point regresses":     {[]string{points, `safe_points {header {} gc_state {txn_safe_point: 1}}`, points, none}, "regressed"},
		"invalid request":          {[]string{`bootstrap {}`, `bootstrap {header {cluster_id: 1}}`}, "invalid"},
		"wrong region":             {[]string{`get_region {region_key: "b"}`, `get_region {header {} region {end_key: "b"}}`}, "contain"},
		"scan passes its end":      {[]string{`scan_regions {end_key: "b"}`, `scan_regions {header {} region_metas {start_key: "b"}}`}, "scan"},
	} {
		m, problem := pdModel{}, ""
		for calls := append([]string{read, without}, c.calls...); len(calls) > 0; calls = calls[2:] {
			require.Empty(t, problem, name)
			req, resp := &ordealpb.PDRequest{}, &ordealpb.PDResponse{}
			require.NoError(t, prototext.Unmarshal([]byte(calls[0]), req), name)
			require.NoError(t, prototext.Unmarshal([]byte(calls[1]), resp), name)
			problem = m.step(req, resp)
		}
		require.Equal(t, c.problem == "", problem == "", "%s: %s", name, problem)
		require.Contains(t, problem, c.problem, name)
	}
}
