package store

import (
	"math"
	"slices"
	"time"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/version"
	"ordeal/internal/xslices"
	"ordeal/raft"
	"ordeal/world"
)

// Simulated work takes no time, and simulated memory never runs out, so no client of a run would
// notice that a limit has stopped working. The store therefore publishes each bounded quantity with
// its bound; see event.Limits. It also publishes its timeouts, which can hide a broken fast path. Like
// an audit, the meter may read the fields of all components, and must change none.

const (
	// readsPerKeyMax bounds the records that a read needs to finish a key and to find the next one.
	readsPerKeyMax = 32
	// recordBytesMin is the least that a garbage scan can charge for a record: the size of its key.
	recordBytesMin = 10
)

// meter measures the quantities that the store's settings bound.
type meter struct {
	*shared
	// turnWork and tickWork hold the work of the current turn and tick.
	turnWork turnWork `restart:"volatile"`
	tickWork tickWork `restart:"volatile"`
	// sent measures the rate of outgoing snapshots, and ingested that of the snapshots of busy senders.
	sent     leakyBucket `restart:"volatile"`
	ingested leakyBucket `restart:"volatile"`
}

// leakyBucket measures how far some work is ahead of a rate.
type leakyBucket struct {
	// bytes is the work that the rate had not covered at drainedAt.
	bytes     int
	drainedAt world.Time
}

// drain subtracts the bytes that the rate has covered until now, rounded up, and returns the rest.
func (b *leakyBucket) drain(now world.Time, tick time.Duration, perTick int) int {
	covered := math.Ceil(float64(now.Sub(b.drainedAt)) / float64(tick) * float64(perTick))
	b.bytes -= int(min(covered, float64(b.bytes)))
	b.drainedAt = now
	return b.bytes
}

// fill adds work. Like a byteBudget, it forgives what exceeds the largest debt.
func (b *leakyBucket) fill(bytes, perTick int) {
	b.bytes = min(b.bytes+bytes, (1+snapshotDebtTicks)*perTick)
}

// turnWork holds the work of the reads in one turn.
type turnWork struct{ scanRecords, scanBytes, getBytes tally }

// tickWork holds the background work in one tick.
type tickWork struct {
	hashedBytes, measuredBytes tally
	// compacting is the last leader that has tried to compact its log, or nil.
	compacting *peer
}

// tally sums the sizes of items of work.
type tally struct {
	// beforeLast excludes the last item, which may exceed a limit.
	beforeLast int
	last       int
}

// add adds an item.
func (t *tally) add(size int) {
	t.beforeLast += t.last
	t.last = size
}

// tallyOf returns the tally of some items.
func tallyOf[T any](items []T, size func(T) int) (t tally) {
	for _, item := range items {
		t.add(size(item))
	}
	return t
}

// isOn reports whether the measurements have a subscriber.
func (s *meter) isOn() bool { return event.HasSubscribers(&s.cfg.Events.Measured) }

// report publishes a measurement about a peer, or about the store if p is nil. A value of zero is
// within every bound, and is omitted.
func (s *meter) report(limit *event.Limit, p *peer, value, bound int) {
	if value == 0 {
		return
	}
	e := event.Measured{Store: s.id(), Limit: limit, Value: uint64(value), Bound: uint64(bound)}
	if p != nil {
		e.Region = p.region.GetId()
	}
	event.Publish(&s.cfg.Events.Measured, e)
}

// endTurn measures the store's queues, and the reads of the turn.
func (s *meter) endTurn() {
	s.endGets()
	work := s.turnWork
	s.turnWork = turnWork{}
	if !s.isOn() {
		return
	}
	cfg := &s.cfg
	s.report(event.LimitRequests, nil, s.ops.load.requests, cfg.WaitingMax)
	s.report(event.LimitRequestBytes, nil, int(s.ops.load.bytes), int(cfg.WaitingBytesMax))
	s.report(event.LimitBarriers, nil, len(s.turn.barriers), cfg.BarriersMax)
	s.report(event.LimitPDCalls, nil, len(s.pd.calls), cfg.PDCallsMax)
	s.report(event.LimitHashes, nil, len(s.hashes.hashing), cfg.HashesMax)
	s.report(event.LimitSnapshotsSending, nil, len(s.snapshots.sending), cfg.SnapshotsSendingMax)
	s.report(event.LimitSnapshotsReceiving, nil, len(s.snapshots.receiving), cfg.SnapshotsReceivingMax)

	s.report(event.LimitTurnScanRecords, nil, work.scanRecords.beforeLast, cfg.ScanKeysPerTurn-1)
	s.report(event.LimitTurnScanBytes, nil, work.scanBytes.beforeLast, cfg.ScanBytesMax)
}

// endGets measures the postponed or the new gets of a turn, which have a budget each.
func (s *meter) endGets() {
	s.report(event.LimitTurnGetBytes, nil, s.turnWork.getBytes.beforeLast, s.cfg.ScanBytesMax)
	s.turnWork.getBytes = tally{}
}

// tick measures the background work of the previous tick.
func (s *meter) tick() {
	s.report(event.LimitHashBytes, nil, s.tickWork.hashedBytes.beforeLast, s.cfg.HashBytesPerTick)
	s.report(event.LimitSizeScanBytes, nil, s.tickWork.measuredBytes.beforeLast, s.cfg.SplitCheckBytesPerTick)
	s.tickWork = tickWork{}
}

// endTick measures the waits that the tick has not ended.
func (s *meter) endTick() {
	timeout := snapshotSilenceElections * s.cfg.ElectionTicks
	for _, in := range s.snapshots.receiving {
		s.report(event.LimitSenderSilence, s.peers[in.region], int(s.ticks-in.lastChunk), timeout)
	}
	for _, o := range s.snapshots.sending {
		s.report(event.LimitReceiverSilence, o.p, int(s.ticks-o.lastAck), timeout)
	}
}

// onTimeout publishes a timeout of a peer, or of the store if p is nil.
func (s *meter) onTimeout(timeout *event.Timeout, p *peer) {
	e := event.TimedOut{Store: s.id(), Timeout: timeout}
	if p != nil {
		e.Region = p.region.GetId()
	}
	event.Publish(&s.cfg.Events.TimedOut, e)
}

// beforeTick publishes the timeouts of p's Raft group that the next tick completes.
func (s *meter) beforeTick(p *peer) {
	if !event.HasSubscribers(&s.cfg.Events.TimedOut) {
		return
	}
	election := uint64(s.cfg.ElectionTicks)
	switch {
	case !p.group.IsLeader() && p.leaderlessTicks+1 == election:
		s.onTimeout(event.TimeoutLeader, p)
	case p.group.IsLeader() && s.ticks-p.transferee.at == election && p.group.Transferring():
		s.onTimeout(event.TimeoutTransfer, p)
	}
}

// afterTick measures the waits of the oldest requests that p's tick has not ended.
func (s *meter) afterTick(p *peer) {
	if len(p.confirmed) > 0 {
		s.report(event.LimitReadWait, p, int(s.ticks-p.confirmed[0].since), readElections*s.cfg.ElectionTicks-1)
	}
	waited := func(req *request) {
		s.report(event.LimitWriteWait, p, int(s.ticks-req.admittedTick), writeElections*s.cfg.ElectionTicks-1)
	}
	if len(p.ops) > 0 {
		waited(&p.ops[0].req)
	}
	if len(p.pending) > 0 && len(p.pending[0].ops) > 0 {
		waited(&p.pending[0].ops[0].req)
	}
}

// onHashed counts a pair that a consistency check has read.
func (s *meter) onHashed(bytes int) { s.tickWork.hashedBytes.add(bytes) }

// onSizeScanned counts a pair that a size scan is about to add, unless writes have paid for it.
func (s *meter) onSizeScanned(p *peer, bytes int) {
	if p.size.scan.credit <= 0 {
		s.tickWork.measuredBytes.add(bytes)
	}
	s.report(event.LimitSplitCandidates, p, len(p.size.scan.splitCandidates), s.cfg.SplitCandidatesMax)
}

// onAdmitted measures the requests and the size of a peer that has accepted a request.
func (s *meter) onAdmitted(p *peer, req *request) {
	s.report(event.LimitRegionRequests, p, p.load.requests, s.cfg.regionWaitingMax())

	// A region may grow only so far beyond a limit while its split is possible, and under way.
	patience := uint64(backpressureElections * s.cfg.ElectionTicks)
	isSplitting := len(p.size.cuts) > 0 && s.ticks-p.size.cutsTick < patience && s.pd.ticksSinceResponse() < patience
	if !isSplitting || region.IsJoint(p.region) || !addsData(req.body) {
		return
	}
	if limit := s.cfg.RegionSplitBytes; limit > 0 {
		s.report(event.LimitRegionBytes, p, int(p.size.bytes), int(overgrownAt(limit)))
	}
	if limit := s.cfg.RegionSplitKeys; limit > 0 {
		s.report(event.LimitRegionKeys, p, int(p.size.keys), int(overgrownAt(limit)))
	}
}

// onReadStarted measures the reads of a peer whose group has accepted one.
func (s *meter) onReadStarted(p *peer) {
	s.report(event.LimitReads, p, p.group.WaitingReads(), s.cfg.Append.WaitingReads)
}

// onVoteBuffered measures the buffer of vote requests, which the same turn may empty again.
func (s *meter) onVoteBuffered() {
	s.report(event.LimitVotes, nil, len(s.splits.votes), s.cfg.PendingVotesMax)
}

// onProposed measures an entry with writes that p has proposed.
func (s *meter) onProposed(p *peer, ops []*ordealpb.Op) {
	if !s.isOn() {
		return
	}
	s.report(event.LimitEntryOps, p, len(ops), s.cfg.OpsPerEntryMax)
	if len(ops) > 1 {
		size := func(op *ordealpb.Op) int {
			pair := func(kv *ordealpb.KeyValue) int { return len(kv.GetKey()) + len(kv.GetValue()) }
			return len(op.GetKey()) + len(op.GetValue()) + xslices.Sum(op.GetPairs(), pair)
		}
		s.report(event.LimitEntryBytes, p, xslices.Sum(ops, size), s.cfg.OpsBytesPerEntryMax)
	}
	hasWrites := func(pr proposal) bool { return pr.ops != nil }
	inFlight := xslices.Count(p.unindexed, hasWrites) + xslices.Count(p.pending, hasWrites)
	s.report(event.LimitEntriesInFlight, p, inFlight, s.cfg.EntriesInFlightMax)
}

// pairSize returns the size of a pair's key and value.
func pairSize(kv *kvrpcpb.KvPair) int { return len(kv.GetKey()) + len(kv.GetValue()) }

// onReady measures a Ready that p has handled.
func (s *meter) onReady(p *peer, rd *raft.Ready) {
	if !s.isOn() {
		return
	}
	size := func(e *raft.Entry) int { return len(e.GetData()) }
	for _, m := range rd.Send {
		s.report(event.LimitMessageBytes, p, tallyOf(m.GetEntries(), size).beforeLast, int(s.cfg.Append.MessageBytes))
	}
	if len(rd.Committed) > 0 && !p.destroyed {
		s.report(event.LimitApplyBytes, p, tallyOf(rd.Committed, size).beforeLast, int(s.cfg.Append.ApplyBytes))
		s.report(event.LimitLogCache, p, int(p.group.ReleasableBytes()), int(raft.CacheGrowth*s.cfg.LogCacheBytes))
	}
}

// onScanned counts the records that a scan or a batch get has read. A transactional one can stop at
// any key. A raw one cannot, because it is atomic.
func (s *meter) onScanned(p *peer, reader *regionReader) {
	records := reader.moves + reader.pointReads
	s.turnWork.scanRecords.add(records)
	if s.cfg.Txn {
		s.report(event.LimitScanRecords, p, records, s.cfg.ScanKeysPerTurn+readsPerKeyMax)
	}
}

// onRead measures the response to a read.
func (s *meter) onRead(p *peer, resp *ordealpb.Response) {
	if !s.isOn() {
		return
	}
	txn := resp.GetTxn()
	for _, pairs := range [...][]*kvrpcpb.KvPair{resp.GetScan().GetKvs(), txn.GetScan().GetPairs()} {
		if len(pairs) > 0 {
			sizes := tallyOf(pairs, pairSize)
			s.report(event.LimitScanBytes, p, sizes.beforeLast, s.cfg.ScanBytesMax)
			s.turnWork.scanBytes.add(sizes.beforeLast + sizes.last)
		}
	}
	if size := len(resp.GetGet().GetValue()) + len(txn.GetGet().GetValue()); size > 0 {
		s.turnWork.getBytes.add(size)
	}
}

// onGarbageScanned measures a scan for garbage. It may read a key once more, to resume in its middle.
func (s *meter) onGarbageScanned(p *peer, reader *regionReader) {
	s.report(event.LimitGarbageRecords, p, reader.moves, s.cfg.GarbageBytesMax/recordBytesMin+readsPerKeyMax)
}

// onChunkSent measures a new chunk of a stream.
func (s *meter) onChunkSent(o *outgoingSnapshot, data []byte) {
	if !s.isOn() {
		return
	}
	var pairs tally
	eachPair(data, func(key, value []byte) { pairs.add(len(key) + len(value)) })
	s.report(event.LimitChunkBytes, o.p, pairs.beforeLast, s.cfg.SnapshotChunkBytes)
	s.report(event.LimitSnapshotWindow, o.p, len(o.window.chunks), s.cfg.SnapshotWindow)
	s.sent.fill(len(data), s.cfg.SnapshotBytesPerTick)
}

// sentAhead returns the bytes by which the outgoing snapshots are ahead of their rate.
func (s *meter) sentAhead() int {
	return s.sent.drain(s.now, s.cfg.TickInterval, s.cfg.SnapshotBytesPerTick)
}

// onChunksRead measures the chunks of one task. ahead is the result of sentAhead at its start.
func (s *meter) onChunksRead(ahead int, chunks [][]byte) {
	size := func(data []byte) int { return len(data) }
	s.report(event.LimitSnapshotRate, nil, ahead+tallyOf(chunks, size).beforeLast, s.cfg.SnapshotBytesPerTick)
}

// onChunksWriting measures the buffered chunks of a stream, which are about to be written to tables.
func (s *meter) onChunksWriting(in *incomingSnapshot) {
	if !s.isOn() {
		return
	}
	perTick := s.cfg.SnapshotBusyBytesPerTick
	if in.senderBusy {
		s.report(event.LimitBusyRate, nil, s.ingested.drain(s.now, s.cfg.TickInterval, perTick), perTick)
		s.ingested.fill(xslices.Sum(in.buffered, func(data []byte) int { return len(data) }), perTick)
	}
	for _, data := range in.buffered {
		eachPair(data, func(key, value []byte) {
			in.pairBytes += len(key) + len(value)
			in.largestPair = max(in.largestPair, len(key)+len(value))
		})
	}
}

// onIngested measures the tables of a complete snapshot, each of which may exceed its size by one pair.
func (s *meter) onIngested(p *peer, in *incomingSnapshot) {
	s.report(event.LimitTableBytes, p, in.pairBytes/max(1, in.tables.Len()), s.cfg.SnapshotTableBytes+in.largestPair)
}

// onChunksStored measures an incoming snapshot whose chunks are about to be acknowledged.
func (s *meter) onChunksStored(in *incomingSnapshot) {
	if in.tables == nil && s.store().ClusterVersion() >= version.V2 {
		s.report(event.LimitSnapshotMemory, s.peers[in.region], in.bytes, s.cfg.SnapshotIngestBytes)
	}
}

// A log may exceed its limits while its compaction is in flight, or cannot be proposed. The meter
// therefore measures a log only at the ticks at which its leader decides to leave it as it is.

// onCompacting records that a leader tries to compact its log in this tick.
func (s *meter) onCompacting(p *peer) { s.tickWork.compacting = p }

// onLogChecked measures the log of a leader that has just checked whether to compact it.
func (s *meter) onLogChecked(p *peer) {
	if !s.isOn() || s.tickWork.compacting == p {
		return
	}
	cfg := &s.cfg
	applied, truncated := p.applied.Index, p.group.Truncated().Index
	// Every follower that is not abandoned has the entries up to acknowledged. Those that still make
	// progress have the entries up to advancing.
	acknowledged, advancing := applied, applied
	factor := uint64(1)
	for _, f := range p.retention.followers {
		if max(f.match, f.snapshot) < f.abandonedAt {
			continue
		}
		has := max(f.match, f.snapshot, truncated)
		acknowledged = min(acknowledged, has)
		if s.ticks-f.progressTick < uint64(cfg.LogGraceTicks) {
			advancing = min(advancing, has)
		}
		if f.snapshot > f.match {
			factor = snapshotGrace
		}
	}
	bytesThrough := func(index uint64) int { return int(p.group.LogBytes() - p.group.LogBytesAfter(index)) }
	s.report(event.LimitUnneededEntries, p, int(acknowledged-truncated), int(cfg.LogCompactEntries))
	s.report(event.LimitUnneededBytes, p, bytesThrough(acknowledged), int(cfg.LogCompactBytes))

	// A leader does not compact for a small gain, so each bound has that much slack.
	entriesMax := factor*cfg.LogEntriesMax + cfg.LogEntriesMax/compactDivisor
	s.report(event.LimitRetainedEntries, p, int(applied-truncated), int(entriesMax))
	if slack := min(cfg.LogCompactBytes, cfg.LogRetainBytes) / compactDivisor; bytesThrough(advancing) > int(slack) {
		allowance := max(cfg.LogRetainBytes, p.size.bytes+p.retention.splitBytes)
		s.report(event.LimitRetainedBytes, p, int(p.group.LogBytes()), int(factor*allowance+slack))
	}
}

// onVictimSelected measures the cost of the peers' logs, if the store leaves them as they are
// although it could shorten the largest.
func (s *meter) onVictimSelected(peers []*peer) {
	if !s.isOn() || s.logs.victim != 0 || len(peers) == 0 {
		return
	}
	cost := func(p *peer) int {
		if p.destroyed {
			return 0
		}
		return int(p.group.LogBytes() + (p.group.LastIndex()-p.group.Truncated().Index)*entryCharge)
	}
	largest := slices.MaxFunc(peers, func(a, b *peer) int { return cost(a) - cost(b) })
	if !largest.destroyed && s.logs.canShorten(largest) {
		s.report(event.LimitLogBudget, nil, xslices.Sum(peers, cost), int(s.cfg.LogStoreBytesMax))
	}
}
