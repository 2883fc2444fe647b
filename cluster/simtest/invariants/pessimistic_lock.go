package invariants

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/phrase"
	"ordeal/system/mvcc"
)

var checkLockConflict = newCheck("pessimistic lock despite a conflict",
	"Unless it is forced, a pessimistic lock fails if its key was committed after its for_update_ts.")

func init() { register(watchPessimisticLocks) }

// watchPessimisticLocks compares the first successful lock request of each entry with the tracked
// state of its keys.
func watchPessimisticLocks(ob *Observer) {
	checked := map[uint64]uint64{} // the index of the last checked entry, by region
	event.On(&ob.TxnApplied, func(e event.TxnApplied) {
		resp, ok := e.Response.(*kvrpcpb.PessimisticLockResponse)
		// Only the first store to apply an entry has the tracked state.
		if !ok || len(resp.GetErrors()) > 0 || e.Index <= checked[e.Region] {
			return
		}
		checked[e.Region] = e.Index
		req := e.Request.(*kvrpcpb.PessimisticLockRequest)
		forced := req.GetWakeUpMode() == kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock
		if forced || ob.region(e.Region).data.lost {
			return
		}

		ob.countCheck(checkLockConflict)
		for _, key := range mvcc.Keys(req) {
			state, _ := ob.pairs.Get(string(mvcc.Encode(key)) + stateSuffix)
			if commit := decodeState(state.value).GetCommitTs(); commit > req.GetForUpdateTs() {
				ob.fail(checkLockConflict,
					untimedEvent("key %q was committed at timestamp %d", phrase.Key(key), commit),
					ob.eventNow("entry %d of %s locked it as of timestamp %d",
						e.Index, phrase.Region(e.Region), req.GetForUpdateTs()))
			}
		}
	})
}
