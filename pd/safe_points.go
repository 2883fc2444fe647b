package pd

import (
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/engine"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/wire"
)

const (
	// keySafePoints is the key of the safe points. There, ttl_seconds of a barrier is the second at which it ends.
	keySafePoints = "safe-points"
	// gcBarriersMax is how many barriers there may be.
	gcBarriersMax = 1024
)

func (m *Member) loadSafePoints() error {
	m.safePoints = &pdpb.GCState{}
	if raw, ok := m.rep.eng.Get(engine.PDKey(keySafePoints)); ok {
		if err := proto.Unmarshal(raw, m.safePoints); err != nil {
			return fmt.Errorf("safe points: %w", err)
		}
	}
	return nil
}

// raiseSafePoints returns the safe points after they were raised. That of GC stays behind that of transactions, which may
// still read what is before it, and no barrier is passed.
func (m *Member) raiseSafePoints(req *ordealpb.SafePointsRequest) (*pdpb.GetGCStateResponse, error) {
	old, second := m.safePoints, int64(time.Duration(m.now.Add(m.cfg.Began))/time.Second)
	begun := second + 1 // a barrier stands for its whole time, so the current second does not count
	now := &pdpb.GCState{TxnSafePoint: old.GetTxnSafePoint()}
	most := uint64(math.MaxUint64)
	for _, b := range old.GetGcBarriers() {
		if b.GetTtlSeconds() > second && b.GetBarrierId() != req.GetBarrier().GetBarrierId() {
			now.GcBarriers = append(now.GcBarriers, b)
			most = min(most, b.GetBarrierTs())
		}
	}
	if b := req.GetBarrier(); b.GetTtlSeconds() > 0 {
		if b.GetBarrierTs() < old.GetTxnSafePoint() || len(now.GetGcBarriers()) >= gcBarriersMax {
			return nil, requestErrorf(pdpb.ErrorType_INVALID_VALUE, "barrier %s at %d: want it at or above the safe point %d, "+
				"and at most %d barriers", b.GetBarrierId(), b.GetBarrierTs(), old.GetTxnSafePoint(), gcBarriersMax)
		}
		b = proto.CloneOf(b)
		b.TtlSeconds = begun + min(b.GetTtlSeconds(), math.MaxInt64-begun)
		now.GcBarriers = append(now.GcBarriers, b)
		most = min(most, b.GetBarrierTs())
	}
	now.TxnSafePoint = max(now.GetTxnSafePoint(), min(req.GetRaise().GetTxnSafePoint(), most))
	now.GcSafePoint = min(now.GetTxnSafePoint(), max(old.GetGcSafePoint(), req.GetRaise().GetGcSafePoint()))
	if !proto.Equal(old, now) {
		m.safePoints = now
		m.outbox.put(engine.PDKey(keySafePoints), wire.Marshal(now))
	}
	answer := proto.CloneOf(now)
	for _, b := range answer.GetGcBarriers() {
		b.TtlSeconds -= begun
	}
	return &pdpb.GetGCStateResponse{GcState: answer}, nil
}
