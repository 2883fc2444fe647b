package store

import (
	"slices"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/raft"
	"ordeal/world"
)

// Timeouts of snapshot streams. On a slow link, the log entries of other regions may delay a chunk
// by seconds, and an abort wastes all that was sent.
const (
	snapshotProbeTicks       = 4      // the sender probes after this long without an acknowledgment
	snapshotSilenceElections = 8      // either end aborts after this long without a message
	snapshotStallElections   = 16     // the sender aborts after this long without progress
	snapshotAgeTicks         = 36_000 // maximum age of a stream, which holds a view open
)

// outgoingSnapshot is a stream of chunks to one follower.
type outgoingSnapshot struct {
	// p is the sending peer. The stream ends at the next tick if p is no longer the leader.
	p *peer
	// to is the receiving peer.
	to *metapb.Peer
	// src is the state that is sent, which other streams may share.
	src *snapshotSource
	// cursor is the user key at which the next chunk starts.
	cursor []byte
	// chunkCapacity is the capacity of the buffer that a recent chunk has needed.
	chunkCapacity int
	// reading is set while a task reads the next chunks.
	reading bool
	// readAll is set once the last chunk has been read.
	readAll bool
	// sum covers the chunks that have been sent. The last chunk carries it.
	sum streamSum
	// window holds the chunks in flight.
	window sendWindow
	// ackedBytes is the size of the data in the acknowledged chunks.
	ackedBytes uint64
	// round counts from 1, and increases with each repair of a gap. A gap that was revealed in an
	// earlier round may already be repaired.
	round uint32
	// started is the tick at which the stream started; see snapshotAgeTicks.
	started uint64
	// lastAck is the tick of the last acknowledgment, or of the start.
	lastAck uint64
	// lastProgress is the last tick at which the window advanced or was empty.
	lastProgress uint64
}

// startSending starts the stream for m, a snapshot message of p's group.
func (s *snapshots) startSending(p *peer, to *metapb.Peer, m *ordealpb.RaftMessage, index uint64) {
	src := p.snapshots.source
	if src == nil || src.at.Index != index {
		// More entries were applied after the group requested the snapshot, so the view is gone.
		// The group will request another.
		p.group.ReportSnapshot(to.GetId(), raft.SnapshotFailure)
		s.store().markReady(p)
		return
	}
	if o := s.findOutgoing(p, to.GetId()); o != nil {
		s.endSending(o) // the group has abandoned the old stream
	}

	src.users++
	// The stream takes over the slot that build has reserved.
	s.reserved = max(0, s.reserved-1)
	o := &outgoingSnapshot{
		p:            p,
		to:           to,
		src:          src,
		cursor:       src.data.GetRegion().GetStartKey(),
		sum:          newStreamSum(),
		window:       newSendWindow(s.now, &s.cfg),
		round:        1,
		started:      s.ticks,
		lastAck:      s.ticks,
		lastProgress: s.ticks,
	}
	s.sending = append(s.sending, o)
	s.store().recordPeerState(p, stateSnapshotSending)
	offer := &ordealpb.SnapshotChunk{Header: wire.Marshal(m), ApproximateBytes: p.size.bytes}
	truncated := p.group.Truncated().Index
	lacksLog := func(f raft.PeerProgress) bool { return f.Peer == to.GetId() && f.Match < truncated }
	if slices.ContainsFunc(p.group.Followers(), lacksLog) {
		offer.TruncatedIndex = truncated
	}
	s.sendNext(o, offer)
}

// findOutgoing returns the stream from p to another peer of its region, or nil. p may be nil.
func (s *snapshots) findOutgoing(p *peer, to uint64) *outgoingSnapshot {
	return xslices.Find(s.sending, func(o *outgoingSnapshot) bool { return o.p == p && o.to.GetId() == to })
}

// isSending reports whether a snapshot of p's region is being sent.
func (s *snapshots) isSending(p *peer) bool {
	return slices.ContainsFunc(s.sending, func(o *outgoingSnapshot) bool { return o.p == p })
}

// progressOf returns the state of the snapshot from the leader p to a peer of its region that needs
// one. acked is the number of bytes that the peer has acknowledged of the current stream. open
// reports whether that stream exists, and queued whether the snapshot waits because this store or
// the peer's store is at its limit of concurrent snapshots.
func (s *snapshots) progressOf(p *peer, to uint64) (acked uint64, open, queued bool) {
	o := s.findOutgoing(p, to)
	if o != nil && o.window.acked > 0 {
		return o.ackedBytes, true, false
	}
	// A snapshot that has to wait is requested again after each heartbeat.
	deferredAt := p.snapshots.deferredAt
	return 0, o != nil, deferredAt > 0 && s.ticks-deferredAt < uint64(s.cfg.ElectionTicks)
}

// describeProgress returns the leader p's report to PD about a follower that is catching up.
// isPending is true if the follower needs a snapshot or is far behind; see isPendingPeer.
func (s *snapshots) describeProgress(p *peer, f raft.PeerProgress, isPending bool) *ordealpb.PeerProgress {
	report := &ordealpb.PeerProgress{PeerId: f.Peer}
	acked, open, queued := s.progressOf(p, f.Peer)
	switch {
	case isPending && queued:
		report.Phase = ordealpb.PeerProgress_QUEUED
	case open:
		report.Phase = ordealpb.PeerProgress_SNAPSHOT
		report.SnapshotBytes = acked
	// The second check is redundant: only a learner is described without being pending, and it is
	// pending until it has reached the truncated index, which is at least raft.InitialIndex.
	case !isPending && f.Match > 0:
		report.Phase = ordealpb.PeerProgress_LOG
		report.EntriesBehind = p.group.LastIndex() - min(f.Match, p.group.LastIndex())
	}
	return report
}

// endSending removes a stream. It reports nothing to the group; see finishSending. o must be in
// s.sending.
func (s *snapshots) endSending(o *outgoingSnapshot) {
	i := slices.Index(s.sending, o)
	s.sending = slices.Delete(s.sending, i, i+1)
	s.releaseSource(o.src)
}

// stop ends all snapshots to and from a peer that is out of service.
func (s *snapshots) stop(p *peer) {
	s.dropIncoming(p.region.GetId())
	for _, o := range slices.Clone(s.sending) {
		if o.p == p {
			s.endSending(o)
		}
	}
}

// finishSending removes a stream and reports its outcome to the group.
func (s *snapshots) finishSending(o *outgoingSnapshot, status raft.SnapshotStatus) {
	s.endSending(o)
	// This check is redundant: the group of a destroyed peer is never processed again.
	if !o.p.destroyed {
		o.p.group.ReportSnapshot(o.to.GetId(), status)
		s.store().markReady(o.p)
	}
}

// fillWindows starts to read as many chunks as the windows and the store's rate limit allow.
func (s *snapshots) fillWindows() {
	for _, o := range slices.Clone(s.sending) {
		budget := s.sendBudget.available(s.now) - s.readingBytes
		if budget <= 0 {
			return
		}
		if !o.reading && !o.readAll && o.window.available() > 0 {
			s.startReading(o, budget)
			moveToEnd(s.sending, o)
		}
	}
}

// startReading starts a task that reads chunks until they fill the window or reach the given number
// of bytes. The chunks are then sent.
func (s *snapshots) startReading(o *outgoingSnapshot, budget int) {
	r := &chunkRead{
		view:       o.src.view,
		chunkBytes: s.cfg.SnapshotChunkBytes,
		count:      o.window.available(),
		capacity:   o.chunkCapacity,
		budget:     budget,
	}
	r.lo, r.hi = engine.DataRange(o.cursor, o.src.data.GetRegion().GetEndKey())
	bytes := min(r.count*r.chunkBytes, budget)
	ahead := s.meter.sentAhead()
	o.reading = true
	o.src.users++ // the task may outlive the stream
	s.readingBytes += bytes
	s.tasks.start(world.Task{Run: r.run, Bytes: bytes}, func() {
		o.reading = false
		s.releaseSource(o.src)
		s.readingBytes -= bytes
		s.meter.onChunksRead(ahead, r.chunks)
		if slices.Contains(s.sending, o) {
			s.onRead(o, r)
		}
	})
}

// chunkRead reads chunks from a view, outside the event loop.
type chunkRead struct {
	view *engine.View
	// lo and hi are the bounds of the engine keys that remain to be sent.
	lo, hi []byte
	// chunkBytes is the size of a chunk, which ends with the pair that reaches it.
	chunkBytes int
	// count is the maximum number of chunks.
	count int
	// capacity is the capacity of the buffer for the first chunk.
	capacity int
	// budget is the number of bytes after which no further chunk starts.
	budget int

	// chunks holds the data of the chunks. An empty range yields one empty chunk.
	chunks [][]byte
	// rest is the user key at which the following chunk starts, or nil if no pairs remain.
	rest []byte
	// err is the error of the scan, after which the chunks are incomplete.
	err error
}

// run reads the chunks.
func (r *chunkRead) run() {
	data := make([]byte, 0, r.capacity)
	r.err = r.view.Scan(r.lo, r.hi, func(k, v []byte) bool {
		if len(data) >= r.chunkBytes {
			r.budget -= len(data)
			if len(r.chunks)+1 == r.count || r.budget <= 0 {
				r.rest = append([]byte{}, engine.UserKey(k)...)
				return false
			}
			r.chunks = append(r.chunks, data)
			data = make([]byte, 0, cap(data)) // the next chunk probably has the same size
		}
		data = appendPair(data, engine.UserKey(k), v)
		return true
	})
	r.chunks = append(r.chunks, data)
}

// onRead sends the chunks that a task has read.
func (s *snapshots) onRead(o *outgoingSnapshot, r *chunkRead) {
	if r.err != nil {
		// This check is redundant: quarantines.add ignores a destroyed peer.
		if !o.p.destroyed {
			s.quarantines.handleReadError(o.p, r.err)
		}
		// The next attempt reads from a new view.
		s.finishSending(o, raft.SnapshotFailure)
		return
	}
	o.cursor = r.rest
	o.chunkCapacity = cap(r.chunks[0])
	o.readAll = r.rest == nil
	for i, data := range r.chunks {
		s.sendNext(o, &ordealpb.SnapshotChunk{Data: data, Last: o.readAll && i == len(r.chunks)-1})
	}
}

// sendNext numbers a new chunk, adds it to the window and sends it.
func (s *snapshots) sendNext(o *outgoingSnapshot, c *ordealpb.SnapshotChunk) {
	c.Seq = o.window.sent()
	c.Checksum = chunkChecksum(c)
	o.sum.add(c.GetChecksum())
	if c.GetLast() {
		c.StreamChecksum = o.sum.sum()
	}
	o.window.add(c, s.now)
	s.meter.onChunkSent(o, c.GetData())
	s.sendChunk(o, c)
}

// sendProbe requests an acknowledgment, which reports any chunks that were lost.
func (s *snapshots) sendProbe(o *outgoingSnapshot) {
	c := &ordealpb.SnapshotChunk{Seq: probeSeq, Sent: o.window.sent()}
	c.Checksum = chunkChecksum(c)
	s.sendChunk(o, c)
}

// sendChunk addresses and sends a chunk, and charges its data to the budget.
func (s *snapshots) sendChunk(o *outgoingSnapshot, c *ordealpb.SnapshotChunk) {
	c.Id = o.src.data.GetId()
	c.RegionId = o.p.region.GetId()
	c.FromPeer = o.p.meta
	c.ToPeer = o.to
	c.Round = o.round
	c.SenderBusy = s.ticks < s.busyUntil
	s.sendBudget.spend(len(c.GetData()))
	pkt := s.sendNow.packet(s.cfg.Resolve(o.to.GetStoreId()), len(c.GetHeader())+len(c.GetData()))
	pkt.SnapshotChunks = append(pkt.SnapshotChunks, c)
}

// onAck handles an acknowledgment and advances its stream. Acknowledgments are cumulative, so a
// lost one needs no retransmission. Those for a stream that has ended are ignored.
func (s *snapshots) onAck(a *ordealpb.SnapshotAck) {
	p := s.peers[a.GetRegionId()]
	o := s.findOutgoing(p, a.GetFromPeer().GetId())
	if o == nil || o.src.data.GetId() != a.GetId() {
		return
	}
	p.recordContact(o.to.GetId(), s.ticks)
	o.lastAck = s.ticks

	switch {
	case a.GetDone():
		s.finishSending(o, raft.SnapshotFinish)
		return
	case a.GetRefused():
		if a.GetBusy() {
			p.snapshots.deferredAt = s.ticks
		}
		s.finishSending(o, raft.SnapshotFailure)
		return
	}
	acked := o.window.between(0, a.GetNext())
	bytes := xslices.Sum(acked, func(c sentChunk) int { return len(c.chunk.GetData()) })
	if o.window.advance(a.GetNext(), s.now, &s.cfg) {
		o.ackedBytes += uint64(bytes)
		o.lastProgress = s.ticks
	}
	// Builds of version 1 report no gaps. After a loss, a stream to such a store stalls and
	// restarts.
	if gap := a.GetGap(); gap.GetRound() == o.round {
		o.round++
		for _, c := range o.window.between(gap.GetFrom(), gap.GetTo()) {
			s.sendChunk(o, c.chunk)
		}
	}
}

// tickSending probes the receivers that are silent, and aborts stalled streams.
func (s *snapshots) tickSending() {
	for _, o := range slices.Clone(s.sending) {
		if len(o.window.chunks) == 0 {
			o.lastProgress = s.ticks // waiting for budget is not a stall
		}
		silence := s.ticks - o.lastAck
		stalled := s.ticks-o.lastProgress >= uint64(snapshotStallElections*s.cfg.ElectionTicks)
		tooOld := s.ticks-o.started >= snapshotAgeTicks
		switch {
		case o.p.destroyed || !o.p.group.IsLeader() || region.FindPeerByID(o.p.region, o.to.GetId()) == nil:
			s.endSending(o)
			continue
		case s.isSilentSince(o.lastAck) || stalled || tooOld:
			s.meter.onTimeout(event.TimeoutSnapshotSender, o.p)
			s.finishSending(o, raft.SnapshotFailure)
			continue
		// The first check is redundant: onTick increments s.ticks before it calls tickSending.
		case silence > 0 && silence%snapshotProbeTicks == 0:
			s.sendProbe(o)
		}
		o.p.group.ResetSnapshotTimeout(o.to.GetId())
	}
}

// isSilentSince reports whether a stream must be aborted, given the tick of the last message from
// its other end.
func (s *snapshots) isSilentSince(tick uint64) bool {
	return s.ticks-tick >= uint64(snapshotSilenceElections*s.cfg.ElectionTicks)
}
