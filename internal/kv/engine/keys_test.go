package engine

import (
	"bytes"
	"encoding/binary"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeysSortAsDocumented(t *testing.T) {
	t.Parallel()
	ascending := [][]byte{
		StoreIdentKey(),
		RaftLogKey(1, 0), RaftLogKey(1, 1), RaftLogKey(1, 255), RaftLogKey(1, 256), RaftLogKey(1, math.MaxUint64),
		HardStateKey(1), ApplyStateKey(1),
		RaftLogKey(2, 5), ApplyStateKey(2),
		HardStateKey(256),
		ApplyStateKey(math.MaxUint64),
		RegionStateKey(0), RegionStateKey(1), RegionStateKey(256), RegionStateKey(math.MaxUint64),
		PDKey(""), PDKey("id"), PDKey("region/1"), PDKey("\xff\xff"),
		DataKey(nil), DataKey([]byte{0}), DataKey([]byte("a")), DataKey([]byte("ab")), DataKey([]byte("\xff\xff")),
		keysEnd,
	}
	for i := 1; i < len(ascending); i++ {
		require.Negative(t, bytes.Compare(ascending[i-1], ascending[i]), "%x before %x", ascending[i-1], ascending[i])
	}
}

// TestKeyRanges checks each key range against the keys just inside and just outside its bounds.
func TestKeyRanges(t *testing.T) {
	t.Parallel()
	pair := func(start, end []byte) [2][]byte { return [2][]byte{start, end} }
	for _, c := range []struct {
		name    string
		bounds  [2][]byte
		inside  [][]byte
		outside [][]byte
	}{
		{
			name:    "log",
			bounds:  pair(RaftLogRange(7, 3, 5)),
			inside:  [][]byte{RaftLogKey(7, 3), RaftLogKey(7, 4)},
			outside: [][]byte{RaftLogKey(7, 2), RaftLogKey(7, 5), HardStateKey(7), RaftLogKey(6, 3), RaftLogKey(8, 3)},
		},
		{
			name:    "Raft state of a region",
			bounds:  pair(RegionRaftRange(7)),
			inside:  [][]byte{RaftLogKey(7, 0), RaftLogKey(7, math.MaxUint64), HardStateKey(7), ApplyStateKey(7)},
			outside: [][]byte{ApplyStateKey(6), RaftLogKey(8, 0), RegionStateKey(7)},
		},
		{
			name:    "Raft state of region 255",
			bounds:  pair(RegionRaftRange(255)),
			inside:  [][]byte{RaftLogKey(255, 0), ApplyStateKey(255)},
			outside: [][]byte{ApplyStateKey(254), RaftLogKey(256, 0)},
		},
		{
			name:    "Raft state of the last region",
			bounds:  pair(RegionRaftRange(math.MaxUint64)),
			inside:  [][]byte{RaftLogKey(math.MaxUint64, 0), ApplyStateKey(math.MaxUint64)},
			outside: [][]byte{ApplyStateKey(math.MaxUint64 - 1), RegionStateKey(0)},
		},
		{
			name:    "region states",
			bounds:  pair(RegionStateRange()),
			inside:  [][]byte{RegionStateKey(0), RegionStateKey(math.MaxUint64)},
			outside: [][]byte{ApplyStateKey(math.MaxUint64), PDKey("")},
		},
		{
			name:    "PD names with a prefix",
			bounds:  pair(PDRange("region/")),
			inside:  [][]byte{PDKey("region/"), PDKey("region/\xff")},
			outside: [][]byte{PDKey("region"), PDKey("region0"), PDKey("store/1")},
		},
		{
			name:    "all PD names",
			bounds:  pair(PDRange("")),
			inside:  [][]byte{PDKey(""), PDKey("\xff\xff")},
			outside: [][]byte{RegionStateKey(math.MaxUint64), DataKey(nil)},
		},
		{
			name:    "data",
			bounds:  pair(DataRange([]byte("b"), []byte("d"))),
			inside:  [][]byte{DataKey([]byte("b")), DataKey([]byte("c\xff"))},
			outside: [][]byte{DataKey([]byte("a\xff")), DataKey([]byte("d"))},
		},
		{
			name:    "all data",
			bounds:  pair(DataRange(nil, nil)),
			inside:  [][]byte{DataKey(nil), DataKey([]byte("\xff\xff\xff"))},
			outside: [][]byte{PDKey("\xff"), {spaceData + 1}},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			within := func(k []byte) bool {
				return bytes.Compare(k, c.bounds[0]) >= 0 && bytes.Compare(k, c.bounds[1]) < 0
			}
			for _, k := range c.inside {
				require.True(t, within(k), "%x", k)
			}
			for _, k := range c.outside {
				require.False(t, within(k), "%x", k)
			}
		})
	}
}

// TestKeysDecode checks that each decoder inverts its encoder, and rejects keys of another kind or
// length.
func TestKeysDecode(t *testing.T) {
	t.Parallel()
	for _, n := range []uint64{0, 1, 255, 256, math.MaxUint64} {
		region, index, ok := DecodeRaftLogKey(RaftLogKey(n, n/2))
		require.True(t, ok)
		require.Equal(t, n, region)
		require.Equal(t, n/2, index)

		region, ok = DecodeRegionStateKey(RegionStateKey(n))
		require.True(t, ok)
		require.Equal(t, n, region)
	}
	for _, k := range [][]byte{
		nil,
		StoreIdentKey(),
		HardStateKey(1),
		RegionStateKey(1),
		RaftLogKey(1, 2)[:17], // truncated
		append(RaftLogKey(1, 2), 0),
	} {
		_, _, ok := DecodeRaftLogKey(k)
		require.False(t, ok, "%x", k)
	}
	for _, k := range [][]byte{
		nil,
		{spaceRegionState},
		HardStateKey(1),
		append(RegionStateKey(1), 0),
		PDKey("12345678"),
	} {
		_, ok := DecodeRegionStateKey(k)
		require.False(t, ok, "%x", k)
	}
	for _, user := range []string{"", "a", "\xff\x00"} {
		require.Equal(t, user, string(UserKey(DataKey([]byte(user)))))
	}
	require.Panics(t, func() { UserKey(nil) })
	require.Panics(t, func() { UserKey(HardStateKey(1)) })
}

func TestKeysShareNoMemory(t *testing.T) {
	t.Parallel()
	user := []byte("user")
	k := DataKey(user)
	user[0] = 'U'
	require.Equal(t, "user", string(UserKey(k)))

	start, end := RaftLogRange(1, 2, 3)
	_ = append(start, 1, 2, 3)
	require.Equal(t, RaftLogKey(1, 3), end)
}

// DecodeRegionStateKey is the inverse of RegionStateKey. It returns false if key is not a region
// state key.
func DecodeRegionStateKey(key []byte) (region uint64, ok bool) {
	if len(key) != len(RegionStateKey(0)) || key[0] != spaceRegionState {
		return 0, false
	}
	return binary.BigEndian.Uint64(key[1:]), true
}

// FuzzKeys checks that keys round-trip, preserve order and fall only in their own ranges, and that
// decoders reject other byte strings.
func FuzzKeys(f *testing.F) {
	f.Add([]byte("a"), []byte("b"), uint64(1), uint64(2))
	f.Add([]byte(""), []byte("\xff\xff"), uint64(0), ^uint64(0))
	f.Add(RaftLogKey(1, 2), RegionStateKey(3), uint64(255), uint64(256))
	f.Fuzz(func(t *testing.T, a, b []byte, region, index uint64) {
		require.Equal(t, bytes.Compare(a, b), bytes.Compare(DataKey(a), DataKey(b)))
		require.True(t, bytes.Equal(a, UserKey(DataKey(a))))
		start, end := DataRange(a, b)
		require.Equal(t, len(b) == 0 || bytes.Compare(a, b) < 0, bytes.Compare(start, end) < 0)
		require.Equal(t, len(b) == 0 || bytes.Compare(a, b) < 0, within(DataKey(a), start, end))

		r, i, ok := DecodeRaftLogKey(RaftLogKey(region, index))
		require.True(t, ok)
		require.Equal(t, region, r)
		require.Equal(t, index, i)
		r, ok = DecodeRegionStateKey(RegionStateKey(region))
		require.True(t, ok)
		require.Equal(t, region, r)
		start, end = RegionRaftRange(region)
		for _, k := range [][]byte{RaftLogKey(region, index), HardStateKey(region), ApplyStateKey(region)} {
			require.True(t, within(k, start, end), "%x", k)
		}
		for _, k := range [][]byte{
			RaftLogKey(region+1, index),
			HardStateKey(region - 1),
			DataKey(a),
			PDKey(string(a)),
			SpoolKey(region, index),
		} {
			require.False(t, within(k, start, end), "%x", k)
		}
		start, end = PDRange(string(a))
		if len(end) > 0 {
			require.Equal(t, bytes.HasPrefix(b, a), within(PDKey(string(b)), start, end))
		}
		// Any input that decodes must re-encode to the same bytes.
		for _, raw := range [][]byte{a, b} {
			if r, i, ok := DecodeRaftLogKey(raw); ok {
				require.Equal(t, raw, RaftLogKey(r, i))
			}
			if r, ok := DecodeRegionStateKey(raw); ok {
				require.Equal(t, raw, RegionStateKey(r))
			}
		}
	})
}

func within(k, start, end []byte) bool {
	return bytes.Compare(k, start) >= 0 && bytes.Compare(k, end) < 0
}
