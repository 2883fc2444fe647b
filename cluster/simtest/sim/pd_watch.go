package sim

import (
	"ordeal/internal/kv/audit"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/pd"
	"ordeal/world"
)

// watchedPD wraps a PD member to observe its behavior externally, because a buggy member could
// misreport it.
type watchedPD struct {
	*pd.Member
	// c supplies the world's clock, which does not drift or jump, and the event bus.
	c *Sim
	// id is the member's node.
	id world.NodeID
	// pending holds the requests that the member has not responded to. Call IDs are unique in a
	// simulated world.
	pending map[world.CallID]pendingRequest
	// pacer decides after which steps the member is audited.
	pacer audit.Pacer
}

// pendingRequest records when, and in which role, a member received a request.
type pendingRequest struct {
	// at is the time on the world's clock.
	at world.Time
	// term is the member's term as leader, or 0 if it did not lead.
	term uint64
}

// Step implements world.Actor.
func (w *watchedPD) Step(now world.Time, in []world.Event, out *world.Effects) {
	for i := range in {
		if ev := &in[i]; ev.Kind == world.EventRequest {
			w.pending[ev.Call] = pendingRequest{at: w.c.World.Now(), term: w.Term()}
		}
	}
	w.Member.Step(now, in, out)
	publishAudit(&w.c.cfg.PD.Events.Bus, w.id, w.pacer.AfterStep(w.Member, auditWorkPerStep))
	for _, r := range out.Replies {
		if isLeaderResponse(r.Payload) {
			request := w.pending[r.Call]
			event.Publish(&w.c.cfg.PD.Events.LeaderReplied, event.LeaderReplied{
				Store:      w.id,
				Region:     pd.GroupID,
				Term:       request.term,
				ReceivedAt: request.at,
			})
		}
		delete(w.pending, r.Call)
	}
}

// isLeaderResponse reports whether the given response is of a kind that only the leader may send.
// Any member may list the members, and the response to a leader transfer guarantees nothing.
func isLeaderResponse(payload []byte) bool {
	resp := &ordealpb.PDResponse{}
	if err := wire.Unmarshal(payload, resp); err != nil {
		return false
	}
	return resp.GetNotLeader() == nil && resp.GetGetMembers() == nil && resp.GetTransferPdLeader() == nil
}
