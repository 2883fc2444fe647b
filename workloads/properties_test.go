package workloads_test

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/workloads"
	"ordeal/world"
)

// garblingStore is a memoryStore whose clients may return wrong results.
type garblingStore struct{ memoryStore }

func (s *garblingStore) Client(p world.Proc, i int) workloads.KV {
	return garblingClient{memoryClient: s.memoryStore.Client(p, i).(memoryClient), bug: s.bug}
}

type garblingClient struct {
	memoryClient
	bug string
}

func (c garblingClient) Scan(ctx context.Context, start, end string, limit int, reverse bool) ([]checker.KV, error) {
	pairs, err := c.memoryClient.Scan(ctx, start, end, limit, reverse)
	if c.bug == "reverses scans" {
		slices.Reverse(pairs)
	}
	return pairs, err
}

func (c garblingClient) DeleteRange(ctx context.Context, start, end string) (done string, err error) {
	if c.bug == "rejects a deletion halfway" {
		return start + "\x00", workloads.NoEffect(errors.New("busy"))
	}
	return c.memoryClient.DeleteRange(ctx, start, end)
}

func (c garblingClient) Transact(
	ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) ([]workloads.Value, error) {
	values, err := c.memoryClient.Transact(ctx, keys, change)
	switch c.bug {
	case "omits values":
		values = nil
	case "finds nothing":
		clear(values)
	}
	return values, err
}

// runGarbling performs a run of a garblingStore, which is correct if bug is "".
func runGarbling(t *testing.T, workload, bug string) *runs.Summary {
	system := &garblingStore{memoryStore{service: service{bug: bug}, data: mapKV{}}}
	r, err := harness.Run(harness.Config{System: system, Workload: workload, Nemesis: "none", Duration: 5 * time.Second})
	require.NoError(t, err)
	return r
}

func TestWrongResultsFailTheirChecks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ workload, bug, check, anomaly string }{
		{workload: "scan", bug: "reverses scans", check: checker.ScanForm, anomaly: anomaly.MalformedScan},
		{workload: "scan", bug: "rejects a deletion halfway", check: "a rejected range deletion partly takes effect"},
		{workload: "txn", bug: "omits values", check: "incomplete response to a transaction"},
		{workload: "pipeline", bug: "reorders commands", check: "the commands of a pipeline take effect out of order"},
	} {
		require.Equal(t, checker.OK, runGarbling(t, c.workload, "" /* bug */).Verdict, c.workload)
		symptoms := map[string]string{}
		for _, f := range runGarbling(t, c.workload, c.bug).Failures {
			symptoms[f.Check] = f.Symptom
		}
		require.Equal(t, cmp.Or(c.anomaly, c.check), symptoms[c.check], symptoms)
	}
}

// TestTransactionsAreCheckedForConsistency covers a check whose violations have the names of their anomalies.
func TestTransactionsAreCheckedForConsistency(t *testing.T) {
	t.Parallel()
	r := runGarbling(t, "txn", "finds nothing")
	require.Equal(t, "consistency", r.Checks[0].Title)
	require.Equal(t, checker.FAIL, r.Verdict)
}
