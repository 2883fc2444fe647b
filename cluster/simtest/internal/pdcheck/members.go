package pdcheck

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/raft"
	"ordeal/world"
)

// groupModel checks the membership changes of the PD member on memberNode. It knows the member
// lists that the member applies, and all of its inputs and outputs. It assumes that packets arrive
// in order, and that the member's disk syncs before its next step. PD may refuse any request, since
// its limits and timeouts are a matter of policy.
type groupModel struct {
	// report receives the violations.
	report func(*checker.Violation)
	// list is the applied member list, in the form of a region. It is nil while the disk is empty.
	list *metapb.Region
	// lastID is the highest ID that any member has had.
	lastID uint64
	// allocated is the highest ID that a client has received.
	allocated uint64
	// step counts the member's steps.
	step int
	// queriedAt maps the number of a quorum query to the step that sent it.
	queriedAt map[uint64]int
	// contacts holds the record of each other member, by ID.
	contacts map[uint64]*contact
	// requests lists the requests that have no response yet, oldest first.
	requests []*changeRequest
}

// contact records what another member has sent. A step of 0 means never.
type contact struct {
	// confirmedAt is the step that sent the last query to which the member has responded.
	confirmedAt int
	// version is the version of the list on the member's disk, according to that response.
	version uint64
	// match is the highest log index that the member has acknowledged.
	match uint64
	// solicitedAt is the last step in which a packet from the member called for a response.
	solicitedAt int
	// outdatedAt is the last step in which a query showed that the member has an older list.
	outdatedAt int
	// removedAt is the step that applied the member's removal.
	removedAt int
}

// changeRequest is the record of a request for a membership change.
type changeRequest struct {
	*ordealpb.ChangePDMemberRequest
	// arrivedAt is the step that received the request.
	arrivedAt int
	// call identifies the request.
	call world.CallID
	// isDone is set once a majority has confirmed a member list with the requested change.
	isDone bool
}

func newGroupModel(report func(*checker.Violation)) *groupModel {
	return &groupModel{
		report:    report,
		queriedAt: map[uint64]int{},
		contacts:  map[uint64]*contact{},
	}
}

// fail reports a violation.
func (g *groupModel) fail(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	members := xslices.Join(g.list.GetPeers(), ",", formatMember)
	g.report(Membership.Violation("%s (members: %s)", text, members))
}

// formatMember returns the name of a member, and its role unless it is a voter.
func formatMember(p *metapb.Peer) string {
	if p.GetRole() == metapb.PeerRole_Voter {
		return mention(p.GetId()).String()
	}
	return fmt.Sprintf("%s(%s)", mention(p.GetId()), p.GetRole())
}

// contact returns the record of a member, which it creates if necessary.
func (g *groupModel) contact(id uint64) *contact {
	if g.contacts[id] == nil {
		g.contacts[id] = &contact{}
	}
	return g.contacts[id]
}

// version returns the version of the member list.
func (g *groupModel) version() uint64 { return max(g.list.GetRegionEpoch().GetConfVer(), 1) - 1 }

// onApplied records a new member list.
func (g *groupModel) onApplied(e event.RegionChanged) {
	for _, p := range g.list.GetPeers() {
		if region.FindPeerByID(e.Region, p.GetId()) == nil {
			g.contact(p.GetId()).removedAt = g.step
		}
	}
	g.list = e.Region
	for _, p := range g.list.GetPeers() {
		g.lastID = max(g.lastID, p.GetId())
	}
}

// beforeStep records the inputs of a step, and the requests that they complete.
func (g *groupModel) beforeStep(events []world.Event, isLeader bool) {
	g.step++
	for _, ev := range events {
		req := wire.MustDecode[ordealpb.PDRequest](ev.Payload)
		switch {
		case req.GetPdPacket() != nil:
			g.onReceived(uint64(ev.From.Node), req.GetPdPacket())
		case req.GetChangePdMember() != nil:
			g.onRequest(ev.Call, req.GetChangePdMember())
		}
	}
	if !isLeader {
		g.requests = nil
	}
	for _, r := range g.requests {
		result := g.resultOf(r)
		r.isDone = r.isDone || (slices.Equal(result, g.list.GetPeers()) && g.isConfirmed(result, r.arrivedAt))
	}
}

// onReceived records a packet from another member.
func (g *groupModel) onReceived(from uint64, p *ordealpb.PDPacket) {
	c := g.contact(from)
	if p.GetAnswer() != 0 {
		c.confirmedAt = g.queriedAt[p.GetAnswer()]
		c.version = p.GetMembersVersion()
	}
	if p.GetQuestion() != 0 || (c.removedAt != 0 && len(p.GetRaft()) > 0) {
		c.solicitedAt = g.step
	}
	if p.GetQuestion() != 0 && p.GetMembersVersion() < g.version() {
		c.outdatedAt = g.step
	}
	for _, raw := range p.GetRaft() {
		if m := wire.MustDecode[raft.Message](raw); raft.IsAppendAck(m) {
			c.match = max(c.match, m.GetIndex())
		}
	}
}

// onSent checks and records a packet to another member.
func (g *groupModel) onSent(to uint64, p *ordealpb.PDPacket) {
	c := g.contact(to)
	hasRaft := len(p.GetRaft()) > 0
	switch {
	case hasRaft && c.removedAt != 0 && c.removedAt < g.step:
		g.fail("PD sent a Raft message to the removed member %s", mention(to))
	case p.GetAnswer() != 0 && g.list == nil:
		g.fail("a PD member with an empty disk responded to a query of member %s", mention(to))
	case !hasRaft && p.GetQuestion() == 0 && p.GetRegisterDisk() == nil && c.solicitedAt != g.step:
		g.fail("PD responded to member %s, which had sent no query", mention(to))
	case p.GetAnswer() != 0 && c.outdatedAt == g.step && p.GetMembers() == nil:
		g.fail("PD responded without the member list to member %s, which has an older one", mention(to))
	}
	if p.GetQuestion() != 0 {
		g.queriedAt[p.GetQuestion()] = g.step
	}
}

// onRequest records a request for a membership change.
func (g *groupModel) onRequest(call world.CallID, req *ordealpb.ChangePDMemberRequest) {
	g.requests = append(g.requests, &changeRequest{ChangePDMemberRequest: req, arrivedAt: g.step, call: call})
}

// resultOf returns the members after a request, or nil if PD must reject it. IDs are never reused,
// and while a member is joining, only that one may be removed.
func (g *groupModel) resultOf(r *changeRequest) []*metapb.Peer {
	members := g.list.GetPeers()
	learner := xslices.Find(members, func(p *metapb.Peer) bool { return !isVoter(p) })
	if add := r.GetAdd(); add != nil {
		switch {
		case region.FindPeerByID(g.list, add.GetId()) != nil:
			return members
		case add.GetId() <= g.lastID || learner != nil:
			return nil
		}
		added := &metapb.Peer{Id: add.GetId(), StoreId: add.GetId(), Role: metapb.PeerRole_Learner}
		return append(slices.Clone(members), added)
	}

	removed := region.FindPeerByID(g.list, r.GetRemove())
	switch {
	case r.GetRemove() > g.lastID:
		return nil
	case removed == nil:
		return members
	case learner != nil && learner != removed, len(members) == 1:
		return nil
	}
	return xslices.Filter(members, func(p *metapb.Peer) bool { return p != removed })
}

// isConfirmed reports whether a majority of the current voters, and one of the resulting voters,
// have reported the current list on their disks. Only queries since the given step count.
func (g *groupModel) isConfirmed(result []*metapb.Peer, since int) bool {
	confirms := func(p *metapb.Peer) bool {
		c := g.contact(p.GetId())
		return p.GetId() == memberNode || (c.confirmedAt >= since && c.version >= g.version())
	}
	hasMajority := func(members []*metapb.Peer) bool {
		voters := xslices.Filter(members, isVoter)
		return xslices.Count(voters, confirms) > len(voters)/2
	}
	return hasMajority(g.list.GetPeers()) && hasMajority(result)
}

// onResponse checks the response to a request for a membership change.
func (g *groupModel) onResponse(call world.CallID, got pdpb.ErrorType) {
	r := xslices.Find(g.requests, func(r *changeRequest) bool { return r.call == call })
	g.requests = xslices.Without(g.requests, r)
	switch {
	case r == nil:
		g.fail("PD responded %s to a request that its current leader does not hold", got)
	case got == pdpb.ErrorType_OK && !r.isDone:
		g.fail("PD responded %s to the request to %s before a majority had confirmed the result", got, r)
	}
}

// onAllocated checks an ID that a client has received. reserved is the limit in the applied log.
// Allocations stand for all writes: no response may precede the entry on which it depends.
func (g *groupModel) onAllocated(id, reserved uint64) {
	fail := func(format string, args ...any) {
		g.report(Allocation.Violation(format, args...))
	}
	switch {
	case id <= g.allocated:
		fail("ID %d was allocated after ID %d", id, g.allocated)
	case id > reserved:
		fail("ID %d was allocated, but the log reserves IDs only up to %d", id, reserved)
	}
	g.allocated = id
}

// String describes the requested change.
func (r *changeRequest) String() string {
	if add := r.GetAdd(); add != nil {
		return fmt.Sprintf("add member %s", mention(add.GetId()))
	}
	return fmt.Sprintf("remove member %s", mention(r.GetRemove()))
}

// onProposed checks the preconditions of a membership change.
func (g *groupModel) onProposed(e event.ConfChangeProposed) {
	if problem := g.proposalProblem(e); problem != "" {
		g.fail("PD proposed the members %s: %s", xslices.Join(e.After.GetPeers(), ",", formatMember), problem)
	}
}

// proposalProblem returns the first reason why a change must not be proposed, or "".
func (g *groupModel) proposalProblem(e event.ConfChangeProposed) string {
	proposed := e.After.GetPeers()
	if region.FindPeerByID(e.After, memberNode) == nil {
		return "the leader removes itself"
	}

	// A promotion needs no request.
	promoted := xslices.Find(g.list.GetPeers(), func(p *metapb.Peer) bool {
		return !isVoter(p) && isVoter(region.FindPeerByID(e.After, p.GetId()))
	})
	if promoted != nil {
		match := g.contact(promoted.GetId()).match
		switch {
		case match == 0 || match+e.PromoteLagMax < e.Applied:
			return "the learner has not caught up"
		case !g.isConfirmed(proposed, 0 /* since */):
			return "the previous change is not durable on a majority"
		}
		return ""
	}

	for _, r := range g.requests {
		result := g.resultOf(r)
		isRequested := slices.EqualFunc(result, proposed, func(a, b *metapb.Peer) bool { return proto.Equal(a, b) })
		if isRequested && g.isConfirmed(proposed, r.arrivedAt) {
			return ""
		}
	}
	return "no valid request for them was confirmed by majorities of the current and the resulting voters"
}
