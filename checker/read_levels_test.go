package checker

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/world"
)

// levelRank returns the rank of a level, with 0 for the weakest.
func levelRank(level string) int {
	return slices.Index([]string{"none", "stale", "monotonic", "own-writes", "linearizable"}, level)
}

// TestReadLevels checks that a violation of each level is found at that level and at
// stronger ones, but not at weaker ones.
func TestReadLevels(t *testing.T) {
	t.Parallel()
	for _, s := range readScripts(t, "testdata/reads.txt") {
		level, _, _ := strings.Cut(s.title, " ")
		require.GreaterOrEqual(t, levelRank(level), 0, s.title)
		for _, required := range []string{"stale", "monotonic", "own-writes", "linearizable"} {
			reads, err := ParseReads(required)
			require.NoError(t, err)
			r := Check(s.h, Options{Reads: reads})
			if levelRank(required) <= levelRank(level) {
				require.Equal(t, OK, r.Verdict, "%s, at level %s: %q", s.title, required, r.Reasons)
				continue
			}
			require.Equal(t, FAIL, r.Verdict, "%s, at level %s", s.title, required)
			if levelRank(required) == levelRank(level)+1 {
				for _, words := range s.words {
					require.Contains(t, r.Violations[0].Message, words, s.title)
				}
				if s.opsMax > 0 {
					require.LessOrEqual(t, len(r.Violations[0].Ops), s.opsMax, "%s: %s", s.title,
						r.Violations[0].Message)
				}
			}
		}
		holds, known := WeakerReads(s.h, Options{})
		require.Equal(t, s.reject, known, s.title)
		if known && level != "none" {
			require.Equal(t, level, string(holds), s.title)
		}
	}
}

// TestReadLevelsAreOrdered checks that a history that satisfies a level also satisfies all
// weaker levels, and that counterexamples are small.
func TestReadLevelsAreOrdered(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(3, 4))
	failed := 0
	histories := testutil.Seeds(1000, 20_000)
	for n := range histories {
		h := randomHistory(r, shape{
			ops:     4 + r.IntN(30),
			clients: 1 + r.IntN(4),
			keys:    1 + r.IntN(2),
			span:    1 + r.IntN(20),
			unknown: 0.1,
			scans:   true,
		})
		for range n % 3 {
			mutate(r, h)
		}
		if hasClientOverlap(h) {
			continue
		}
		before := Check(h, Options{}).Verdict
		for _, l := range readsLevels {
			opts := Options{Reads: l.name, Repeats: true}
			got := Check(h, opts)
			require.False(t, before == OK && got.Verdict != OK, "%s is %s although a stronger level holds: %q%s",
				l.name, got.Verdict, got.Reasons, formatHistory(h))
			before = got.Verdict
			for _, v := range got.Violations {
				if v.Check == ScanForm {
					continue
				}
				failed++
				require.NotEmpty(t, v.Ops)
				require.LessOrEqual(t, len(v.Ops), 12, "%s%s", v.Message, formatHistory(h))
			}
		}
	}
	require.Greater(t, failed, histories/6)
}

// hasClientOverlap reports whether a client invoked an operation at or before the return of its previous
// one, which a mutation can cause. Linearizability treats the two as concurrent, whereas read
// levels use program order.
func hasClientOverlap(h *History) bool {
	ends := map[int]world.Time{}
	for i := range h.Ops {
		o := &h.Ops[i]
		if end, known := ends[o.Client]; known && o.Invoke <= end {
			return true
		}
		ends[o.Client] = o.Return
	}
	return false
}
