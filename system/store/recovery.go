package store

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/raft"
)

// A store takes part in two kinds of disaster recovery. It keeps a checkpoint from which PD can be
// rebuilt, and it is a participant in the two-phase commit that removes failed stores; see package
// system/recovery. The transitions of that protocol are:
//
//	serving   -> suspended  a report is requested for a new attempt
//	suspended -> prepared   the attempt's plan arrives
//	prepared  -> serving    a checkpoint shows that PD committed the attempt (recovery_execute.go)
//	suspended -> serving    PD reports that the attempt was aborted, also if the plan was prepared
//	any       -> removed    a checkpoint lists the store as removed
//
// All states survive a restart. A suspended store does not change its replicas, so that the plan
// still fits them when it is executed. A removed store behaves like a suspended one, permanently.

// ErrRemoved indicates that the store was removed as failed, so that its data is obsolete.
var ErrRemoved = errors.New("this store was removed from the cluster as failed, and its replicas were replaced: " +
	"start a store with an unused ID and an empty data directory instead")

const (
	// logicalBits is the width of a timestamp's logical part.
	logicalBits = 18
	// timestampStep is the time, in milliseconds, by which the stored timestamp bound exceeds the
	// timestamp that raised it. The bound is therefore written at most once per step.
	timestampStep = 5_000
	// physicalYear2200 is the physical part of a timestamp in the year 2200. Higher timestamps were
	// not allocated by PD, but made up by clients. Earlier builds have let those into logs.
	physicalYear2200 = 7_258_118_400_000
)

// recovery holds the store's state for disaster recovery.
type recovery struct {
	*shared
	// state equals the record on the disk, including this turn's batch.
	state *ordealpb.StoreRecoveryState
	// removed is true if the checkpoint in state lists this store as removed.
	removed bool
	// durableBound is the last result of timestampBound that is known to be durable.
	durableBound uint64 `restart:"volatile"`
	// querying is true while a request for the outcome of the attempt is outstanding.
	querying bool `restart:"volatile"`
}

// load reads the state from the disk. It returns an error that wraps ErrRemoved if the store was
// removed.
func (s *recovery) load() error {
	raw, _ := s.eng.Get(engine.StoreRecoveryKey()) // a missing key decodes as the zero state
	s.state = wire.MustDecode[ordealpb.StoreRecoveryState](raw)
	if s.isRemovedIn(s.state.GetCheckpoint()) {
		return fmt.Errorf("store %d: %w", s.cfg.StoreID, ErrRemoved)
	}
	s.durableBound = s.timestampBound()
	s.store().adoptSettings(s.state.GetCheckpoint(), nil)
	return nil
}

// save adds the state to the current batch.
func (s *recovery) save() { s.batch.Put(engine.StoreRecoveryKey(), wire.Marshal(s.state)) }

// saveDurably is like save, but also requests a sync.
func (s *recovery) saveDurably() {
	s.save()
	bound := s.timestampBound()
	s.turn.whenDurable(func() { s.durableBound = bound })
}

// isRemovedIn reports whether a checkpoint lists this store as removed. c may be nil.
func (s *recovery) isRemovedIn(c *ordealpb.PDCheckpoint) bool {
	return slices.Contains(c.GetRecovery().GetRemovedStores(), s.cfg.StoreID)
}

// generation returns the last committed attempt that this store knows of, or 0.
func (s *recovery) generation() uint64 { return s.state.GetCheckpoint().GetRecovery().GetGeneration() }

// attempt returns the attempt for which the store is suspended, or 0.
func (s *recovery) attempt() uint64 { return s.state.GetAttempt() }

// Removed reports whether the store has learned that it was removed as failed.
func (s *Store) Removed() bool { return s.recovery.removed }

// isSuspended reports whether the store must leave its replicas alone.
func (s *recovery) isSuspended() bool { return s.state.GetAttempt() != 0 || s.removed }

// acceptsPacket reports whether the store may handle the messages that another store sent in pkt.
// A packet of an earlier generation may be from a removed store, or concern a region that has
// ended.
func (s *recovery) acceptsPacket(pkt *ordealpb.StorePacket) bool {
	return !s.isSuspended() && pkt.GetGeneration() == s.generation()
}

// observeTimestamp raises the stored timestamp bound above ts, in the batch that writes ts. A
// rebuilt PD thus exceeds the timestamps in the data, even if no checkpoint covers them.
func (s *recovery) observeTimestamp(ts uint64) {
	physical := ts >> logicalBits
	if physical >= s.state.GetTimestampBound() && physical < physicalYear2200 {
		s.state.TimestampBound = physical + timestampStep
		s.save()
	}
}

// timestampBound returns the bound, in milliseconds, that the store would report to a rebuilt PD.
func (s *recovery) timestampBound() uint64 {
	return max(s.state.GetCheckpoint().GetTimestampBound(), s.state.GetTimestampBound())
}

// covers reports whether a rebuilt PD would start above ts, even after a power loss of this store. That
// includes the timestamps that the store may presume valid because of ts.
func (s *recovery) covers(ts uint64) bool {
	return ts>>logicalBits+uint64(aheadMax.Milliseconds()) < s.durableBound+wire.RebuildTimeGap
}

// checkpointFor returns the checkpoint to attach to a request to PD. A registration carries the
// whole checkpoint, from which PD can be rebuilt. Any other request carries only its index.
func (s *recovery) checkpointFor(req *ordealpb.PDRequest) *ordealpb.PDCheckpoint {
	have := s.state.GetCheckpoint()
	if req.GetPutStore() == nil || have == nil {
		return &ordealpb.PDCheckpoint{Index: have.GetIndex()}
	}
	report := proto.CloneOf(have)
	report.TimestampBound = s.timestampBound()
	return report
}

// onCheckpoint adopts a checkpoint from PD if it is newer than the stored one. c may be nil.
func (s *recovery) onCheckpoint(c *ordealpb.PDCheckpoint) {
	old := s.state.GetCheckpoint()
	if s.removed || !s.store().isAdmitted() || !wire.IsNewerCheckpoint(c, old) {
		return
	}
	s.state.Checkpoint = c
	s.store().adoptSettings(c, old)
	event.Publish(&s.cfg.Events.CheckpointAdopted, event.CheckpointAdopted{
		Store:      s.id(),
		Checkpoint: c,
		Tick:       s.ticks,
	})
	switch {
	case s.isRemovedIn(c):
		s.removed = true
		s.pd.failAllCalls()
		s.turn.whenDurable(func() { event.Publish(&s.cfg.Events.StoreRemoved, event.StoreRemoved{Store: s.id()}) })
	case s.state.GetPlan() != nil && s.state.GetAttempt() == s.generation():
		s.execute(s.state.GetPlan())
	}
	if !s.removed && c.GetRebuiltAt() != old.GetRebuiltAt() {
		s.pd.reportAllRegions()
	}
	s.saveDurably()
}

// intercept handles a request that belongs to a recovery, or that a suspended store must reject. It
// reports whether it has responded.
func (s *recovery) intercept(req *request, ctx *kvrpcpb.Context) bool {
	report := req.body.GetAdmin().GetReportReplicas()
	plan := req.body.GetAdmin().GetPrepareRecovery()
	if report == nil && plan == nil && !s.isSuspended() {
		return false
	}

	var resp *ordealpb.AdminResponse
	var err error
	to := ctx.GetPeer().GetStoreId()
	switch {
	case to != s.cfg.StoreID || s.removed:
		err = regionError{err: region.StoreNotMatch(to, s.cfg.StoreID)}
	case report != nil:
		resp, err = s.report(report)
	case plan != nil:
		resp, err = s.prepare(plan)
	default:
		err = errBusy("the store is suspended while failed stores are removed")
	}

	if retryable, ok := errors.AsType[regionError](err); ok {
		s.ops.replyError(req, nil, retryable.err)
		return true
	}
	if err != nil {
		resp = &ordealpb.AdminResponse{Error: err.Error()}
	}
	s.ops.reply(req, wire.Wrap(&ordealpb.Response{}, resp))
	return true
}

// errBusy returns the error for a request that the caller should repeat.
func errBusy(reason string) error {
	return regionError{err: region.BusyWithBackoff(reason, storeBackoff)}
}

// suspend suspends the store for an attempt. It returns a retryable error until the replicas have
// stopped changing and are durable, so that a restart finds them in the same state.
func (s *recovery) suspend(attempt uint64) error {
	current := s.state.GetAttempt()
	switch {
	case attempt <= s.generation() || attempt < current:
		return fmt.Errorf("attempt %d has ended", attempt)
	case current == 0:
		s.state.Attempt = attempt
		s.save()
		s.pd.failAllCalls() // their responses could split or destroy replicas
		event.Publish(&s.cfg.Events.Suspended, event.Suspended{Store: s.id(), Attempt: attempt})
	case current < attempt:
		return errBusy("the store has yet to learn the outcome of an earlier attempt from PD")
	}
	if settled := s.turn.settle(); !settled {
		return errBusy("the store has yet to finish and sync its work")
	}
	return nil
}

// prepare stores the plan of the attempt for which the store is suspended. It returns a retryable
// error until the plan is durable.
func (s *recovery) prepare(plan *ordealpb.RecoveryPlan) (*ordealpb.AdminResponse, error) {
	if plan.GetAttempt() == 0 || plan.GetAttempt() != s.state.GetAttempt() {
		return nil, fmt.Errorf("the store is not suspended for attempt %d", plan.GetAttempt())
	}
	if s.state.GetPlan() == nil {
		if err := s.validate(plan); err != nil {
			return nil, fmt.Errorf("invalid plan: %w", err)
		}
		s.state.Plan = proto.CloneOf(plan)
		s.save()
		event.Publish(&s.cfg.Events.PlanPrepared, event.PlanPrepared{Store: s.id(), Plan: s.state.GetPlan()})
	}
	if settled := s.turn.settle(); !settled {
		return nil, errBusy("the store has yet to sync the plan")
	}
	return &ordealpb.AdminResponse{}, nil
}

// onSuspendedTick replaces onTick while the store is suspended. It keeps the store in contact with
// PD, and queries the outcome of the attempt.
func (s *recovery) onSuspendedTick() {
	if s.removed {
		return
	}
	s.out.After(s.cfg.TickInterval, tokenTick)
	s.ticks++
	s.pd.tick()
	if s.querying {
		return
	}

	attempt := s.state.GetAttempt()
	onResponse := func(resp *ordealpb.PDResponse) {
		s.querying = false
		if attempt == s.state.GetAttempt() && isAborted(attempt, resp.GetRecovery()) {
			s.resume(nil)
		}
	}
	req := &ordealpb.RecoveryRequest{Header: s.pd.header()}
	s.querying = s.pd.call(0, req, onResponse, func() { s.querying = false })
}

// isAborted reports whether PD's response proves that an attempt, which began before the request
// was sent, can never be committed.
func isAborted(attempt uint64, resp *ordealpb.RecoveryResponse) bool {
	if resp == nil || resp.GetHeader().GetError() != nil || resp.GetRebuilding() {
		return false
	}
	return resp.GetAttempt() != attempt && resp.GetRecord().GetGeneration() != attempt
}

// resume ends the suspension. executed is the plan that was executed, or nil.
func (s *recovery) resume(executed *ordealpb.RecoveryPlan) {
	event.Publish(&s.cfg.Events.Resumed, event.Resumed{Store: s.id(), Attempt: s.state.GetAttempt(), Plan: executed})
	s.state.Attempt = 0
	s.state.Plan = nil
	s.saveDurably()
	for _, p := range s.sortedPeers {
		if p.hibernation.isHibernating() {
			s.hibernator.wakeLater(p) // it has missed the messages that would have woken it
		} else {
			s.store().markReady(p)
		}
	}
}

// report returns one page of the store's replicas, after suspending the store if req names an
// attempt. The replicas are in order of region ID, starting at FirstRegionId. A page ends with the
// replica that exceeds the size limit, and its NextRegionId is 0 if it is the last.
func (s *recovery) report(req *ordealpb.ReportReplicasRequest) (*ordealpb.AdminResponse, error) {
	if attempt := req.GetAttempt(); attempt != 0 {
		if err := s.suspend(attempt); err != nil {
			return nil, err
		}
	}
	// Tombstones are reported too, so the IDs come from both tables.
	live := slices.Sorted(maps.Keys(s.peers))
	destroyed := slices.Sorted(maps.Keys(s.tombstones))
	ids := xslices.SortedSet(slices.Concat(live, destroyed))
	first, _ := slices.BinarySearch(ids, req.GetFirstRegionId())

	page := &ordealpb.ReplicaReports{Generation: s.generation()}
	carried := s.carriedEntries(live)
	size := uint64(0)
	for _, id := range ids[first:] {
		if size > min(req.GetBytesMax(), packetMax) {
			page.NextRegionId = id
			break
		}
		replica := s.reportReplica(id, carried[id])
		page.Replicas = append(page.Replicas, replica)
		size += uint64(wire.Size(replica))
	}
	return &ordealpb.AdminResponse{ReplicaReports: page}, nil
}

// reportReplica describes the local replica of a region, or the tombstone that it has left. Its
// log includes the carried entries, which the replica would apply as the source of a new region.
func (s *recovery) reportReplica(id uint64, carried []*raft.Entry) *ordealpb.ReplicaReport {
	r := &ordealpb.ReplicaReport{Region: &metapb.Region{Id: id}, DestroyedPeerId: s.tombstones[id]}
	if q := s.quarantines.find(id); q != nil {
		r.Region = q.region
		r.Quarantined = true
	}
	p := s.peers[id]
	if p == nil {
		return r
	}
	r.Region = p.lastKnownRegion()
	r.PeerId = p.meta.GetId()
	if !p.initialized() {
		return r
	}
	r.Applied = &ordealpb.LogPosition{Index: p.applied.Index, Term: p.applied.Term}
	r.Merging = p.isMerging()

	// Unapplied holds the last position of each term among the unapplied entries.
	future := s.store().project(p)
	for _, e := range extendLog(p.applied.Index, p.unappliedEntries(), carried) {
		if n := len(r.Unapplied); n == 0 || r.Unapplied[n-1].GetTerm() != e.GetTerm() {
			r.Unapplied = append(r.Unapplied, &ordealpb.LogPosition{Term: e.GetTerm()})
		}
		r.Unapplied[len(r.Unapplied)-1].Index = e.GetIndex()

		admin := future.advance(e).GetAdmin()
		if admin.GetPrepareMerge() != nil || admin.GetCommitMerge() != nil {
			r.Merging = true
		}
		if raft.IsConfChange(e) {
			r.PendingConfigurations = append(r.PendingConfigurations, future.region)
		}
	}
	return r
}

// unappliedEntries returns the entries after the applied index, whether or not they are committed.
func (p *peer) unappliedEntries() []*raft.Entry {
	entries, _ := p.group.Entries(p.applied.Index, p.group.LastIndex()) // only applied entries are compacted
	return entries
}
