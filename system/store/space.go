package store

import (
	"math"
	"slices"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/raft"
)

// A store stops adding data before its disk is full, in three steps:
//
//	state      free space below       as a leader       as a follower
//	low        Config.ReserveBytes    rejects new data  reports its state to the leaders
//	full       three quarters of it   the same          drops new data, unless the leader needs it
//	exhausted  half the reserve file  the same          drops all new data
//
// A leader accepts new data only while a quorum has space. One full follower of three therefore
// just falls behind, like a follower that is down, and a leader that is low on space hands over to
// a follower. Once a leader rejects new data, its last entries may still lack a quorum, and would
// block the deletes behind them. It then marks its appends as needed.
//
// Reads, deletes and admin commands are always served.

const (
	// fullQuarters is the part of the reserve, in quarters, below which a store is full.
	fullQuarters = 3
	// backlogDivisor limits the entries that a full follower accepts for a region to
	// 1/backlogDivisor of the reserve, or to one message if that is more.
	backlogDivisor = 8
	// measureDivisor makes a store measure its free space whenever it has committed
	// 1/measureDivisor of the reserve, so that its reaction does not depend on the write rate.
	measureDivisor = 64
	// copiesOnDisk is the number of times that a new value occupies the disk: in the log, and in a
	// table.
	copiesOnDisk = 2
)

// space tracks the free space of this store and of the others.
type space struct {
	*shared
	// measured is the result of the last measurement, in bytes.
	measured uint64 `restart:"volatile"`
	// committed is the number of bytes that were committed since then.
	committed uint64 `restart:"volatile"`
	// scanBudget is the number of bytes that replacesAtLeast may read before the next tick.
	scanBudget int `restart:"volatile"`
	// others holds the stores that have reported a state other than ample, by ID.
	others map[uint64]reportedSpace `restart:"volatile"`
}

// reportedSpace is the state in the latest message of another store.
type reportedSpace struct {
	state ordealpb.DiskState
	// since is the tick of the first of the consecutive messages with that state.
	since uint64
}

// newSpace returns the state of a store that has not measured its disk yet.
func newSpace() space { return space{measured: math.MaxUint64, others: map[uint64]reportedSpace{}} }

// tick resets the scan budget. It measures the free space periodically, because other programs use
// the disk too.
func (s *space) tick() {
	s.scanBudget = s.cfg.SplitCheckBytesPerTick
	if s.ticks%uint64(s.cfg.StoreHeartbeatTicks) == 0 {
		s.measure()
	}
}

// measure measures the free space.
func (s *space) measure() {
	s.measured = s.eng.FreeBytes()
	s.committed = 0
	event.Publish(&s.cfg.Events.DiskMeasured, event.DiskMeasured{
		Store:        s.id(),
		FreeBytes:    s.measured,
		ReserveBytes: s.cfg.ReserveBytes,
	})
}

// onWritten accounts for a batch or a snapshot chunk of the given size in bytes.
func (s *space) onWritten(size int) {
	s.committed += uint64(size)
	if s.cfg.ReserveBytes > 0 && s.committed >= s.cfg.ReserveBytes/measureDivisor {
		s.measure()
	}
}

// freeBytes returns the space that will be free once the writes so far have reached the tables.
func (s *space) freeBytes() uint64 {
	used := copiesOnDisk * (s.committed + uint64(s.batch.Size()))
	return s.measured - min(s.measured, used)
}

// fullBytes returns the free space below which the store is full.
func (s *space) fullBytes() uint64 { return s.cfg.ReserveBytes / 4 * fullQuarters }

// exhaustedBytes returns the free space below which the store is exhausted.
func (s *space) exhaustedBytes() uint64 { return engine.ReserveFileBytes(s.cfg.ReserveBytes) / 2 }

// state returns the state that the store reports in its messages.
func (s *space) state() ordealpb.DiskState {
	switch free := s.freeBytes(); {
	case free < s.fullBytes():
		return ordealpb.DiskState_FULL
	case free < s.cfg.ReserveBytes:
		return ordealpb.DiskState_LOW
	}
	return ordealpb.DiskState_AMPLE
}

// isLow reports whether the store must not add data as a leader.
func (s *space) isLow() bool { return s.state() != ordealpb.DiskState_AMPLE }

// isExhausted reports whether the store must keep all of its remaining space for deletes.
func (s *space) isExhausted() bool { return s.freeBytes() < s.exhaustedBytes() }

// availableBytes returns the space that clients may still use, within the disk and the capacity.
func (s *space) availableBytes() uint64 {
	free := s.eng.FreeBytes()
	available := free - min(free, s.cfg.ReserveBytes)
	if capacity := s.cfg.CapacityBytes; capacity > 0 {
		return min(available, capacity-min(s.eng.UsedBytes(), capacity))
	}
	return available
}

// fitsSnapshot reports whether p can receive a snapshot of r that needs size bytes on the disk. A
// full store accepts a snapshot that is smaller than the data it replaces, because that is how a
// follower that has fallen behind learns of deletes.
func (s *space) fitsSnapshot(p *peer, r *metapb.Region, size uint64) bool {
	s.measure()
	free := s.freeBytes()
	left := free - min(free, size)
	if left >= s.fullBytes() {
		return true
	}
	tolerance := s.cfg.ReserveBytes / measureDivisor // the snapshot's size is an estimate
	return left >= s.exhaustedBytes() && s.replacesAtLeast(p, r, size-min(size, tolerance))
}

// replacedData is the progress of a scan that measures the data that a snapshot would replace.
//
// No estimate is good enough for that. A follower's own includes every overwrite, and omits the
// data from before a restart. Pebble's is wrong by more than tenfold next to large values.
type replacedData struct {
	// version is the version of the snapshot's region, which determines its range.
	version uint64
	// applied is the receiving peer's applied index when the scan began.
	applied uint64
	// next is the user key at which the scan resumes.
	next []byte
	// bytes is the size of the keys and values before next.
	bytes uint64
	// done is set once the scan has ended.
	done bool
}

// replacesAtLeast reports whether the store is known to hold at least size bytes in the range of r,
// of which p was offered a snapshot. It reads no more than the tick's budget allows. The leader
// repeats a refused offer, and the scan then continues.
func (s *space) replacesAtLeast(p *peer, r *metapb.Region, size uint64) bool {
	version := r.GetRegionEpoch().GetVersion()
	scan := p.replaced
	if scan == nil || scan.version != version || scan.applied != p.applied.Index {
		scan = &replacedData{version: version, applied: p.applied.Index, next: r.GetStartKey()}
		p.replaced = scan
	}
	if scan.done || scan.bytes >= size || s.scanBudget <= 0 {
		return scan.bytes >= size
	}

	scan.done = true
	lo, hi := engine.DataRange(scan.next, r.GetEndKey())
	// The data after a corrupt block does not count. The next read of a replica reports that block.
	_ = s.eng.ReadSizes(lo, hi, func(k []byte, valueBytes, readBytes int) bool {
		if scan.bytes >= size || s.scanBudget <= 0 {
			scan.next = slices.Clone(engine.UserKey(k))
			scan.done = false
			return false
		}
		s.scanBudget -= len(k) + readBytes + scanOverhead
		scan.bytes += uint64(len(engine.UserKey(k)) + valueBytes)
		return true
	})
	return scan.bytes >= size
}

// onReport records the state in a message of another store.
func (s *space) onReport(store uint64, state ordealpb.DiskState) {
	switch {
	case state == s.others[store].state:
	case state == ordealpb.DiskState_AMPLE:
		delete(s.others, store)
	default:
		s.others[store] = reportedSpace{state: state, since: s.ticks}
	}
}

// isReportedLow reports whether another store has reported that it is low on space, or full.
func (s *space) isReportedLow(store uint64) bool {
	return s.others[store].state != ordealpb.DiskState_AMPLE
}

// canAppend reports whether a member of the region that p leads can be expected to append new data.
func (s *space) canAppend(p *peer, m *metapb.Peer) bool {
	if m.GetId() == p.meta.GetId() {
		return !s.isLow()
	}
	last, known := p.lastContact[m.GetId()]
	silent := known && s.ticks-last >= uint64(s.cfg.ElectionTicks)
	if p.hibernation.isHibernating() {
		silent = s.hibernator.isSilent(m.GetStoreId())
	}
	return !silent && !s.isReportedLow(m.GetStoreId())
}

// lacksQuorum reports whether the region that p leads can commit only with the help of a store that
// is low on space.
func (s *space) lacksQuorum(p *peer) bool {
	peers := p.region.GetPeers()
	isLow := func(m *metapb.Peer) bool {
		return m.GetRole() != metapb.PeerRole_Learner && s.isReportedLow(m.GetStoreId())
	}
	if !s.isLow() && (len(s.others) == 0 || !slices.ContainsFunc(peers, isLow)) {
		return false
	}
	// A joint configuration needs a majority of both its old and its new voters.
	for _, transitional := range []metapb.PeerRole{metapb.PeerRole_DemotingVoter, metapb.PeerRole_IncomingVoter} {
		voters := xslices.Filter(peers, func(m *metapb.Peer) bool {
			return m.GetRole() == metapb.PeerRole_Voter || m.GetRole() == transitional
		})
		able := xslices.Count(voters, func(m *metapb.Peer) bool { return s.canAppend(p, m) })
		if 2*able <= len(voters) {
			return true
		}
	}
	return false
}

// rejectsData reports whether the leader p must reject writes that add data.
func (s *space) rejectsData(p *peer) bool { return s.isLow() || s.lacksQuorum(p) }

// reject returns the error for a write that p rejects for lack of space, and tries to end that
// condition before the client retries.
func (s *space) reject(p *peer) *errorpb.Error {
	if !s.lacksQuorum(p) {
		s.membership.handOver(p, func(*metapb.Peer) bool { return true })
		return region.DiskFull("disk is nearly full")
	}
	// A hibernating leader would not learn that its followers have space again.
	p.hibernation.noteActivity(s.ticks)
	s.store().markReady(p)
	if s.isLow() {
		return region.DiskFull("disk is nearly full")
	}
	return region.DiskFull("a follower's disk is nearly full, and the others are no majority")
}

// isNeeded reports whether the leader p asks a follower to accept an append although it is full.
// The follower must be close to the end of the log, or catching up would use up its reserve.
func (s *space) isNeeded(p *peer, to *metapb.Peer, msg *raft.Message) bool {
	if s.others[to.GetStoreId()].state != ordealpb.DiskState_FULL {
		return false
	}
	if !s.rejectsData(p) {
		// Such a short log is never compacted, so no snapshot would bring the follower its deletes.
		return s.isStuck(p, to.GetId()) && p.group.LogBytes() < s.cfg.LogIdleBytes
	}
	isLast := msg.GetIndex()+uint64(len(msg.GetEntries())) == p.group.LastIndex()
	backlogBytes := max(s.cfg.ReserveBytes/backlogDivisor, s.cfg.Append.MessageBytes)
	return isLast || msg.GetIndex() >= p.group.FirstIndexWithin(backlogBytes)
}

// withholdsAppend reports whether the leader p must not send msg, because its receiver has reported a
// full disk and would drop it. Each response to a heartbeat renews that report.
func (s *space) withholdsAppend(p *peer, to *metapb.Peer, msg *raft.Message) bool {
	if raft.KindOf(msg) != raft.KindAppend || s.others[to.GetStoreId()].state != ordealpb.DiskState_FULL {
		return false
	}
	return !s.isNeeded(p, to, msg) && slices.ContainsFunc(msg.GetEntries(), entryAddsData)
}

// dropsAppend reports whether the store has no space for the entries in msg, which arrived in m.
// To Raft, the message is then lost.
func (s *space) dropsAppend(m *ordealpb.RaftMessage, msg *raft.Message) bool {
	if s.state() != ordealpb.DiskState_FULL || (m.GetNeeded() && !s.isExhausted()) {
		return false
	}
	return slices.ContainsFunc(msg.GetEntries(), entryAddsData)
}

// isStuck reports whether a follower of p has been too full to catch up for a long time, although
// the writes have paused. It must not hold back the log. If data was deleted meanwhile, only a
// snapshot frees its space.
func (s *space) isStuck(p *peer, follower uint64) bool {
	report := s.others[region.FindPeerByID(p.region, follower).GetStoreId()]
	staysFull := report.state == ordealpb.DiskState_FULL && s.ticks-report.since >= uint64(s.cfg.DownPeerTicks)
	return staysFull && s.ticks-p.appliedTick >= uint64(s.cfg.ElectionTicks)
}

// entryAddsData reports whether a log entry has an operation that adds data.
func entryAddsData(e *raft.Entry) bool {
	cmd := &ordealpb.Command{}
	if raft.IsConfChange(e) || wire.Unmarshal(e.GetData(), cmd) != nil {
		return false
	}
	return slices.ContainsFunc(cmd.GetOps(), func(op *ordealpb.Op) bool {
		switch op.GetKind() {
		case ordealpb.Op_PUT, ordealpb.Op_BATCH_PUT, ordealpb.Op_COMPARE_AND_SWAP:
			return true
		case ordealpb.Op_TXN:
			call := &tikvpb.BatchCommandsRequest_Request{}
			return wire.Unmarshal(op.GetValue(), call) == nil && prewriteAddsData(call.GetPrewrite())
		}
		return false
	})
}

// addsData reports whether a request adds data. It agrees with entryAddsData.
func addsData(body *ordealpb.Request) bool {
	swaps := body.GetCas() != nil && !body.GetCas().GetDelete()
	puts := body.GetPut() != nil || body.GetBatchPut() != nil || body.GetAdmin().GetPutMissing() != nil
	return puts || swaps || prewriteAddsData(body.GetTxn().GetPrewrite())
}

// prewriteAddsData reports whether a prewrite, which may be nil, writes a value. A transaction that
// only deletes needs little space, and garbage collection then frees more.
func prewriteAddsData(r *kvrpcpb.PrewriteRequest) bool {
	return slices.ContainsFunc(r.GetMutations(), func(m *kvrpcpb.Mutation) bool {
		return m.GetOp() == kvrpcpb.Op_Put || m.GetOp() == kvrpcpb.Op_Insert
	})
}
