package nightly

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/results"
	"ordeal/harness/runs"
)

func TestParseShard(t *testing.T) {
	t.Parallel()
	array := func(task, first, last, count string) map[string]string {
		return map[string]string{slurmIndex: task, slurmFirstIndex: first, slurmLastIndex: last, slurmCount: count}
	}
	pod := map[string]string{kubernetesIndex: "7"}
	for _, c := range []struct {
		text string
		env  map[string]string
		want string
	}{
		{"auto", nil, "0/1 <nil>"},
		{"auto", array("3", "0", "9", "10"), "3/10 <nil>"},
		{"auto", array("10", "1", "10", "10"), "9/10 <nil>"},
		{"auto", array("3", "3", "7", "2"), "not a range"},
		{"auto/10", array("3", "3", "7", "2"), "3/10 <nil>"},
		{"auto", pod, "pass -shard=auto/n"},
		{"auto/10", pod, "7/10 <nil>"},
		{"auto/7", pod, `i is "7"`},
		{"auto/10", nil, "pass the index"},
		{"1/2", pod, "1/2 <nil>"},
	} {
		index, count, err := parseShard(c.text, func(name string) string { return c.env[name] })
		require.Contains(t, fmt.Sprintf("%d/%d %v", index, count, err), c.want, c)
	}
}

func TestStateIsBounded(t *testing.T) {
	t.Parallel()
	s := &shard{Shard: &results.Shard{Count: 1}}
	for i := range results.NightlyRunsMax + 5 {
		s.startNightlyRun(i+1, time.Now())
	}
	require.Len(t, s.NightlyRuns, results.NightlyRunsMax)
	for i := range uint64(512) {
		s.markDone(runs.Config{Workload: "register", Seed: i ^ 7})
	}
	require.Empty(t, s.Done["register"].Ahead)
	require.Equal(t, uint64(512), s.Done["register"].Next)
}
