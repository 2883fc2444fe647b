package shards

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/servers"
	"ordeal/servers/internal/network"
	"ordeal/world"
)

const (
	// keyPollInterval is the interval at which the tracker copies the keys that clients have used.
	keyPollInterval = 50 * time.Millisecond
	// usedKeysMax is the number of the newest keys that it keeps.
	usedKeysMax = 256
	// hotKeysMax is the number of those that count as in use. Workloads retire their older keys.
	hotKeysMax = 8
)

// KeysOfOtherShards returns a key for each current shard that holds none of the covered keys. It omits
// a shard for which it finds no key.
func (t *Tracker) KeysOfOtherShards(covered []string) (keys []string) {
	t.mu.Lock()
	shards := t.current
	t.mu.Unlock()
	for _, s := range shards {
		holds := func(key string) bool { return t.sharding.holds(s, key) }
		if slices.ContainsFunc(covered, holds) {
			continue
		}
		if key, ok := t.sharding.inventKey(s); ok {
			keys = append(keys, key)
		}
	}
	return keys
}

// slotTriesPerSlot bounds the search for a key in a shard, as a multiple of the number of slots.
const slotTriesPerSlot = 16

// inventKey returns a key of the shard that any client can write, unless it finds none. Such a key consists
// of printable ASCII characters, which also keeps it out of the ranges that systems reserve for themselves.
func (g scheme) inventKey(s servers.Shard) (key string, ok bool) {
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

// followKeys copies the newest keys of the main workload until its clients stop. It needs a proc, because
// only procs may read them.
func (t *Tracker) followKeys(run *harness.Handle) {
	run.Go(network.Clients, "keys of shards", func(p world.Proc) {
		for ; !run.Stopped(); p.Sleep(keyPollInterval) {
			used := run.Keys().Used()
			t.mu.Lock()
			t.keys = append(t.keys[:0], used[max(0, len(used)-usedKeysMax):]...)
			t.mu.Unlock()
		}
		used := run.Keys().Used()
		t.mu.Lock()
		defer t.mu.Unlock()
		t.finalKeys = slices.Clone(used)
	})
}

// isIdle reports whether faults should pass over a shard. Under load, they prefer the shards with keys in
// use. The steps after the load must reach each shard that the main workload has used. t.mu must be held.
func (t *Tracker) isIdle(s servers.Shard) bool {
	holds := func(key string) bool { return t.sharding.holds(s, key) }
	return len(t.keysIn(s, hotKeysMax)) == 0 && !slices.ContainsFunc(t.finalKeys, holds)
}

// keysIn returns the keys of a shard among the n newest, the newest first. t.mu must be held.
func (t *Tracker) keysIn(s servers.Shard, n int) (keys []string) {
	for _, key := range slices.Backward(t.keys[max(0, len(t.keys)-n):]) {
		if t.sharding.holds(s, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// usedKeys returns the keys of a shard that are in use or, if there are none, those that were used
// earlier. It omits the first key of a range, at which a shard cannot be split.
func (t *Tracker) usedKeys(s servers.Shard) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	isFirst := func(key string) bool { return key == s.Start }
	if hot := slices.DeleteFunc(t.keysIn(s, hotKeysMax), isFirst); len(hot) > 0 {
		return hot
	}
	return slices.DeleteFunc(t.keysIn(s, usedKeysMax), isFirst)
}

// splitKeys returns up to n keys at which a range can be split, in ascending order. They are spread over
// the keys in use or, if those are too few, over all that were used. Unused keys after the last one make up
// for the rest, and yield empty shards. A range that clients have not used has no split keys.
func (t *Tracker) splitKeys(s servers.Shard, n int) (keys []string) {
	t.mu.Lock()
	used := t.keysIn(s, hotKeysMax)
	if len(used) <= n {
		used = t.keysIn(s, usedKeysMax)
	}
	t.mu.Unlock()
	if len(used) == 0 {
		return nil
	}
	slices.Sort(used)
	last := used[len(used)-1]
	used = slices.DeleteFunc(slices.Compact(used), func(key string) bool { return key == s.Start })

	parts := min(n, len(used))
	for i := range parts {
		keys = append(keys, used[(2*i+1)*len(used)/(2*parts)]) // the middle of the i-th part
	}
	for i := parts; i < n; i++ {
		if key := fmt.Sprintf("%s~cut%03d", last, i); t.sharding.holds(s, key) {
			keys = append(keys, key)
		}
	}
	return keys
}
