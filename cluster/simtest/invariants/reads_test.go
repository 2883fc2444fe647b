package invariants

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/world"
)

// TestReads covers the invariant that a new leader serves reads only after committing an entry of
// its own term.
func TestReads(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "reads served before the leader's first entry commits",
			check: checkOwnTerm,
			do: func(v *Observer) {
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 12, Term: 5, Hash: 1})
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 13, Term: 6, Hash: 2})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 12, Term: 5, Hash: 1})
				event.Publish(&v.ReadIndexServed, event.ReadIndexServed{Store: 1, Region: 7, Term: 6, Index: 12})
			},
		},
		{
			name:  "reads served after the leader's first entry commits",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 12, Term: 5, Hash: 1})
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 13, Term: 6, Hash: 2})
				event.Publish(&v.ReadIndexServed, event.ReadIndexServed{Store: 1, Region: 7, Term: 6, Index: 13})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 12, Term: 5, Hash: 1})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 13, Term: 6, Hash: 2})
				event.Publish(&v.ReadIndexServed, event.ReadIndexServed{Store: 1, Region: 7, Term: 6, Index: 13})
				event.Publish(&v.ReadIndexServed, event.ReadIndexServed{Store: 1, Region: 7, Term: 6, Index: 1000})
			},
		},
	})
}

// TestReadIndex checks that a read must see every entry applied before it was requested, but need
// not see later ones.
func TestReadIndex(t *testing.T) {
	t.Parallel()
	v := New(func() world.Time { return 4_210_000_000 }, &event.Bus{})
	event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 12, Term: 5, Hash: 1})
	event.Publish(&v.ReadReceived, event.ReadReceived{Store: 2, Region: 7, Token: 3})
	event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 13, Term: 5, Hash: 2})
	event.Publish(&v.ReadReceived, event.ReadReceived{Store: 2, Region: 7, Token: 5})
	event.Publish(&v.ReadConfirmed, event.ReadConfirmed{Store: 2, Region: 7, Token: 4, Index: 12})
	event.Publish(&v.ReadConfirmed, event.ReadConfirmed{Store: 2, Region: 7, Token: 2, Index: 1}) // requested before any record
	event.Publish(&v.ReadConfirmed, event.ReadConfirmed{Store: 2, Region: 8, Token: 5, Index: 1})
	require.Empty(t, v.Violations())

	event.Publish(&v.ReadConfirmed, event.ReadConfirmed{Store: 2, Region: 7, Token: 5, Index: 12})
	require.Equal(t, 1, v.Count())
	require.Equal(t, checkReadIndex.Title, v.Violations()[0].Check)
	requireWellFormed(t, v.Violations()[0])

	event.Publish(&v.Started, event.Started{Store: 2, Region: regionOf(7), Applied: 12})
	event.Publish(&v.ReadConfirmed, event.ReadConfirmed{Store: 2, Region: 7, Token: 5, Index: 12})
	require.Equal(t, 1, v.Count(), "tokens reset at a restart")
	for i := range uint64(10 * readBoundsMax) {
		event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 14 + i, Term: 5, Hash: i})
		event.Publish(&v.ReadReceived, event.ReadReceived{Store: 2, Region: 7, Token: 10 + i})
	}
	require.LessOrEqual(t, len(v.peer(2, 7).reads), readBoundsMax)
}
