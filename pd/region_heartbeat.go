package pd

import (
	"errors"
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// Region heartbeats are PD's only source of knowledge about regions, and its responses are its only
// way to change them. See docs/store/region-heartbeats.md.

// pendingHeartbeat is an accepted region heartbeat, whose response is sent at the end of the step.
type pendingHeartbeat struct {
	r *core.RegionInfo
	// from is the event that carried the heartbeat, without its payload.
	from world.Event
	// id is the request ID, which the response repeats.
	id uint64
}

// handleRegionHeartbeat handles a request whose body is a region heartbeat.
func (m *Member) handleRegionHeartbeat(ev *world.Event, req *ordealpb.PDRequest) error {
	r := core.FromHeartbeat(req.GetRegionHeartbeat())
	r.SetProgress(req.GetPeerProgress())
	r.Reported = m.now
	switch {
	case !m.bootstrapped:
		return requestErrorf(pdpb.ErrorType_NOT_BOOTSTRAPPED, "the cluster is not bootstrapped")
	case r.Leader == nil || r.Term == 0:
		m.counters.InvalidHeartbeats++
		return requestErrorf(pdpb.ErrorType_INVALID_VALUE, "heartbeat without a leader or a term: %s", r)
	}
	event.Publish(&m.cfg.Events.RegionHeartbeat, event.RegionReported{
		PD:     m.rep.id(),
		Store:  world.NodeID(r.LeaderStore()),
		Region: r.Region,
	})
	change, err := m.cluster.ProcessHeartbeat(r)
	event.Publish(&m.cfg.Events.RegionHandled, RegionHandled{
		Source:    m.source(),
		Heartbeat: req.GetRegionHeartbeat(),
		Progress:  req.GetPeerProgress(),
		Err:       err,
	})
	if errors.Is(err, core.ErrStale) {
		m.counters.StaleHeartbeats++
		return err
	}
	if err != nil {
		m.counters.InvalidHeartbeats++
		return err
	}
	m.markDirty(r.Region, change)

	from := *ev
	from.Payload = nil
	pending := pendingHeartbeat{r: change.New, from: from, id: req.GetId()}
	m.pendingHeartbeats = append(m.pendingHeartbeats, pending)
	return nil
}

// respondToHeartbeats responds to the region heartbeats of this step, with the next command of each
// region's operator, if any. It runs at the end of the step, so that all of them share one
// snapshot.
func (m *Member) respondToHeartbeats() {
	if len(m.pendingHeartbeats) == 0 {
		return
	}
	snap := m.cluster.View(m.now)
	round := m.newRound(snap)
	// A heartbeat has no effect on operators if a newer one arrived in the same step.
	isLatest := func(hb *pendingHeartbeat) bool { return snap.Region(hb.r.ID()) == hb.r }

	// All operators end before any starts, so that the most urgent work gets their slots.
	for i := range m.pendingHeartbeats {
		if hb := &m.pendingHeartbeats[i]; isLatest(hb) {
			_, end := m.ctl.Dispatch(snap, hb.r)
			m.onOperatorEnded(end)
			m.planner.Inspect(round, hb.r)
		}
	}
	m.planner.Refill(round)

	for i := range m.pendingHeartbeats {
		hb := &m.pendingHeartbeats[i]
		resp := &ordealpb.PDResponse{Id: hb.id}
		if isLatest(hb) {
			if cmd := m.nextCommand(round, hb.r); cmd != nil {
				resp.Body = &ordealpb.PDResponse_RegionHeartbeat{RegionHeartbeat: cmd}
			}
			m.publishDispatched(snap, hb.r.ID(), resp.GetRegionHeartbeat())
		}
		// A call always needs a response, but a message only if there is a command.
		if resp.Body != nil || hb.from.Kind == world.EventRequest {
			m.respond(&hb.from, resp, regionHeartbeatName, nil)
		}
	}
	clear(m.pendingHeartbeats)
	m.pendingHeartbeats = m.pendingHeartbeats[:0]
}

// nextCommand returns the command of the operator that r has or can get now, or nil if there is
// nothing to send.
func (m *Member) nextCommand(round *schedule.Round, r *core.RegionInfo) *pdpb.RegionHeartbeatResponse {
	m.planner.StartFor(round, r)
	m.awaitedRegions = slices.DeleteFunc(m.awaitedRegions, func(id uint64) bool { return id == r.ID() })
	cmd, end := m.ctl.Dispatch(round.Snapshot, r)
	m.onOperatorEnded(end)
	return cmd
}
