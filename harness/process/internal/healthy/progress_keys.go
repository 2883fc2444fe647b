package healthy

import (
	"context"
	"errors"
	"maps"
	"slices"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/internal/wait"
	"ordeal/harness/process"
	"ordeal/harness/process/internal/machines"
	"ordeal/internal/phrase"
)

// A write to one key shows only that the shard of that key works. Writes throughout the key space must
// therefore succeed too: to a sample of the workload's keys, which needs no knowledge of the shards, and
// to each listed shard that the sample misses.

// progressKeysMax is the size of the sample. It misses a shard with a tenth of the keys once in 30 runs.
const progressKeysMax = 32

// writtenKeys returns the sorted keys of all puts in h, whatever their outcomes.
func writtenKeys(h *checker.History) []string {
	keys := map[string]bool{}
	for _, op := range checker.Each(h) {
		if op.Kind == checker.Put {
			keys[op.Key] = true
		}
	}
	return slices.Sorted(maps.Keys(keys))
}

// spread returns at most n of the items, at even distances. They include the first and the last.
func spread(items []string, n int) (sample []string) {
	if len(items) <= n {
		return slices.Clone(items)
	}
	for i := range n {
		sample = append(sample, items[i*(len(items)-1)/(n-1)])
	}
	return sample
}

// checkWritesEverywhere checks that all parts of the key space accept a put. written is the result of
// writtenKeys for a history that has been checked, because the puts replace the values of some keys.
func (s *Suite) checkWritesEverywhere(written []string) error {
	clients := process.ClientPool[process.Client]{Dial: s.params.Adapter.Dial}
	defer clients.Close()
	keys := spread(written, progressKeysMax)
	if s.shards != nil {
		keys = append(keys, s.shards.KeysOfOtherShards(keys, written)...)
	}
	stores := s.cluster.Stores()
	for _, key := range keys {
		err := wait.Retry(s.params.RecoveryLimit, s.retryInterval(), func() error {
			return s.putThroughAny(&clients, stores, key)
		})
		if errors.Is(err, errors.ErrUnsupported) {
			return nil
		}
		s.findings.Count(successProperty, 1)
		if err != nil {
			return successProperty.Violation("Put of the key %q%s fails through all nodes %v"+harness.AfterHealing+": %v",
				phrase.Key(key), s.describeOwner(key), s.params.RecoveryLimit, err)
		}
	}
	return nil
}

// describeOwner returns a phrase such as " in shard 7", or "" if the shard of the key is unknown.
func (s *Suite) describeOwner(key string) string {
	if s.shards == nil {
		return ""
	}
	return s.shards.DescribeOwner(key)
}

// putThroughAny tries a put through each of the stores until it succeeds, and moves that store to the
// front for the next key. The error is that of the first store.
func (s *Suite) putThroughAny(clients *process.ClientPool[process.Client], stores []*machines.Machine, key string) (first error) {
	for i, m := range stores {
		err := wait.WithTimeout(s.answerTimeout(), func(ctx context.Context) error {
			return clients.With(ctx, m.Node, func(c process.Client) error { return c.Put(ctx, key, firstValue) })
		})
		switch {
		case err == nil:
			stores[0], stores[i] = stores[i], stores[0]
			return nil
		case errors.Is(err, errors.ErrUnsupported):
			return harness.Permanent(err)
		case first == nil:
			first = err
		}
	}
	return first
}
