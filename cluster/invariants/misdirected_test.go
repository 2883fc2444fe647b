package invariants

import (
	"testing"
)

func TestMisdirected(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"a request for somebody else's key is carried out", checkRefusal, func(v *Observer) { v.Misdirected(1, 7, "for a key of region 8") }},
	})
}
