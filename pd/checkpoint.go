package pd

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
)

// Every store keeps a checkpoint: a recent copy of the state that PD cannot learn from heartbeats.
// Each request of a store names the checkpoint that the store has, and the response carries the
// current one if that differs. Checkpoints serve two purposes. PD can be rebuilt from them
// (rebuild.go), and they notify stores of a committed recovery (recovery.go).
//
// A checkpoint holds only applied state. Its bounds lag behind the reservations by up to the steps
// below, so that stores need not write a checkpoint for every reservation.

const (
	// checkpointIDStep is the number of reserved IDs that causes a new checkpoint.
	checkpointIDStep = 1_000
	// checkpointTimeStep is the reserved time, in milliseconds, that causes a new checkpoint.
	checkpointTimeStep = 5_000
)

// uncopiedKeys are the keys that PDCheckpoint.state omits, in addition to the regions. A rebuilt PD
// has its own values for them.
var uncopiedKeys = []string{keyClusterID, keyMembers, keyIDs, keyTSO}

// checkpoints is a leader's state for making checkpoints.
type checkpoints struct {
	// current is the latest checkpoint, or nil before the first.
	current *ordealpb.PDCheckpoint
	// rebuiltAt is the value of keyRebuiltAt, or 0 if PD was never rebuilt.
	rebuiltAt uint64
	// checkedIndex is the applied index at which current was last found to be up to date.
	checkedIndex uint64
	// overtakenRound is the first ReadIndex round after a store named a checkpoint beyond the
	// applied index, or 0 if no store has.
	overtakenRound uint64
}

// checkNotOvertaken returns a retryable error once any store has reported a checkpoint beyond this
// leader's applied index. Requests that list members or stores are exempt.
//
// Such a report has two possible causes: this leader was deposed, or the log has lost committed
// entries because members have voted with empty or restored disks. [Member.Outdated] distinguishes
// them. A PD that has lost entries would allocate duplicate IDs and timestamps. Refused requests
// write nothing, so its log cannot catch up with the checkpoint and hide the loss.
func (m *Member) checkNotOvertaken(req *ordealpb.PDRequest) error {
	c := &m.checkpoints
	if c.overtakenRound == 0 && req.GetCheckpoint().GetIndex() > m.rep.applied.Index {
		c.overtakenRound = m.outbox.rounds + 1
	}
	// Nodes need these requests to find each other.
	if c.overtakenRound == 0 || req.GetGetMembers() != nil || req.GetGetAllStores() != nil {
		return nil
	}
	return requestErrorf(pdpb.ErrorType_UNKNOWN,
		"the placement driver has lost data that the stores have seen, "+
			"and must be rebuilt; see `ordeal ctl doctor`")
}

// Outdated reports whether the stores have seen a later state of PD than this leader has, although
// a quorum has since confirmed its leadership. Such a PD serves no requests, and must be rebuilt.
func (m *Member) Outdated() bool {
	round := m.checkpoints.overtakenRound
	return round != 0 && m.rep.confirmedRound >= round
}

// newerCheckpoint returns the current checkpoint if req is from a store that has another one, and
// nil otherwise.
func (m *Member) newerCheckpoint(req *ordealpb.PDRequest) *ordealpb.PDCheckpoint {
	if req.GetCheckpoint() == nil || m.rebuild != nil {
		return nil
	}
	c := &m.checkpoints
	if c.checkedIndex != m.rep.applied.Index {
		c.checkedIndex = m.rep.applied.Index
		next := m.readCheckpoint()
		if c.current == nil || isWorthSaving(c.current, next) {
			c.current = next
		}
	}
	if req.GetCheckpoint().GetIndex() == c.current.GetIndex() {
		return nil
	}
	return c.current
}

// isWorthSaving reports whether next differs enough from before that stores must save it.
func isWorthSaving(before, next *ordealpb.PDCheckpoint) bool {
	return next.GetIdBound() >= before.GetIdBound()+checkpointIDStep ||
		next.GetTimestampBound() >= before.GetTimestampBound()+checkpointTimeStep ||
		!proto.Equal(next.GetState(), before.GetState())
}

// readCheckpoint returns a checkpoint of the applied state.
func (m *Member) readCheckpoint() *ordealpb.PDCheckpoint {
	c := &ordealpb.PDCheckpoint{
		Index:     m.rep.applied.Index,
		RebuiltAt: m.checkpoints.rebuiltAt,
		State:     &ordealpb.PDWrites{},
	}
	c.IdBound, _ = m.loadLimit(keyIDs, "ID")
	c.TimestampBound, _ = m.loadLimit(keyTSO, "timestamp")
	raw, _ := m.rep.eng.Get(engine.PDKey(keyRecovery)) // a missing key decodes as the zero record
	c.Recovery = wire.MustDecode[ordealpb.RecoveryRecord](raw)

	add := func(key, value []byte) bool {
		isKey := func(name string) bool { return slices.Equal(key, engine.PDKey(name)) }
		if !slices.ContainsFunc(uncopiedKeys, isKey) {
			c.State.Writes = append(c.State.Writes, cloneAsWrite(key, value))
		}
		return true
	}
	// Skip the regions, which a rebuilt PD learns from heartbeats.
	start, end := engine.PDRange("")
	regionsStart, regionsEnd := engine.PDRange(prefixRegion)
	m.rep.eng.Scan(start, regionsStart, add)
	m.rep.eng.Scan(regionsEnd, end, add)
	return c
}
