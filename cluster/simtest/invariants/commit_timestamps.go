package invariants

import (
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/codec"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/phrase"
	"ordeal/system/mvcc"
)

var checkCommitReached = newCheck("commit acknowledged ahead of PD",
	"A store reveals a commit timestamp only once PD can no longer allocate a lower one.")

var (
	packetPDField    = fieldNumber(&ordealpb.StorePacket{}, "pd")
	tsoResponseField = fieldNumber(&ordealpb.PDResponse{}, "tso")
)

func init() { register(watchCommitTimestamps) }

// watchCommitTimestamps compares the commit timestamps in the responses of stores with the
// timestamps that PD has sent. A transaction that starts below an acknowledged commit misses it.
func watchCommitTimestamps(ob *Observer) {
	event.On(&ob.MessageDeparted, func(e event.MessageDeparted) {
		if ob.parent != nil { // ob watches PD
			ob.parent.allocated = max(ob.parent.allocated, allocatedTimestamp(e))
		}
	})
	event.On(&ob.TxnReplied, func(e event.TxnReplied) {
		commit := revealedCommit(e)
		if commit == 0 {
			return
		}
		ob.countCheck(checkCommitReached)
		// Generated calls may invent their own commit timestamps.
		if ob.isAheadOfPD(commit-1) && !slices.ContainsFunc(mvcc.Keys(e.Request), isGeneratedKey) {
			ob.fail(checkCommitReached,
				untimedEvent("the highest timestamp that PD had sent was %d", ob.allocated),
				ob.eventNow("%s sent a %T with the commit timestamp %d", phrase.Store(e.Store), e.Response, commit))
		}
	})
}

// allocatedTimestamp returns the timestamp in a message from PD to a client or a store, or 0.
func allocatedTimestamp(e event.MessageDeparted) uint64 {
	var resp []byte
	switch e.Format {
	case event.FormatPDResponse:
		resp = e.Payload
	case event.FormatStorePacket:
		resp = codec.FindField(e.Payload, packetPDField).Content
	}
	content := codec.FindField(resp, tsoResponseField).Content
	if content == nil {
		return 0
	}
	ts := decode[pdpb.TsoResponse](content).GetTimestamp()
	return uint64(ts.GetPhysical()<<logicalBits + ts.GetLogical())
}

// isAheadOfPD reports whether ts exceeds all timestamps that PD has sent, if any are known.
func (ob *Observer) isAheadOfPD(ts uint64) bool { return ob.allocated != 0 && ts > ob.allocated }

// revealedCommit returns the highest timestamp at which a response may let a client consider its
// transaction committed, or 0.
func revealedCommit(e event.TxnReplied) (ts uint64) {
	switch r := e.Response.(type) {
	case *kvrpcpb.PrewriteResponse:
		ts = max(r.GetOnePcCommitTs(), r.GetMinCommitTs())
	case *kvrpcpb.CommitResponse:
		ts = r.GetCommitVersion()
	case *kvrpcpb.CheckSecondaryLocksResponse:
		ts = r.GetCommitTs()
		for _, lock := range r.GetLocks() {
			ts = max(ts, lock.GetMinCommitTs())
		}
	}
	return ts
}
