package harness_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/workloads"
	"ordeal/world"
)

// snapshotSystem is a system with snapshot isolation. A transaction aborts only on a write-write
// conflict.
type snapshotSystem struct{ data map[string]string }

func (s *snapshotSystem) Start(*harness.Testbed) error {
	s.data = map[string]string{}
	return nil
}

func (s *snapshotSystem) Client(p world.Proc, _ int) workloads.KV { return snapshotClient{s, p} }

// snapshotClient provides snapshot isolation: a transaction fails only on a write conflict, so
// write skew is possible.
type snapshotClient struct {
	*snapshotSystem
	p world.Proc
}

func (c snapshotClient) Get(_ context.Context, key string) (workloads.Value, error) {
	value, found := c.data[key]
	return workloads.Value{Found: found, Value: value}, nil
}

func (c snapshotClient) Put(context.Context, string, string) error {
	return workloads.NoEffect(errors.ErrUnsupported)
}

func (c snapshotClient) Delete(context.Context, string) error {
	return workloads.NoEffect(errors.ErrUnsupported)
}

func (c snapshotClient) CompareAndSwap(context.Context, string, workloads.Value, string) (workloads.Swap, error) {
	return workloads.Swap{}, workloads.NoEffect(errors.ErrUnsupported)
}

func (c snapshotClient) Transact(
	ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) ([]workloads.Value, error) {
	var seen []workloads.Value
	before := map[string]workloads.Value{}
	for _, key := range keys {
		before[key], _ = c.Get(ctx, key)
		seen = append(seen, before[key])
	}
	c.p.Sleep(time.Millisecond)
	if change == nil {
		return seen, nil
	}
	writes := change(seen)
	for _, w := range writes {
		if now, _ := c.Get(ctx, w.Key); now != before[w.Key] {
			return nil, workloads.NoEffect(errors.New("write conflict"))
		}
	}
	for _, w := range writes {
		c.data[w.Key] = w.Value
	}
	return seen, nil
}

// TestConsistency checks that transactions are checked against the configured isolation level.
func TestConsistency(t *testing.T) {
	t.Parallel()
	for level, want := range map[string]checker.Verdict{
		"":                          checker.FAIL,
		"serializable":              checker.FAIL,
		"strong-snapshot-isolation": checker.OK,
		"read-committed":            checker.OK,
	} {
		r, err := harness.Run(harness.Config{
			System:      &snapshotSystem{},
			Workload:    "txn",
			Nemesis:     "none",
			Duration:    time.Second,
			Consistency: level,
		})
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict, "%s: %q", level, r.Reasons)
	}
	_, err := harness.Run(harness.Config{System: &snapshotSystem{}, Workload: "txn", Consistency: "perfect"})
	require.ErrorContains(t, err, "want strict-serializable")
	_, err = harness.Run(harness.Config{System: toy{}, Workload: "txn", Nemesis: "none"})
	require.ErrorContains(t, err, "needs a client with transactions")
}
