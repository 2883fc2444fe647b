package invariants

import (
	"testing"

	"ordeal/internal/event"
)

func TestAppendOnly(t *testing.T) {
	t.Parallel()
	appendAt := func(v *Observer, term uint64, indexes ...uint64) {
		for _, i := range indexes {
			v.Appended.Publish(event.Appended{Store: 1, Region: 7, Index: i, Term: term, Hash: i})
		}
	}
	runScenarios(t, []scenario{
		{"leader overwrites an entry", checkAppendOnly, func(v *Observer) {
			v.Elected.Publish(event.Elected{Store: 1, Region: 7, Term: 5})
			appendAt(v, 5, 10, 11, 11)
		}},
		{"leader skips an index", checkAppendOnly, func(v *Observer) {
			v.Elected.Publish(event.Elected{Store: 1, Region: 7, Term: 5})
			appendAt(v, 5, 10, 12)
		}},
		{"leader becomes follower after being deposed, restarted or replaced", nil, func(v *Observer) {
			v.Elected.Publish(event.Elected{Store: 1, Region: 7, Term: 5})
			appendAt(v, 5, 10, 11)
			appendAt(v, 6, 10)
			appendAt(v, 5, 10, 11)
			v.Elected.Publish(event.Elected{Store: 1, Region: 7, Term: 7})
			appendAt(v, 7, 12, 13)
			v.HardState.Publish(event.HardState{Store: 1, Region: 7, Term: 8})
			appendAt(v, 7, 12)
			v.Elected.Publish(event.Elected{Store: 1, Region: 7, Term: 9})
			appendAt(v, 9, 13, 14)
			v.Started.Publish(event.Started{Store: 1, Region: regionOf(7), Term: 9})
			appendAt(v, 9, 13)
			v.Elected.Publish(event.Elected{Store: 1, Region: 7, Term: 10})
			appendAt(v, 10, 14, 15)
			v.PeerCreated.Publish(event.PeerCreated{Store: 1, Region: 7, Peer: 12})
			appendAt(v, 10, 14)
		}},
	})
}
