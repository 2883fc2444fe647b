package region

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
)

// infinite represents the end of the key space in the model, which compares plain strings.
const infinite = "\xff\xff\xff\xff\xff\xff\xff\xff end"

// sortableEnd converts an end key to a string that sorts correctly.
func sortableEnd(end []byte) string {
	if len(end) == 0 {
		return infinite
	}
	return string(end)
}

// FuzzKeys splits a range at arbitrary keys. It checks that every key of the range is in exactly
// one part, that the parts are disjoint, and that the range functions agree with a model based on
// string order.
func FuzzKeys(f *testing.F) {
	f.Add([]byte(""), []byte(""), []byte("m"), []byte("t"), []byte("p"))
	f.Add([]byte("a"), []byte("c"), []byte("b"), []byte("b\x00"), []byte("b"))
	f.Add([]byte("b"), []byte("a"), []byte(""), []byte("\xff\xff"), []byte("\xff"))
	f.Fuzz(func(t *testing.T, start, end, cut, other, key []byte) {
		for _, k := range [][]byte{start, end, cut, other, key} {
			if string(k) >= infinite {
				t.Skip("key is beyond the model's largest key")
			}
		}
		FormatKey(key)
		checkRangeAgrees(t, start, end)
		if CheckRange(start, end) != nil {
			return
		}
		in := string(key) >= string(start) && string(key) < sortableEnd(end)
		require.Equal(t, in, InRange(key, start, end))

		boundaries := [][]byte{start, cut, other}
		boundaries = slices.DeleteFunc(boundaries, func(k []byte) bool { return !InRange(k, start, end) })
		slices.SortFunc(boundaries, bytes.Compare)
		boundaries = append(slices.CompactFunc(boundaries, bytes.Equal), end)
		holders := 0
		for i := range len(boundaries) - 1 {
			part := &metapb.Region{StartKey: boundaries[i], EndKey: boundaries[i+1]}
			require.NoError(t, CheckRange(boundaries[i], boundaries[i+1]))
			if Contains(part, key) {
				holders++
			}
			require.True(t, Overlaps(boundaries[i], boundaries[i+1], start, end))
			for j := range i {
				require.False(t, Overlaps(boundaries[j], boundaries[j+1], boundaries[i], boundaries[i+1]),
					"parts %d and %d of %q", j, i, boundaries)
			}
			require.Equal(t, i == len(boundaries)-2, EndsIn(part, end), "the last keys are in the last part")
		}
		require.Equal(t, in, holders == 1, "%d parts hold the key", holders)
		require.LessOrEqual(t, holders, 1)
		if CheckRange(cut, other) == nil {
			both := max(string(start), string(cut)) < min(sortableEnd(end), sortableEnd(other))
			require.Equal(t, both, Overlaps(start, end, cut, other))
			require.Equal(t, both, Overlaps(cut, other, start, end))
		}
	})
}

// checkRangeAgrees compares CheckRange with the model.
func checkRangeAgrees(t *testing.T, start, end []byte) {
	valid := string(start) < sortableEnd(end) && len(start) <= MaxKeySize && len(end) <= MaxKeySize
	require.Equal(t, valid, CheckRange(start, end) == nil)
}
