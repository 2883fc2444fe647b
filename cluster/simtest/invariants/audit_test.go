package invariants

import (
	"testing"

	"ordeal/internal/kv/audit"
	"ordeal/internal/kv/event"
)

func TestAudits(t *testing.T) {
	t.Parallel()
	mismatch := &audit.Mismatch{Subject: audit.Subject{Kind: audit.Region, ID: 7}, Text: "the count is 3, but the sum is 2"}
	runScenarios(t, []scenario{
		{
			name:  "two copies of a fact differ",
			check: checkSelfConsistent,
			do:    func(v *Observer) { event.Publish(&v.Audited, event.Audited{Store: 1, Mismatch: mismatch}) },
		},
		{
			name:  "all copies agree",
			check: nil,
			do:    func(v *Observer) { event.Publish(&v.Audited, event.Audited{Store: 1}) },
		},
	})
}
