package pd

import (
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
)

// gcBarriersMax is the maximum number of GC barriers.
const gcBarriersMax = 1024

// Garbage collection has two safe points. No transaction may read below the transaction safe point,
// and stores may remove the versions that are hidden at the GC safe point. A barrier keeps both
// from passing a timestamp for a limited time, for example while a backup reads at that timestamp.

// SafePoints returns the leader's safe points, or nil if there are none. The caller must not modify
// the result.
func (m *Member) SafePoints() *pdpb.GCState { return m.safePoints }

// advanceSafePoints advances the safe points and returns their new values. The GC safe point never
// exceeds the transaction safe point, since transactions may still read older versions, and neither
// advances past a barrier. A barrier in the request replaces the one with the same ID, or deletes
// it if its TTL is not positive. An invalid barrier or a timestamp in the future is an error, and
// nothing is changed.
func (m *Member) advanceSafePoints(req *ordealpb.SafePointsRequest) (*pdpb.GetGCStateResponse, error) {
	if err := m.checkNotInFuture(req); err != nil {
		return nil, err
	}
	old := m.safePoints
	nowSeconds := int64(time.Duration(m.unixTime()) / time.Second)
	ttlStart := nowSeconds + 1 // exclude the current second, so that a barrier lasts its full TTL
	next := &pdpb.GCState{TxnSafePoint: old.GetTxnSafePoint()}
	limit := uint64(math.MaxUint64) // the timestamp of the lowest barrier

	// Keep the barriers that have not expired and that the request does not replace or delete.
	for _, b := range old.GetGcBarriers() {
		if b.GetTtlSeconds() > nowSeconds && b.GetBarrierId() != req.GetBarrier().GetBarrierId() {
			next.GcBarriers = append(next.GcBarriers, b)
			limit = min(limit, b.GetBarrierTs())
		}
	}
	if b := req.GetBarrier(); b.GetTtlSeconds() > 0 {
		// A barrier without an ID would be deleted by the next request that has no barrier.
		isValid := b.GetBarrierId() != "" && b.GetBarrierTs() >= old.GetTxnSafePoint()
		if !isValid || len(b.GetBarrierId()) > barrierIDBytesMax || len(next.GetGcBarriers()) >= gcBarriersMax {
			return nil, requestErrorf(pdpb.ErrorType_INVALID_VALUE,
				"invalid GC barrier %.80q at %d: it must have an ID of 1 to %d B and be at or above the safe point %d, "+
					"and at most %d barriers may exist",
				b.GetBarrierId(), b.GetBarrierTs(), barrierIDBytesMax, old.GetTxnSafePoint(), gcBarriersMax)
		}
		b = proto.CloneOf(b)
		b.TtlSeconds = ttlStart + min(b.GetTtlSeconds(), math.MaxInt64-ttlStart) // saturates
		next.GcBarriers = append(next.GcBarriers, b)
		limit = min(limit, b.GetBarrierTs())
	}

	allowedTxn := min(req.GetRaise().GetTxnSafePoint(), limit)
	next.TxnSafePoint = max(next.GetTxnSafePoint(), allowedTxn)
	wantedGC := max(old.GetGcSafePoint(), req.GetRaise().GetGcSafePoint())
	next.GcSafePoint = min(next.GetTxnSafePoint(), wantedGC)
	if !proto.Equal(old, next) {
		m.safePoints = next
		m.outbox.put(engine.PDKey(keySafePoints), wire.Marshal(next))
	}

	// The response has remaining lifetimes instead of expiry times.
	result := proto.CloneOf(next)
	for _, b := range result.GetGcBarriers() {
		b.TtlSeconds -= ttlStart
	}
	return &pdpb.GetGCStateResponse{GcState: result}, nil
}

// checkNotInFuture returns an error if req has a timestamp that PD has not allocated. A safe point
// never decreases, so one in the future would fail every transaction until then.
func (m *Member) checkNotInFuture(req *ordealpb.SafePointsRequest) error {
	ts := max(req.GetRaise().GetTxnSafePoint(), req.GetRaise().GetGcSafePoint())
	if b := req.GetBarrier(); b.GetTtlSeconds() > 0 {
		ts = max(ts, b.GetBarrierTs())
	}
	if ts <= m.oracle.last() {
		return nil
	}
	// Clients may derive a past timestamp from a clock, and an idle oracle lags behind the clock.
	m.oracle.allocate(1, m.unixTime(), m.saveTSO)
	// They may also add a little to the logical part of a timestamp. Allocate that one too.
	if last := m.oracle.last(); ts > last && ts-last <= tsoCountMax {
		m.oracle.allocate(int64(ts-last), m.unixTime(), m.saveTSO)
	}
	if last := m.oracle.last(); ts > last {
		return requestErrorf(pdpb.ErrorType_INVALID_VALUE,
			"invalid safe point or GC barrier %d: PD has not allocated that timestamp, its latest is %d",
			ts, last)
	}
	return nil
}
