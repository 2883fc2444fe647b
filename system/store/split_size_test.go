package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
)

// scanSizes scans pairs of the given sizes, with sequential keys.
func scanSizes(boundBytes, boundKeys uint64, sizes ...int) *sizeScan {
	l := &sizeScan{
		candidatesMax: DefaultConfig().SplitCandidatesMax,
		spacingBytes:  candidateSpacing(boundBytes),
		spacingKeys:   candidateSpacing(boundKeys),
	}
	for i, n := range sizes {
		l.add([]byte(fmt.Sprintf("k%05d", i)), n)
	}
	return l
}

func repeat(n, size int) []int {
	sizes := make([]int, n)
	for i := range sizes {
		sizes[i] = size
	}
	return sizes
}

// TestSplitKeySelection checks the split keys chosen for a region, given the sizes of its pairs and
// the limits on bytes and keys.
func TestSplitKeySelection(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name        string
		bytes, keys uint64
		sizes       []int
		want        string
		// wantCount, if set, is the expected number of split keys, and want is ignored.
		wantCount int
	}{
		{name: "within limits", bytes: 101, keys: 11, sizes: repeat(10, 10)},
		{name: "no limits", sizes: repeat(10, 10)},
		{name: "a single key cannot be split", bytes: 10, sizes: repeat(1, 100)},
		{name: "two halves", bytes: 100, sizes: repeat(10, 10), want: "k00005"},
		{name: "by keys", keys: 10, sizes: repeat(10, 1), want: "k00005"},
		{
			name:  "the most exceeded limit wins",
			bytes: 100,
			keys:  3,
			sizes: append(repeat(5, 1), 99),
			want:  "k00001 k00003 k00004",
		},
		{name: "many parts", bytes: 100, sizes: repeat(30, 10), want: "k00005 k00010 k00015 k00020 k00025"},
		{name: "the last key outweighs the rest", bytes: 100, sizes: []int{1, 1, 1, 500}, want: "k00003"},
		{name: "the first key outweighs the rest", bytes: 100, sizes: []int{500, 1, 1, 1}, want: "k00001"},
		{name: "a large value in the middle", bytes: 100, sizes: []int{1, 1, 500, 1, 1}, want: "k00002 k00003"},
		{name: "at most SplitKeysMax keys", bytes: 100, sizes: repeat(10_000, 10), wantCount: region.SplitKeysMax},
	} {
		l := scanSizes(c.bytes, c.keys, c.sizes...)
		var got []string
		for _, k := range l.splitKeys(c.bytes, c.keys) {
			got = append(got, string(k.key))
		}
		if c.wantCount > 0 {
			require.Len(t, got, c.wantCount, c.name)
			continue
		}
		require.Equal(t, c.want, strings.Join(got, " "), c.name)
	}
}

// TestSplitKeysLeaveNoPartEmpty checks that, for any sizes, split keys are ascending and exclude the
// first key, and that an oversized region with at least two keys is split.
func TestSplitKeysLeaveNoPartEmpty(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		bytes := rapid.Uint64Range(0, 200).Draw(t, "bytes")
		keys := rapid.Uint64Range(0, 50).Draw(t, "keys")
		sizes := rapid.SliceOfN(rapid.IntRange(1, 300), 0, 100).Draw(t, "sizes")
		l := scanSizes(bytes, keys, sizes...)
		cuts := l.splitKeys(bytes, keys)
		last := "k00000"
		for _, k := range cuts {
			require.Greater(t, string(k.key), last)
			last = string(k.key)
		}
		require.LessOrEqual(t, len(cuts), region.SplitKeysMax)
		require.LessOrEqual(t, len(l.splitCandidates), l.candidatesMax)
		if (reachesLimit(l.bytes, bytes) || reachesLimit(l.keys, keys)) && len(sizes) > 1 {
			require.NotEmpty(t, cuts)
		} else {
			require.Empty(t, cuts)
		}
	})
}

func TestSplitCandidatesAreBounded(t *testing.T) {
	t.Parallel()
	l := scanSizes(32, 0, repeat(100_000, 10)...)
	require.LessOrEqual(t, len(l.splitCandidates), l.candidatesMax)
	cuts := l.splitKeys(32, 0)
	require.Len(t, cuts, region.SplitKeysMax)
	require.InDelta(t, 100_000/65, parseKeyIndex(t, string(cuts[0].key)), 500)
	require.InDelta(t, 100_000*64/65, parseKeyIndex(t, string(cuts[63].key)), 500)
}

func parseKeyIndex(t *testing.T, key string) int {
	var n int
	_, err := fmt.Sscanf(key, "k%d", &n)
	require.NoError(t, err)
	return n
}

// TestRepeatedPDSplitCommand checks that PD's repeated command to split a region in half does not
// discard the result of the first scan.
func TestRepeatedPDSplitCommand(t *testing.T) {
	t.Parallel()
	s := &Store{}
	p := &peer{}
	s.splits.splitByPDCommand(p, nil)
	require.True(t, p.size.splitRequested)
	p.size.splitRequested = false
	p.size.cuts = []splitCandidate{{key: []byte("m")}}
	s.splits.splitByPDCommand(p, nil)
	require.False(t, p.size.splitRequested)
}

// TestLossOfLargeValuesTriggersScan compares a region whose data is in a few values with an even one.
func TestLossOfLargeValuesTriggersScan(t *testing.T) {
	t.Parallel()
	s := &splits{shared: &shared{cfg: DefaultConfig()}}
	s.cfg.MeasureSizes = true
	for _, kind := range []ordealpb.Op_Kind{ordealpb.Op_DELETE, ordealpb.Op_PUT} {
		for _, largest := range []int{100, 1 << 20} {
			size := &sizeState{scan: scanSizes(0, 0, append(repeat(10_000, 100), repeat(20, largest)...)...)}
			s.finishScan(size)
			for range 10 {
				size.recordOp(&ordealpb.Op{Kind: kind, Key: []byte("k")})
			}
			require.Equal(t, largest > 100, size.mayHaveShrunk(&s.cfg), "%v among values of up to %d B", kind, largest)
		}
	}
}
