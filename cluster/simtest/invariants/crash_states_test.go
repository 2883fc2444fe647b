package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

func TestCrashStates(t *testing.T) {
	t.Parallel()
	load := func(problem string) func(*Observer) {
		return func(v *Observer) {
			event.Publish(&v.CrashStateLoaded, event.CrashStateLoaded{Store: 1, Regions: []uint64{7}, Problem: problem})
		}
	}
	runScenarios(t, []scenario{
		{name: "state loads", do: load("")},
		{name: "state does not load", check: checkCrashStateLoads, do: load("fail: the log has a gap")},
	})
}
