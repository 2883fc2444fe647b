package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestConfchange(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"a leader hands over while a change of members is on its way", checkHandover, func(v *Observer) {
			v.ConfChangeProposed.Tell(event.ConfChangeProposed{Store: 1, Before: regionOf(7), Index: 12, Term: 5, Applied: 11})
			v.LeaderTransferStarted.Tell(event.LeaderTransferStarted{Store: 1, Region: 7, Term: 5, Applied: 11, Peer: 2})
		}},
		{"a leader hands over after it, or after that of an earlier leader", nil, func(v *Observer) {
			v.ConfChangeProposed.Tell(event.ConfChangeProposed{Store: 1, Before: regionOf(7), Index: 12, Term: 5, Applied: 11})
			v.LeaderTransferStarted.Tell(event.LeaderTransferStarted{Store: 1, Region: 7, Term: 5, Applied: 12, Peer: 2})
			v.LeaderTransferStarted.Tell(event.LeaderTransferStarted{Store: 3, Region: 7, Term: 6, Applied: 11, Peer: 2})
		}},
		{"two membership changes at once", checkOneChange, func(v *Observer) {
			v.ConfChangeProposed.Tell(event.ConfChangeProposed{Store: 1, Before: regionOf(7), Index: 10, Term: 5, Applied: 9})
			v.ConfChangeProposed.Tell(event.ConfChangeProposed{Store: 1, Before: regionOf(7), Index: 12, Term: 5, Applied: 9})
		}},
		{"one after the other, or by another leader", nil, func(v *Observer) {
			v.ConfChangeProposed.Tell(event.ConfChangeProposed{Store: 1, Before: regionOf(7), Index: 10, Term: 5, Applied: 9})
			v.ConfChangeProposed.Tell(event.ConfChangeProposed{Store: 1, Before: regionOf(7), Index: 12, Term: 5, Applied: 10})
			v.ConfChangeProposed.Tell(event.ConfChangeProposed{Store: 2, Before: regionOf(7), Index: 12, Term: 6, Applied: 11})
			v.ConfChangeProposed.Tell(event.ConfChangeProposed{Store: 2, Before: regionOf(8), Index: 13, Term: 6, Applied: 11})
		}},
	})
}
