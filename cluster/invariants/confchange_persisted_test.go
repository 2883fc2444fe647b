package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestConfchangePersisted(t *testing.T) {
	t.Parallel()
	try(t, []scenario{
		{"two changes appear uncommitted after a crash", checkChangeKept, func(v *Observer) {
			v.ConfChangePersisted.Tell(event.ConfChangePersisted{Store: 1, Region: 7, Index: 12})
			v.ConfChangePersisted.Tell(event.ConfChangePersisted{Store: 1, Region: 7, Index: 14, Commit: 11})
		}},
		{"previous change is committed or overwritten", nil, func(v *Observer) {
			v.ConfChangePersisted.Tell(event.ConfChangePersisted{Store: 1, Region: 7, Index: 12})
			v.ConfChangePersisted.Tell(event.ConfChangePersisted{Store: 1, Region: 7, Index: 14, Commit: 12})
			v.Appended.Tell(event.Appended{Store: 1, Region: 7, Index: 13, Term: 6, Hash: 1})
			v.ConfChangePersisted.Tell(event.ConfChangePersisted{Store: 1, Region: 7, Index: 15, Commit: 12})
		}},
	})
}
