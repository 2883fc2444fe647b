package store

import (
	"time"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// RegionShare limits each region to 1/RegionShare of the store's capacity for pending requests, but
// at least one request. This keeps an unavailable region from starving the others.
const RegionShare = 8

// regionWaitingMax returns the number of requests that may be pending in one region.
func (c *Config) regionWaitingMax() int { return max(1, c.WaitingMax/RegionShare) }

// load counts the pending requests of one region or of the whole store.
type load struct {
	// requests is the number of admitted requests that have no response yet.
	requests int
	// bytes is the sum of their costs; see requestCost.
	bytes uint64
}

// Bytes charged to a request in addition to its own size: for bookkeeping, and for the response to
// a scan or batch read.
const (
	requestOverhead = 256
	scanCost        = 256 << 10
)

// Backoff hints returned to clients that are rejected because of overload.
const (
	regionBackoff = 10 * time.Millisecond
	storeBackoff  = 20 * time.Millisecond
)

// admit charges a request to its region and to the store, or returns an error if
// either is at capacity. Reads and writes count equally, because both hold memory until they
// complete. It also rejects requests that add data while disks are nearly full; see space.go. The
// charge lasts until request.release.
func (s *operations) admit(p *peer, req *request) *errorpb.Error {
	cost := requestCost(req.body, max(req.size, wire.Footprint(wire.Inner(req.body))))
	if addsData(req.body) && s.space.rejectsData(p) {
		return s.space.reject(p)
	}
	if s.splits.isOvergrown(p, cost) && addsData(req.body) {
		return region.BusyWithBackoff("region is too large and waits for its split", regionBackoff)
	}
	err := s.checkOverload(p, cost)
	if err != nil {
		return err
	}

	s.admitted++
	req.chargedTo = [2]*load{&p.load, &s.load}
	req.cost = cost
	req.admittedTick = s.ticks
	for _, l := range req.chargedTo {
		l.requests++
		l.bytes += cost
	}
	s.meter.onAdmitted(p, req)
	return nil
}

// requestCost returns the number of bytes charged for a request of the given size.
func requestCost(body *ordealpb.Request, size int) uint64 {
	if isMultiKeyRead(body) {
		size += scanCost
	}
	if call := body.GetTxn(); call != nil {
		size += mvcc.PrimaryCopyBytes(wire.Inner(call))
	}
	return uint64(size) + requestOverhead
}

// checkOverload returns a ServerIsBusy error with a backoff hint if the request would exceed a
// limit.
func (s *operations) checkOverload(p *peer, cost uint64) *errorpb.Error {
	regionFull := p.load.requests >= s.cfg.regionWaitingMax()
	// A region may always have one request, however large.
	regionTooLarge := p.load.requests > 0 && p.load.bytes+cost > s.cfg.WaitingBytesMax/RegionShare
	switch {
	case regionFull || regionTooLarge:
		return region.BusyWithBackoff("too many pending requests for the region", regionBackoff)
	case s.load.requests >= s.cfg.WaitingMax || s.load.bytes+cost > s.cfg.WaitingBytesMax:
		return region.BusyWithBackoff("too many pending requests in the store", storeBackoff)
	}
	return nil
}

// release releases the capacity charged to a request, if any. It is idempotent.
func (req *request) release() {
	if req.chargedTo[0] == nil {
		return
	}
	for _, l := range req.chargedTo {
		l.requests--
		l.bytes -= req.cost
	}
	req.chargedTo = [2]*load{}
}

// rejectWhileStalled handles an event while the disk is stalled. It rejects client requests, keeps
// the tick timer running, and drops all other events.
func (s *operations) rejectWhileStalled(ev *world.Event) {
	switch ev.Kind {
	case world.EventRequest:
		if req, ok := s.decode(ev); ok {
			s.replyError(&req, nil, region.BusyWithBackoff("disk is stalled", storeBackoff))
		}
	case world.EventTimer:
		s.hibernator.recordMissedTick()
		s.health.measureDisk()
		s.out.After(s.cfg.TickInterval, tokenTick)
	}
}

// publishLoad publishes the store's pending requests.
func (s *operations) publishLoad() {
	event.Publish(&s.cfg.Events.Load, event.Load{
		Store:       s.id(),
		Requests:    uint64(s.load.requests),
		Bytes:       s.load.bytes,
		DiskStalled: s.turn.diskStalled(),
		Paced:       s.pacer.numQueued(),
	})
}

// publishTurn publishes the end of a turn with the given input.
func (s *operations) publishTurn(in []world.Event) {
	event.Publish(&s.cfg.Events.TurnEnded, event.TurnEnded{
		Store:   s.id(),
		Input:   in,
		Replies: s.out.Replies,
		Pending: s.load.requests,
	})
}
