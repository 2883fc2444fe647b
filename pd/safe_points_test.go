package pd

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/pd/internal/pdtest"
)

// startedAnHourAgo sets the clock so that small timestamps lie in the past.
func startedAnHourAgo(c *Config) { c.ClockOrigin = time.Hour }

func TestSafePointsAreMonotonic(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, startedAnHourAgo)
	type safePoints struct{ txn, gc uint64 }
	raise := func(txn, gc uint64) safePoints {
		now := h.call(&ordealpb.PDRequest{Body: &ordealpb.PDRequest_SafePoints{SafePoints: &ordealpb.SafePointsRequest{
			Raise: &pdpb.GCState{TxnSafePoint: txn, GcSafePoint: gc},
		}}}).GetSafePoints().GetGcState()
		return safePoints{txn: now.GetTxnSafePoint(), gc: now.GetGcSafePoint()}
	}
	require.Equal(t, safePoints{txn: 0, gc: 0}, raise(0, 0))
	require.Equal(t, safePoints{txn: 10, gc: 0}, raise(10, 0))
	require.Equal(t, safePoints{txn: 10, gc: 10}, raise(5, 20),
		"the GC safe point must not exceed the transaction safe point")
	h.crash(0)
	require.Equal(t, safePoints{txn: 10, gc: 10}, raise(0, 0))
}

// TestGCBarriersLimitSafePoints checks that the safe points stop at the lowest barrier, even after
// a restart, until that barrier is removed.
func TestGCBarriersLimitSafePoints(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, startedAnHourAgo)
	newRequest := func(req *ordealpb.SafePointsRequest) *ordealpb.PDRequest {
		return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_SafePoints{SafePoints: req}}
	}
	raise := func(ts uint64) uint64 {
		now := h.call(newRequest(&ordealpb.SafePointsRequest{Raise: &pdpb.GCState{TxnSafePoint: ts, GcSafePoint: ts}}))
		return now.GetSafePoints().GetGcState().GetGcSafePoint()
	}
	for id, ts := range map[string]uint64{"backup": 20, "other": 30} {
		h.call(newRequest(&ordealpb.SafePointsRequest{Barrier: &pdpb.GCBarrierInfo{
			BarrierId:  id,
			BarrierTs:  ts,
			TtlSeconds: math.MaxInt64,
		}}))
	}
	require.EqualValues(t, 10, raise(10))
	require.EqualValues(t, 20, raise(100))

	// A barrier must not be below the safe point, and must have an ID.
	requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, newRequest(&ordealpb.SafePointsRequest{
		Barrier: &pdpb.GCBarrierInfo{BarrierId: "late", BarrierTs: 19, TtlSeconds: 100},
	}))
	requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, newRequest(&ordealpb.SafePointsRequest{
		Barrier: &pdpb.GCBarrierInfo{BarrierTs: 25, TtlSeconds: 100},
	}))
	h.crash(0)
	require.EqualValues(t, 20, raise(100))

	// A request with only an ID removes the barrier.
	h.call(newRequest(&ordealpb.SafePointsRequest{Barrier: &pdpb.GCBarrierInfo{BarrierId: "backup"}}))
	require.EqualValues(t, 30, raise(100))
}

func TestStoresMustShareOneAPI(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	txn := func(id uint64) *metapb.Store {
		s := pdtest.Store(id)
		s.Labels = append(s.Labels, &metapb.StoreLabel{Key: region.APILabel, Value: region.APITxn})
		return s
	}
	h.call(putStoreAs(txn(1)))
	h.call(putStoreAs(txn(2)))
	requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, putStore(3))
}

func TestFutureSafePointsAreRejected(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, startedAnHourAgo)
	requests := func(ts uint64) (all []*ordealpb.PDRequest) {
		for _, req := range []*ordealpb.SafePointsRequest{
			{Barrier: &pdpb.GCBarrierInfo{BarrierId: "backup", BarrierTs: ts, TtlSeconds: 100}},
			{Raise: &pdpb.GCState{TxnSafePoint: ts}},
			{Raise: &pdpb.GCState{GcSafePoint: ts}},
		} {
			all = append(all, &ordealpb.PDRequest{Body: &ordealpb.PDRequest_SafePoints{SafePoints: req}})
		}
		return all
	}
	now := uint64(time.Hour.Milliseconds()) << logicalBits

	// The present is accepted, although no client has requested a timestamp yet.
	for _, req := range requests(now) {
		require.Nil(t, h.call(req).GetSafePoints().GetHeader().GetError())
	}
	for _, req := range append(requests(now+1000<<logicalBits), requests(math.MaxUint64)...) {
		requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, req)
	}
	state := h.call(requests(0)[1]).GetSafePoints().GetGcState()
	require.Equal(t, now, state.GetTxnSafePoint())
	require.Equal(t, now, state.GetGcSafePoint())
}

// TestSafePointJustAhead follows client-go's TestSafepoint, which adds 10 to a timestamp.
func TestSafePointJustAhead(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t, startedAnHourAgo)
	timestamp := func() uint64 {
		got := h.call(&ordealpb.PDRequest{Body: &ordealpb.PDRequest_Tso{Tso: &pdpb.TsoRequest{}}}).GetTso().GetTimestamp()
		return uint64(got.GetPhysical()<<logicalBits + got.GetLogical())
	}
	ahead := timestamp() + 10
	raise := &ordealpb.SafePointsRequest{Raise: &pdpb.GCState{TxnSafePoint: ahead}}
	got := h.call(&ordealpb.PDRequest{Body: &ordealpb.PDRequest_SafePoints{SafePoints: raise}})
	require.Equal(t, ahead, got.GetSafePoints().GetGcState().GetTxnSafePoint())
	require.Greater(t, timestamp(), ahead, "new transactions must start after the safe point")
}
