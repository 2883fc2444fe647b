package store

import (
	"time"

	"ordeal/internal/event"
	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/world"
)

// MaxOthers is how many peers may talk to one of ours that are not in its region.
const MaxOthers = 64

// RegionShare is which part of a store's room for client calls a region may take, one call at least: a region that can't
// answer leaves the others some.
const RegionShare = 8

// load counts the requests that wait for an answer, at one region or in the whole store.
type load struct {
	requests int
	bytes    uint64
}

// Bytes that a request is charged with beyond its own: for what is kept with it, and for the answer to a scan or a
// batch of reads.
const (
	requestOverhead = 256
	scanCost        = 256 << 10
)

// Backoffs are how long a client that is refused for lack of room is told to wait.
const (
	regionBackoff = 10 * time.Millisecond
	storeBackoff  = 20 * time.Millisecond
)

// tick looks at the disk now and then.
func (s *operations) tick() {
	if s.ticks%uint64(s.cfg.StoreHeartbeatTicks) == 0 {
		s.diskLow = s.eng.FreeBytes() < s.cfg.ReserveBytes
	}
}

// admit counts a request of so many bytes that is to be answered later, if there is room for it at its region and in
// the store. Writes and reads are counted alike: both hold memory until they are answered.
func (s *operations) admit(p *peer, req *request, size int) *errorpb.Error {
	cost := costOf(req.body, size)
	if s.diskLow && grows(req.body) {
		s.recordPeerState(p, stateDiskLow)
		return region.BusyFor("its disk is nearly full", regionBackoff)
	}
	err := s.overload(p, cost)
	if err != nil {
		s.recordPeerState(p, stateBusy)
		return err
	}
	req.waits = [2]*load{&p.load, &s.load}
	req.cost, req.since = cost, s.ticks
	for _, l := range req.waits {
		l.requests++
		l.bytes += cost
	}
	return nil
}

// costOf is how many bytes a request of a size is charged with.
func costOf(body *ordealpb.Request, size int) uint64 {
	if readsMany(body) {
		size += scanCost
	}
	return uint64(size) + requestOverhead
}

// overload refuses a request beyond the bounds, with a hint when to come again.
func (s *operations) overload(p *peer, cost uint64) *errorpb.Error {
	switch {
	case p.load.requests >= max(1, s.cfg.WaitingMax/RegionShare), p.load.requests > 0 && p.load.bytes+cost > s.cfg.WaitingBytesMax/RegionShare:
		return region.BusyFor("too many requests are waiting for the region", regionBackoff)
	case s.load.requests >= s.cfg.WaitingMax || s.load.bytes+cost > s.cfg.WaitingBytesMax:
		return region.BusyFor("too many requests are waiting in the store", storeBackoff)
	}
	return nil
}

// settle gives back the room of a request that is being answered, if it took any.
func (req *request) settle() {
	if req.waits[0] == nil {
		return
	}
	for _, l := range req.waits {
		l.requests--
		l.bytes -= req.cost
	}
	req.waits = [2]*load{}
}

// ignore handles an event while the disk is stalled.
func (s *operations) ignore(ev *world.Event) {
	s.recordState(stateDiskStalled, 0, 0)
	switch ev.Kind {
	case world.EventRequest:
		if req, ok := s.decode(ev); ok {
			s.replyError(&req, nil, region.BusyFor("the disk is behind", storeBackoff))
		}
	case world.EventTimer:
		s.out.After(s.cfg.TickInterval, tokenTick)
	}
}

// tellLoad tells what waits.
func (s *operations) tellLoad() {
	s.cfg.Events.Load.Tell(event.Load{
		Store:    s.id(),
		Requests: uint64(s.load.requests), RequestsMax: uint64(s.cfg.WaitingMax),
		Bytes: s.load.bytes, BytesMax: s.cfg.WaitingBytesMax,
		Barriers: s.turn.openBarriers(), BarriersMax: uint64(s.cfg.BarriersMax), DiskStalled: s.turn.diskStalled(),
		PDCalls: s.pd.openCalls(), PDCallsMax: MaxPDCalls,
		Votes: s.splits.keptVotes(), VotesMax: MaxPendingVotes,
	})
}
