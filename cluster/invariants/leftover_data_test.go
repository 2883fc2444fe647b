package invariants

import (
	"testing"
)

func TestLeftoverData(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"a store keeps what was a region's", checkStray, func(v *Observer) { v.LeftoverData(1, "data of k") }},
	})
}
