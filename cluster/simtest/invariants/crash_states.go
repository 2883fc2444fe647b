package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

var checkCrashStateLoads = newCheck("a crash could leave a state that does not load",
	"A node can restart from the state after any of its commits, and every key then has an owner.")

func init() { register(watchCrashStates) }

// watchCrashStates reports the states between two commits from which a node could not restart.
func watchCrashStates(ob *Observer) {
	event.On(&ob.CrashStateLoaded, func(e event.CrashStateLoaded) {
		ob.countCheck(checkCrashStateLoads)
		if e.Problem == "" {
			return
		}
		batch := phrase.Format("a batch")
		if len(e.Regions) > 0 {
			batch = phrase.Format("a batch for %s", phrase.Join(xslices.Map(e.Regions, phrase.Region), " and "))
		}
		ob.fail(checkCrashStateLoads,
			untimedEvent("%s committed %s at %v", phrase.Store(e.Store), batch, e.Committed),
			ob.eventNow("after a crash before its next commit, a restart would %s", e.Problem))
	})
}
