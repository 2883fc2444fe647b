package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
)

func TestConfChangeQuorum(t *testing.T) {
	t.Parallel()
	change := func(v *Observer, before, after []*metapb.Peer, silent ...uint64) {
		v.View = view{silent: silent}
		v.ConfChangeProposed.Tell(event.ConfChangeProposed{Store: 1, Before: regionOf(7, before...), After: regionOf(7, after...)})
	}
	try(t, []scenario{
		{"a change leaves too few voters that are there", checkQuorum, func(v *Observer) {
			change(v, voting(1, 2, 3), voting(1, 2), 2)
		}},
		{"a change leaves just enough voters that are there", nil, func(v *Observer) {
			change(v, voting(1, 2, 3, 4), voting(1, 2, 3), 3)
			change(v, voting(1, 2), voting(1))
		}},
		{"a second voter comes, which is not there yet", nil, func(v *Observer) { change(v, voting(1), voting(1, 2), 2) }},
	})
}
