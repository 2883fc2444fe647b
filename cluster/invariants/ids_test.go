package invariants

import (
	"testing"
)

func TestIds(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"an id is given to two peers of one region", checkIDs, func(v *Observer) {
			v.IDUsed(7, 7, 0)
			v.IDUsed(8, 7, 1)
			v.IDUsed(8, 7, 2)
		}},
		{"an id is given to a region, and was given before", checkIDs, func(v *Observer) {
			v.IDUsed(9, 0, 0)
			v.IDUsed(9, 9, 0)
		}},
		{"what has an id is told of again and again", nil, func(v *Observer) {
			v.IDUsed(7, 7, 0)
			v.IDUsed(7, 7, 0)
			v.IDUsed(8, 7, 1)
			v.IDUsed(8, 7, 1)
		}},
	})
}
