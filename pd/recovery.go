package pd

import (
	"slices"
	"time"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/pd/core"
	"ordeal/world"
)

// PD decides the outcome of each attempt to remove failed stores, as the coordinator's log does in
// two-phase commit; package system/recovery describes the whole procedure. A running attempt exists
// only in the leader's memory. It is aborted, without any write, when it times out, when another
// attempt begins, or when the leader changes. A commit is one log entry, which records the attempt
// and turns the failed stores into tombstones.

// RecoveryTimeout bounds the time from the beginning of an attempt to its commit. If the caller is
// interrupted, the stores stay suspended for that long.
const RecoveryTimeout = 15 * time.Second

// recoveryState is the leader's state for removing failed stores.
type recoveryState struct {
	// record describes the last committed attempt.
	record *ordealpb.RecoveryRecord
	// attempt is the running attempt, or 0.
	attempt uint64 `restart:"volatile"`
	// failed lists the stores that the running attempt removes.
	failed []uint64 `restart:"volatile"`
	// deadline is the time at which the running attempt is aborted.
	deadline world.Time `restart:"volatile"`
}

// loadRecovery reads the record of the last committed attempt.
func (m *Member) loadRecovery() {
	raw, _ := m.rep.eng.Get(engine.PDKey(keyRecovery)) // a missing key decodes as the zero record
	m.recovery.record = wire.MustDecode[ordealpb.RecoveryRecord](raw)
}

// handleRecovery performs the requested step, if any, and returns the resulting state.
func (m *Member) handleRecovery(req *ordealpb.RecoveryRequest) (*ordealpb.RecoveryResponse, error) {
	r := &m.recovery
	if m.now >= r.deadline {
		r.attempt = 0
	}
	var err error
	switch step := req.GetStep().(type) {
	case *ordealpb.RecoveryRequest_Check:
		err = m.checkFailed(step.Check.GetIds())
	case *ordealpb.RecoveryRequest_Begin:
		err = m.beginRecovery(step.Begin.GetIds())
	case *ordealpb.RecoveryRequest_Commit:
		err = m.commitRecovery(step.Commit)
	case *ordealpb.RecoveryRequest_Abort:
		if step.Abort == r.attempt {
			r.attempt = 0
		}
	}
	return &ordealpb.RecoveryResponse{
		Attempt:    r.attempt,
		Record:     r.record,
		Rebuilding: m.rebuild != nil,
	}, err
}

// checkFailed returns an error unless all the given stores are known and have stopped, and another
// store remains. The error for a recent heartbeat is retryable, since the store may have just
// failed.
func (m *Member) checkFailed(failed []uint64) error {
	if len(failed) == 0 {
		return requestErrorf(pdpb.ErrorType_INVALID_VALUE, "no failed store was named")
	}
	for _, id := range failed {
		s, known := m.cluster.Store(id, m.now)
		switch {
		case !known:
			return requestErrorf(pdpb.ErrorType_ENTRY_NOT_FOUND, "store %d not found", id)
		case s.State != core.StoreTombstone && !m.cluster.IsSilent(id, m.now):
			return requestErrorf(pdpb.ErrorType_UNKNOWN,
				"store %d may be alive: it must send no heartbeat for %v", id, m.cfg.StoreDisconnectAfter)
		}
	}
	if len(m.survivors(failed)) == 0 {
		return requestErrorf(pdpb.ErrorType_INVALID_VALUE,
			"no store would remain: start a store with a new ID first")
	}
	return nil
}

// survivors returns the sorted IDs of the stores that are neither failed nor tombstones.
func (m *Member) survivors(failed []uint64) []uint64 {
	var ids []uint64
	for _, s := range m.cluster.Stores(m.now) {
		if s.State != core.StoreTombstone && !slices.Contains(failed, s.ID()) {
			ids = append(ids, s.ID())
		}
	}
	return ids
}

// beginRecovery starts an attempt. While PD is being rebuilt, it only stops waiting for the failed
// stores, and returns a retryable error.
func (m *Member) beginRecovery(failed []uint64) error {
	if err := m.checkFailed(failed); err != nil {
		return err
	}
	if m.rebuild != nil {
		m.rebuild.failed = failed
		return m.rebuildingError()
	}
	m.recovery.attempt = m.ids.allocate(1, m.saveIDs)
	m.recovery.failed = failed
	m.recovery.deadline = m.now.Add(RecoveryTimeout)
	return nil
}

// commitRecovery commits the running attempt. It is idempotent.
func (m *Member) commitRecovery(c *ordealpb.RecoveryCommit) error {
	r := &m.recovery
	if c.GetAttempt() != 0 && c.GetAttempt() == r.record.GetGeneration() {
		// The caller retries because the response was lost.
		return nil
	}
	if r.attempt == 0 || c.GetAttempt() != r.attempt {
		return requestErrorf(pdpb.ErrorType_INVALID_VALUE,
			"attempt %d has timed out, or was ended by another attempt or a change of PD's leader",
			c.GetAttempt())
	}
	if err := m.checkFailed(r.failed); err != nil {
		return err
	}
	// A store that has registered meanwhile may have replicas that the plan does not account for.
	if want := m.survivors(r.failed); !slices.Equal(c.GetPreparedStores(), want) {
		return requestErrorf(pdpb.ErrorType_INVALID_VALUE,
			"stores %v have prepared the plan, but the remaining stores are %v",
			c.GetPreparedStores(), want)
	}

	// The record lists every store that did not prepare the plan, including earlier tombstones.
	record := &ordealpb.RecoveryRecord{Generation: r.attempt}
	for _, s := range m.cluster.Stores(m.now) {
		if slices.Contains(c.GetPreparedStores(), s.ID()) {
			continue
		}
		record.RemovedStores = append(record.RemovedStores, s.ID())
		if s.State != core.StoreTombstone {
			m.tombstoneStore(s.Meta)
		}
	}
	m.outbox.put(engine.PDKey(keyRecovery), wire.Marshal(record))
	*r = recoveryState{record: record}
	return nil
}
