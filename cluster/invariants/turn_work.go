package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/world"
)

var checkTurnWork = newCheck("reads hold up a turn",
	"The scans and batch gets of a turn stop at its budget of work, however little they return.")

// readsPerKeyMax bounds the records that a read needs to finish a key and to find the next one.
const readsPerKeyMax = 32

func init() { register(watchTurnWork) }

// watchTurnWork checks the work of each turn's reads. Simulated reads take no time, so
// clients would never notice a long turn.
func watchTurnWork(ob *Observer) {
	reads := map[world.NodeID]int{} // of each store's current turn
	event.On(&ob.Loaded, func(e event.Loaded) { delete(reads, e.Store) })
	event.On(&ob.TurnEnded, func(e event.TurnEnded) { delete(reads, e.Store) })
	event.On(&ob.Scanned, func(e event.Scanned) {
		ob.countCheck(checkTurnWork)
		earlier := reads[e.Store]
		reads[e.Store] += e.Reads
		if earlier >= e.Budget || (e.Resumable && e.Reads > e.Budget+readsPerKeyMax) {
			ob.fail(checkTurnWork,
				untimedEvent("%s may read %d records per turn, and had read %d",
					phrase.Store(e.Store), e.Budget, earlier),
				ob.eventNow("one request then read %d records of %s", e.Reads, phrase.Region(e.Region)))
		}
	})
}
