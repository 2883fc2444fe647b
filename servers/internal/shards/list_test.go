package shards

import (
	"hash/crc32"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
)

func TestOwnersOfKeys(t *testing.T) {
	t.Parallel()
	slots := func(id string, first, last int) servers.Shard {
		return servers.Shard{ID: id, Slots: []servers.SlotRange{{First: first, Last: last}}}
	}
	for want, list := range map[string][]servers.Shard{
		"":                           {{ID: "2", Start: "m"}, {ID: "1", End: "m"}},
		"there are no shards":        nil,
		"shard 1 appears twice":      {{ID: "1", End: "m"}, {ID: "1", Start: "m"}},
		"overlaps shard 2":           {{ID: "1"}, {ID: "2", Start: "m"}},
		`no shard has the keys ["m"`: {{ID: "1", End: "m"}, {ID: "2", Start: "n"}},
		`no shard has the keys ["z"`: {{ID: "1", End: "z"}},
		"has the empty range":        {{ID: "1", End: "m"}, {ID: "2", Start: "m", End: "a"}},
		"slot 4 belongs to both":     {slots("a", 0, 4), slots("b", 4, 9)},
		"no shard has the slots 5-5": {slots("a", 0, 4), slots("b", 6, 9)},
		"no shard has the slots 9-9": {slots("a", 0, 8)},
		"invalid slots 0-10":         {slots("a", 0, 10)},
	} {
		var g scheme
		if len(list) > 0 && list[0].Slots != nil {
			g.Slots = 10
		}
		list, err := g.normalize(list)
		if err == nil {
			err = g.checkOwners(list)
		}
		if want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
	}
}

func TestKeysOfOtherShards(t *testing.T) {
	t.Parallel()
	tracker := &Tracker{current: []servers.Shard{
		{End: "c"},
		{Start: "c", End: "d"},
		{Start: "d", End: "da"},
		{Start: "da", End: "da!"},
		{Start: "da!", End: "e"},
		{Start: "e", End: "\xff"},
		{Start: "\xff"},
	}}
	keys := tracker.KeysOfOtherShards([]string{"a"})
	require.Equal(t, []string{"cprogress", "d0progress", "da", "da!progress", "eprogress"}, keys)
	for _, s := range []servers.Shard{{End: "!"}, {Start: "a\x00"}} {
		_, ok := scheme{}.inventKey(s)
		require.False(t, ok, s)
	}

	const testSlots = 64
	g := scheme{Slots: testSlots, SlotOf: func(key string) int { return int(crc32.ChecksumIEEE([]byte(key)) % testSlots) }}
	for slot := range testSlots {
		key, ok := g.inventKey(servers.Shard{Slots: []servers.SlotRange{{First: slot, Last: slot}}})
		require.True(t, ok)
		require.Equal(t, slot, g.SlotOf(key))
	}
	_, ok := scheme{Slots: 1}.inventKey(servers.Shard{Slots: []servers.SlotRange{{First: 0, Last: 0}}})
	require.False(t, ok, "the hash function is unknown")
	g.SlotOf = func(string) int { panic("the search is futile") }
	_, ok = g.inventKey(servers.Shard{})
	require.False(t, ok)
}
