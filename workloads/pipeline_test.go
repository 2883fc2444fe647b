package workloads_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/workloads"
	"ordeal/world"
)

// TestCommandsAreChecked checks the count and the order of commands, with a correct and a faulty library.
func TestCommandsAreChecked(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ workload, bug, want string }{
		{workload: "pipeline"},
		{workload: "concurrent"},
		{workload: "pipeline", bug: "reorders commands", want: "the pipeline of client"},
		{workload: "pipeline", bug: "repeats commands", want: "twice"},
		{workload: "concurrent", bug: "repeats commands", want: "twice"},
	} {
		r, err := harness.Run(harness.Config{
			System:   &memoryStore{service: service{bug: c.bug}, data: mapKV{}},
			Workload: c.workload,
			Nemesis:  "none",
			Duration: 5 * time.Second,
		})
		require.NoError(t, err)
		if c.bug == "" {
			require.Equal(t, checker.OK, r.Verdict, "%+v: %v", c, r.Reasons)
			continue
		}
		require.Equal(t, checker.FAIL, r.Verdict, "%+v", c)
		require.Contains(t, fmt.Sprint(r.Reasons), c.want, "%+v", c)
	}
}

// taggedStore is a memoryStore with hash tags, and without range deletions.
type taggedStore struct{ memoryStore }

func (s *taggedStore) Client(p world.Proc, i int) workloads.KV {
	return taggedClient{s.memoryStore.Client(p, i).(memoryClient)}
}

type taggedClient struct{ memoryClient }

func (taggedClient) HasHashTags() bool           { return true }
func (taggedClient) Supports(method string) bool { return method != "DeleteRange" }

// TestHashTags checks that all keys have tags, and that those of transactions have the same one.
func TestHashTags(t *testing.T) {
	t.Parallel()
	for workload, sharesTag := range map[string]bool{"register": false, "scan": false, "pipeline": false, "txn": true} {
		system := &taggedStore{memoryStore{data: mapKV{}}}
		r, err := harness.Run(harness.Config{System: system, Workload: workload, Nemesis: "none", Duration: 3 * time.Second})
		require.NoError(t, err)
		require.Equal(t, checker.OK, r.Verdict, "%s: %v", workload, r.Reasons)
		tags := map[string]bool{}
		for key := range system.data {
			tag, _, found := strings.Cut(key, "}")
			require.True(t, found, key)
			tags[tag] = true
		}
		require.Equal(t, sharesTag, len(tags) == 1, "%s: %v", workload, tags)
	}
}
