package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestInherited(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"leader has a longer log from an earlier term", checkInherited, func(v *Observer) {
			v.Applied.Tell(event.Applied{Store: 1, Region: 7, Index: 12, Term: 5, Hash: 1})
			v.Elected.Tell(event.Elected{Store: 2, Region: 7, Term: 6})
			v.LastEntryAtElection.Tell(event.LastEntryAtElection{Store: 2, Region: 7, Term: 6, LastIndex: 15, LastTerm: 4})
		}},
		{"leaders with up-to-date logs and a superseded election", nil, func(v *Observer) {
			v.LastEntryAtElection.Tell(event.LastEntryAtElection{Store: 2, Region: 7, Term: 4})
			v.Applied.Tell(event.Applied{Store: 1, Region: 7, Index: 12, Term: 5, Hash: 1})
			v.Elected.Tell(event.Elected{Store: 2, Region: 7, Term: 6})
			v.LastEntryAtElection.Tell(event.LastEntryAtElection{Store: 2, Region: 7, Term: 6, LastIndex: 12, LastTerm: 5})
			v.Elected.Tell(event.Elected{Store: 3, Region: 7, Term: 8})
			v.LastEntryAtElection.Tell(event.LastEntryAtElection{Store: 3, Region: 7, Term: 8, LastIndex: 11, LastTerm: 6})
			v.Elected.Tell(event.Elected{Store: 4, Region: 7, Term: 7})
			v.LastEntryAtElection.Tell(event.LastEntryAtElection{Store: 4, Region: 7, Term: 7, LastIndex: 11, LastTerm: 5})
		}},
	})
}
