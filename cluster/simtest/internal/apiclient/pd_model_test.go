package apiclient

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/prototext"

	"ordeal/internal/kv/proto/ordealpb"
)

// TestPDModel checks which sequences of calls the model accepts. Only the last call of a sequence
// may be wrong.
func TestPDModel(t *testing.T) {
	t.Parallel()
	const (
		read     = `policy {}`
		add      = `policy {add: "scatter"}`
		bad      = `policy {header {cluster_id: 7} add: "scatter"}`
		without  = `policy {header {} policy {}}`
		with     = `policy {header {} policy {schedulers: "scatter"}}`
		rejected = `policy {header {error {type: INVALID_VALUE}}}`

		points = `safe_points {}`
		none   = `safe_points {header {} gc_state {}}`
		held   = `safe_points {header {} gc_state {` +
			`gc_barriers {barrier_id: "a" barrier_ts: 5 ttl_seconds: 9000000000}}}`
		short = `safe_points {barrier {barrier_id: "a" barrier_ts: 5 ttl_seconds: 1}}`
		long  = `safe_points {barrier {barrier_id: "a" barrier_ts: 5 ttl_seconds: 9000000000}}`

		refused = `safe_points {header {error {type: INVALID_VALUE}}}`
	)
	for name, c := range map[string]struct {
		// calls alternates between requests and responses.
		calls   []string
		problem string
	}{
		"change is kept":           {calls: []string{add, with, read, with}, problem: ""},
		"change is lost":           {calls: []string{add, with, read, without}, problem: "policy changed"},
		"rejected change is kept":  {calls: []string{bad, rejected, read, with}, problem: "policy changed"},
		"valid change is rejected": {calls: []string{add, rejected}, problem: "rejected a valid"},
		"change has a side effect": {calls: []string{`policy {remove: "split"}`, with}, problem: "policy changed"},
		"redirected change":        {calls: []string{add, `not_leader {}`, read, with}, problem: "policy changed"},
		"change by deposed leader": {calls: []string{add, `not_leader {deposed: true}`, read, with}, problem: ""},
		"change is ignored":        {calls: []string{add, without}, problem: "want scatter among them"},
		"late change":              {calls: []string{add, ``, read, without, read, with}, problem: ""},
		"barrier expires": {
			calls: []string{
				short,
				`safe_points {header {} gc_state {gc_barriers {barrier_id: "a" barrier_ts: 5}}}`,
				points,
				none,
			},
			problem: "",
		},
		"barrier is lost": {calls: []string{long, held, points, none}, problem: "barriers"},
		"safe point regresses": {
			calls:   []string{points, `safe_points {header {} gc_state {txn_safe_point: 1}}`, points, none},
			problem: "regressed",
		},
		"invalid request": {
			calls:   []string{`bootstrap {}`, `bootstrap {header {cluster_id: 1}}`},
			problem: "invalid",
		},
		"valid barrier is rejected": {
			calls:   []string{`tso {}`, `tso {timestamp {logical: 5}}`, long, refused, points, none},
			problem: "valid barrier",
		},
		"barrier may be in the future": {calls: []string{long, refused, points, none}, problem: ""},
		"future safe point is accepted": {
			calls:   []string{`safe_points {raise {gc_safe_point: 18446744073709551615}}`, none},
			problem: "invalid",
		},
		"IDs overlap": {
			calls:   []string{`alloc_id {}`, `alloc_id {id: 5}`, `alloc_id {count: 2}`, `alloc_id {id: 6}`},
			problem: "allocation",
		},
		"tombstone returns": {
			calls: []string{
				`get_all_stores {}`, `get_all_stores {stores {id: 1 state: Tombstone}}`,
				`get_all_stores {}`, `get_all_stores {stores {id: 1}}`,
			},
			problem: "tombstone",
		},
		"wrong region": {
			calls:   []string{`get_region {region_key: "b"}`, `get_region {header {} region {end_key: "b"}}`},
			problem: "contain",
		},
		"scan passes its end": {
			calls:   []string{`scan_regions {end_key: "b"}`, `scan_regions {header {} region_metas {start_key: "b"}}`},
			problem: "scan",
		},
	} {
		m := pdModel{}
		problem := ""
		for calls := append([]string{read, without}, c.calls...); len(calls) > 0; calls = calls[2:] {
			require.Empty(t, problem, name)
			req := &ordealpb.PDRequest{}
			resp := &ordealpb.PDResponse{}
			require.NoError(t, prototext.Unmarshal([]byte(calls[0]), req), name)
			require.NoError(t, prototext.Unmarshal([]byte(calls[1]), resp), name)
			problem = m.step(req, resp)
		}
		require.Equal(t, c.problem == "", problem == "", "%s: %s", name, problem)
		require.Contains(t, problem, c.problem, name)
	}
}
