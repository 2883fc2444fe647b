package process

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// A write to one key shows only that the shard of that key works. Writes throughout the key space must
// therefore succeed too: to a sample of the workload's keys, which needs no knowledge of the shards, and
// to each listed shard that the sample misses.

const (
	// progressKeysMax is the size of the sample. It misses a shard with a tenth of the keys once in 30 runs.
	progressKeysMax = 32
	// slotTriesPerSlot bounds the search for a key in a shard, as a multiple of the number of slots.
	slotTriesPerSlot = 16
)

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
func (s *System) checkWritesEverywhere(written []string) error {
	clients := ClientPool[Client]{Dial: s.cfg.Adapter.Dial}
	defer clients.Close()
	keys := spread(written, progressKeysMax)
	if s.shards != nil {
		keys = append(keys, s.shards.keysOfOtherShards(keys, written)...)
	}
	stores := s.stores()
	for _, key := range keys {
		err := retry(s.recoveryLimit, electionMax(s.cfg.Adapter)/4, func() error {
			return s.putThroughAny(&clients, stores, key)
		})
		if errors.Is(err, errors.ErrUnsupported) {
			return nil
		}
		s.findings.count(successProperty, 1)
		if err != nil {
			return successProperty.Violation("Put of the key %q%s fails through all nodes %v"+harness.AfterHealing+": %v",
				phrase.Key(key), s.shards.describeOwner(key), s.recoveryLimit, err)
		}
	}
	return nil
}

// putThroughAny tries a put through each of the stores until it succeeds, and moves that store to the
// front for the next key. The error is that of the first store.
func (s *System) putThroughAny(clients *ClientPool[Client], stores []*machine, key string) (first error) {
	for i, m := range stores {
		err := withTimeout(s.answerTimeout(), func(ctx context.Context) error {
			return clients.With(ctx, m.Node, func(c Client) error { return c.Put(ctx, key, one.Value) })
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

// describeOwner returns a phrase such as " in shard 7", or "" if the shard of the key is unknown. t may be
// nil.
func (t *shardTracker) describeOwner(key string) string {
	if t == nil {
		return ""
	}
	if s, ok := t.currentShard(func(s Shard) bool { return t.sharding.holds(s, key) }); ok {
		return " in shard " + s.ID
	}
	return ""
}

// keysOfOtherShards returns a key for each current shard that holds none of the covered keys. It prefers
// the written ones, and omits a shard for which it finds no key.
func (t *shardTracker) keysOfOtherShards(covered, written []string) (keys []string) {
	t.mu.Lock()
	shards := t.current
	t.mu.Unlock()
	for _, s := range shards {
		holds := func(key string) bool { return t.sharding.holds(s, key) }
		if slices.ContainsFunc(covered, holds) {
			continue
		}
		if key := xslices.Find(written, holds); key != "" {
			keys = append(keys, key)
		} else if key, ok := t.sharding.inventKey(s); ok {
			keys = append(keys, key)
		}
	}
	return keys
}

// inventKey returns a key of the shard that any client can write, unless it finds none. Such a key consists
// of printable ASCII characters, which also keeps it out of the ranges that systems reserve for themselves.
func (g Sharding) inventKey(s Shard) (key string, ok bool) {
	if g.Slots > 0 {
		for n := 0; n < slotTriesPerSlot*g.Slots && g.hasKeys(s); n++ {
			if key := fmt.Sprint("progress/", n); g.holds(s, key) {
				return key, true
			}
		}
		return "", false
	}
	isUnprintable := func(r rune) bool { return r < ' ' || r > '~' }
	for _, key := range []string{s.Start + "progress", s.Start + "0progress", s.Start} {
		if key != "" && g.holds(s, key) && !strings.ContainsFunc(key, isUnprintable) {
			return key, true
		}
	}
	return "", false
}
