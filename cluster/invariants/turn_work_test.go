package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestTurnWork(t *testing.T) {
	t.Parallel()
	scans := func(resumable bool, reads ...int) func(*Observer) {
		return func(v *Observer) {
			for _, n := range reads {
				event.Publish(&v.Scanned, event.Scanned{Store: 1, Region: 7, Reads: n, Budget: 100, Resumable: resumable})
			}
		}
	}
	runScenarios(t, []scenario{
		{name: "two scans within the budget", check: nil, do: scans(true, 99, 100)},
		{name: "scan after the budget is used up", check: checkTurnWork, do: scans(true, 100, 1)},
		{name: "long transactional scan", check: checkTurnWork, do: scans(true, 200)},
		{name: "long raw scan", check: nil, do: scans(false, 200)},
	})
}
