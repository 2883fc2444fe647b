package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
)

func TestConfchangePersisted(t *testing.T) {
	t.Parallel()
	runScenarios(t, []scenario{
		{
			name:  "two changes appear uncommitted after a crash",
			check: checkChangePersisted,
			do: func(v *Observer) {
				event.Publish(&v.ConfChangePersisted, event.ConfChangePersisted{Store: 1, Region: 7, Index: 12})
				event.Publish(&v.ConfChangePersisted, event.ConfChangePersisted{Store: 1, Region: 7, Index: 14, Commit: 11})
			},
		},
		{
			name:  "previous change is committed or overwritten",
			check: nil,
			do: func(v *Observer) {
				event.Publish(&v.ConfChangePersisted, event.ConfChangePersisted{Store: 1, Region: 7, Index: 12})
				event.Publish(&v.ConfChangePersisted, event.ConfChangePersisted{Store: 1, Region: 7, Index: 14, Commit: 12})
				event.Publish(&v.Appended, event.Appended{Store: 1, Region: 7, Index: 13, Term: 6, Hash: 1})
				event.Publish(&v.ConfChangePersisted, event.ConfChangePersisted{Store: 1, Region: 7, Index: 15, Commit: 12})
			},
		},
	})
}
