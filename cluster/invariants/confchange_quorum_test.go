package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
)

func TestConfChangeQuorum(t *testing.T) {
	t.Parallel()
	change := func(v *Observer, before, after []*metapb.Peer, silent ...uint64) {
		v.View = fakeView{silent: silent}
		v.ConfChangeProposed.Publish(event.ConfChangeProposed{Store: 1, Before: regionOf(7, before...), After: regionOf(7, after...)})
	}
	runScenarios(t, []scenario{
		{"change leaves too few responsive voters", checkQuorum, func(v *Observer) {
			change(v, newVoters(1, 2, 3), newVoters(1, 2), 2)
		}},
		{"change leaves just enough responsive voters", nil, func(v *Observer) {
			change(v, newVoters(1, 2, 3, 4), newVoters(1, 2, 3), 3)
			change(v, newVoters(1, 2), newVoters(1))
		}},
		{"second voter is added before it exists", nil, func(v *Observer) { change(v, newVoters(1), newVoters(1, 2), 2) }},
	})
}
