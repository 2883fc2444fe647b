package harness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
)

// TestSuggestionsAreNarrow checks that the entry for a bug matches another occurrence of that bug,
// but no other bug with the same name.
func TestSuggestionsAreNarrow(t *testing.T) {
	t.Parallel()
	aborted := func(err string) checker.Violation {
		return checker.Violation{Anomaly: anomaly.AbortedRead, Ops: []checker.Op{{Outcome: checker.Failed, Err: err}}}
	}
	stale := func(text string) checker.Violation {
		return checker.Violation{Anomaly: anomaly.StaleRead, Headline: "Stale read: " + text, Ops: []checker.Op{{}}}
	}
	stuck := func(text string) checker.Violation { return checker.Violation{Check: KindNoRecovery, Message: text} }
	bugs := [][2]checker.Violation{
		{aborted("revision 7 is compacted"), aborted("revision 12 is compacted")},
		{aborted("permission denied"), aborted("permission denied")},
		{stale("store 1 served a lease read"), stale("store 2 served a lease read")},
		{stale("follower 1 served a read"), stale("follower 3 served a read")},
		{stuck("n1 cannot open /a/1.wal (twice)"), stuck("n2 cannot open /b/2.wal")},
		{stuck("n1 has no leader"), stuck("n3 has no leader")},
	}
	s := &Session{}
	for i, bug := range bugs {
		s.Known = []string{s.suggestKnown(bug[0])}
		for j, other := range bugs {
			require.Equal(t, i == j, s.isKnown(other[1]), "%s against bug %d", s.Known, j)
		}
	}
	s.Known = []string{"compacted"}
	require.False(t, s.isKnown(bugs[0][0]), "the first term must match the symptom")
}
