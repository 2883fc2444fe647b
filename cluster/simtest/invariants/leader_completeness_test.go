package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

// TestLeaderCompleteness covers the invariant that a new leader has all committed entries.
func TestLeaderCompleteness(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "leader has a longer log from an earlier term",
			check: checkLeaderCompleteness,
			do: func(v *Observer) {
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 12, Term: 5, Hash: 1})
				event.Publish(&v.Elected, event.Elected{Store: 2, Region: 7, Term: 6})
				event.Publish(&v.LastEntryAtElection, event.LastEntryAtElection{
					Store:     2,
					Region:    7,
					Term:      6,
					LastIndex: 15,
					LastTerm:  4,
				})
			},
		},
		{
			name:  "leaders with up-to-date logs and a superseded election",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.LastEntryAtElection, event.LastEntryAtElection{Store: 2, Region: 7, Term: 4})
				event.Publish(&v.Applied, event.Applied{Store: 1, Region: 7, Index: 12, Term: 5, Hash: 1})
				event.Publish(&v.Elected, event.Elected{Store: 2, Region: 7, Term: 6})
				event.Publish(&v.LastEntryAtElection, event.LastEntryAtElection{
					Store:     2,
					Region:    7,
					Term:      6,
					LastIndex: 12,
					LastTerm:  5,
				})
				event.Publish(&v.Elected, event.Elected{Store: 3, Region: 7, Term: 8})
				event.Publish(&v.LastEntryAtElection, event.LastEntryAtElection{
					Store:     3,
					Region:    7,
					Term:      8,
					LastIndex: 11,
					LastTerm:  6,
				})
				event.Publish(&v.Elected, event.Elected{Store: 4, Region: 7, Term: 7})
				event.Publish(&v.LastEntryAtElection, event.LastEntryAtElection{
					Store:     4,
					Region:    7,
					Term:      7,
					LastIndex: 11,
					LastTerm:  5,
				})
			},
		},
	})
}
