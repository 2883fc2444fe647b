package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestAppliedOnce(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "two entries write the same value",
			check: checkAppliedOnce,
			do: func(v *Observer) {
				v.Wrote.Publish(event.Wrote{Store: 1, Region: 7, Index: 12, Key: []byte("k"), Value: []byte("c1-1")})
				v.Wrote.Publish(event.Wrote{Store: 1, Region: 7, Index: 14, Key: []byte("k"), Value: []byte("c1-1")})
			},
		},
		{
			name:  "same value on all replicas and under another key",
			check: nil,
			do: func(v *Observer) {
				v.Wrote.Publish(event.Wrote{Store: 1, Region: 7, Index: 12, Key: []byte("k"), Value: []byte("1")})
				v.Wrote.Publish(event.Wrote{Store: 2, Region: 7, Index: 12, Key: []byte("k"), Value: []byte("1")})
				v.Wrote.Publish(event.Wrote{Store: 1, Region: 8, Index: 12, Key: []byte("l"), Value: []byte("1")})
			},
		},
	})
}
