package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestAdminReplied(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"split acknowledged but not applied", checkAnswered, func(v *Observer) {
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, keyA, nil, 1, 1, peers)})
			v.AdminReplied.Tell(event.AdminReplied{Region: regionAt(7, nil, nil, 1, 2, nil)})
		}},
		{"acknowledged child region does not exist", checkAnswered, func(v *Observer) { v.AdminReplied.Tell(event.AdminReplied{Region: regionAt(8, nil, nil, 1, 2, nil)}) }},
		{"split acknowledged after one store applied it", nil, func(v *Observer) {
			v.RegionChanged.Tell(event.RegionChanged{Store: 1, Region: regionAt(7, keyA, keyB, 1, 2, peers)})
			v.AdminReplied.Tell(event.AdminReplied{Region: regionAt(7, nil, nil, 1, 2, nil)})
			v.AdminReplied.Tell(event.AdminReplied{Region: regionAt(7, nil, nil, 1, 1, nil)})
		}},
	})
}
