package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

func TestAppliedOnce(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "two entries write the same value",
			check: checkAppliedOnce,
			do: func(v *Observer) {
				event.Publish(&v.Wrote, event.Wrote{Store: 1, Region: 7, Index: 12, Key: []byte("k"), Value: []byte("c1-1")})
				event.Publish(&v.Wrote, event.Wrote{Store: 1, Region: 7, Index: 14, Key: []byte("k"), Value: []byte("c1-1")})
			},
		},
		{
			name:  "same value on all replicas and under another key",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.Wrote, event.Wrote{Store: 1, Region: 7, Index: 12, Key: []byte("k"), Value: []byte("1")})
				event.Publish(&v.Wrote, event.Wrote{Store: 2, Region: 7, Index: 12, Key: []byte("k"), Value: []byte("1")})
				event.Publish(&v.Wrote, event.Wrote{Store: 1, Region: 8, Index: 12, Key: []byte("l"), Value: []byte("1")})
			},
		},
	})
}
