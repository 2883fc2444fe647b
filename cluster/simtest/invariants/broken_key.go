package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
)

var checkKeyIntact = newCheck("broken records of a key",
	"The state, the versions and the values of a transactional key agree with each other.")

func init() { register(watchBrokenKeys) }

// watchBrokenKeys reports the broken keys that stores find. A store only rejects the requests for
// such a key, which no history would show as an anomaly.
func watchBrokenKeys(ob *Observer) {
	event.On(&ob.GarbageScanned, func(event.GarbageScanned) { ob.countCheck(checkKeyIntact) })
	event.On(&ob.TxnRead, func(event.TxnRead) { ob.countCheck(checkKeyIntact) })
	event.On(&ob.KeyBroken, func(e event.KeyBroken) {
		ob.countCheck(checkKeyIntact)
		ob.fail(checkKeyIntact,
			untimedEvent("no command may break key %q of %s", phrase.Key(e.Key), phrase.Region(e.Region)),
			ob.eventNow("%s found that %s", phrase.Store(e.Store), e.Reason))
	})
}
