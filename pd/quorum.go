package pd

import (
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/raft"
)

// In addition to Raft messages, members exchange quorum queries about the version of the member
// list on their disks. The responses serve three purposes:
//
//   - A leader changes the membership only if a majority of the resulting members has responded to
//     a query sent after the change was requested. A message sent before its sender lost its disk
//     proves nothing.
//   - A change is complete, and acknowledged, once a majority of the members has the new list on
//     disk. Until then a removed member keeps participating, as its vote may be needed.
//   - A member without a leader adopts the newest list that any other member has applied. In etcd's
//     raft a change takes effect when it is applied, so members with different lists could
//     otherwise deny each other their votes forever.
//
// # Why a change never costs the quorum
//
// A change starts only after majorities of both the old and the new voters have responded, and no
// other change starts until it is complete. Adopting another member's list is safe, because the
// list's entry is on a majority of the previous voters, which intersects every majority of the new
// ones.
//
// These rules guarantee a leader whenever a majority of the disks are intact, in both lists if a
// change is under way. Let V be the newest list that an intact member knows to be committed. All
// intact members eventually use V. Any newer complete list would be on an intact disk, so a
// majority of V's voters are intact, and the one with the most up-to-date log wins their votes.
//
// A change costs two more round trips. A disk that is lost between its member's last response and
// the commit still counts as intact, since no protocol can detect that loss in time.

// queryAfterElections is the number of election timeouts without a leader after which a member
// queries the others.
const queryAfterElections = 2

// quorum tracks the member list versions of the other members.
type quorum struct {
	// queryBase is one less than the number of this incarnation's first query.
	queryBase uint64
	// lastQuery is the number of the latest query.
	lastQuery uint64
	// responses holds each other member's latest response since the list last changed.
	responses map[uint64]queryResponse
	// durableVersion is the version of the list on this member's disk.
	durableVersion uint64
	// received is a newer member list that arrived in this step, or nil.
	received *ordealpb.PDMembers
	// adopted is a member list that the Raft group already uses although this member has not
	// applied it. It is normally nil.
	adopted *ordealpb.PDMembers
	// lastLeaderTick is the last tick at which this member had a leader or queried the others.
	lastLeaderTick uint64
}

// queryResponse is a response to a quorum query.
type queryResponse struct {
	// query is the highest query number that the sender has responded to.
	query uint64
	// version is the version of the member list on the sender's disk.
	version uint64
}

// newQuorum numbers queries from a random start, so that delayed responses to an earlier
// incarnation are ignored.
func newQuorum(nonce, durable uint64) quorum {
	first := nonce >> 1 // halved, so that the numbers cannot overflow
	return quorum{
		queryBase:      first,
		lastQuery:      first,
		responses:      map[uint64]queryResponse{},
		durableVersion: durable,
	}
}

// newestMembers returns the newest member list that is known to be committed.
func (r *replica) newestMembers() *ordealpb.PDMembers {
	if r.quorum.adopted != nil {
		return r.quorum.adopted
	}
	return r.members
}

// contacts returns the members that this member queries. A joining member has no list yet, and may
// be removed before it gets one, so it uses the members of its configuration.
func (r *replica) contacts() *ordealpb.PDMembers {
	list := r.newestMembers()
	if r.isEmpty() && list.GetVersion() == 0 {
		return r.cfg.initialMembers(r.cfg.memberIDs())
	}
	return list
}

// sendQuery sends a quorum query to all other members.
func (r *replica) sendQuery() {
	list := r.contacts()
	r.quorum.lastQuery++
	for _, member := range list.GetMembers() {
		if member.GetId() == r.self {
			continue
		}
		p := r.sendNow.getOrCreate(member.GetId())
		p.Question = r.quorum.lastQuery
		// A response in the same packet shares this field, and needs the version on disk. That may
		// be too low for the query, in which case the receiver merely sends a list that is known
		// here.
		if p.GetAnswer() == 0 {
			p.MembersVersion = list.GetVersion()
		}
	}
}

// respondToQuery responds to the query in p, if any. A removed member that still sends Raft
// messages gets the newest list without a query. A member with an empty disk does not respond,
// since it may be a voter that has lost its disk.
func (r *replica) respondToQuery(from uint64, p *ordealpb.PDPacket) {
	isQuery := p.GetQuestion() != 0
	fromRemoved := len(p.GetRaft()) > 0 && r.wasRemoved(from)
	needsResponse := isQuery || fromRemoved
	if r.isEmpty() || !needsResponse {
		return
	}
	resp := r.sendNow.getOrCreate(from)
	resp.Answer = p.GetQuestion()
	resp.MembersVersion = r.quorum.durableVersion
	if list := r.newestMembers(); list.GetVersion() > p.GetMembersVersion() {
		resp.Members = list
	}
}

// redirect runs on a removed member. If another member queries it with an older member list,
// redirect replies with the last list that this member knows, because the sender may know no
// current member. The response has no query number, so it does not count toward a quorum.
func (r *replica) redirect(from uint64, p *ordealpb.PDPacket) {
	if list := r.newestMembers(); p.GetQuestion() != 0 && list.GetVersion() > p.GetMembersVersion() {
		r.sendNow.getOrCreate(from).Members = list
	}
}

// recordResponse records the query response in p.
func (r *replica) recordResponse(from uint64, p *ordealpb.PDPacket) {
	if n := p.GetAnswer(); n > r.quorum.queryBase && n <= r.quorum.lastQuery {
		r.quorum.responses[from] = queryResponse{
			query:   max(n, r.quorum.responses[from].query),
			version: p.GetMembersVersion(),
		}
		r.resumeIf(r.rejoin.OnPeer(from))
	}
	if p.GetMembers().GetVersion() > r.quorum.received.GetVersion() {
		r.quorum.received = p.GetMembers()
	}
}

// hasQuorum reports whether a majority of the voters in list has confirmed that it has the newest
// member list on disk. A response counts only if its query number is at least the given number.
func (r *replica) hasQuorum(list *ordealpb.PDMembers, since uint64) bool {
	confirmed, voters := r.countResponses(list, since, r.newestMembers().GetVersion())
	return confirmed > voters/2
}

// countResponses returns the number of voters in list that have responded since a query with at least
// a version of the list on disk, and the number of all its voters. This member needs no response.
func (r *replica) countResponses(list *ordealpb.PDMembers, since, version uint64) (confirmed, voters int) {
	ids := confState(list).GetVoters()
	confirmed = xslices.Count(ids, func(id uint64) bool {
		if id == r.self && r.quorum.durableVersion >= version {
			return true
		}
		resp, ok := r.quorum.responses[id]
		return ok && resp.query >= since && resp.version >= version
	})
	return confirmed, len(ids)
}

// queryWithoutLeader queries the other members if this member has had no leader for a while or was
// removed. A removed member stops permanently once a majority has the removal on disk. Learners
// always query, because they never campaign and so never forget a leader that has removed them.
func (r *replica) queryWithoutLeader() {
	switch {
	case r.wasRemoved(r.self):
		if r.hasQuorum(r.newestMembers(), 0) {
			r.markRemoved()
		} else if r.ticks%heartbeatTicks == 0 {
			r.sendQuery()
		}
	case r.group.Leader() != 0 && !findMember(r.newestMembers(), r.self).GetLearner():
		r.quorum.lastLeaderTick = r.ticks
	case r.ticks-r.quorum.lastLeaderTick >= queryAfterElections*electionTicks:
		r.quorum.lastLeaderTick = r.ticks
		r.sendQuery()
	}
}

// adoptMembers makes the Raft group use a newer list than this member has applied. The list is
// committed, so any member elected under it has the change in its log.
func (r *replica) adoptMembers() {
	list := r.quorum.received
	old := r.newestMembers()
	r.quorum.received = nil
	if list.GetVersion() <= old.GetVersion() || r.group.IsLeader() {
		return
	}
	r.quorum.adopted = list
	clear(r.quorum.responses)
	if r.isEmpty() {
		return // the configuration will arrive with a snapshot
	}

	// Add before removing, since the group must always have a voter.
	apply := func(change raft.Change, id uint64) {
		r.group.ApplyConfChange(raft.ConfChange{Changes: []raft.PeerChange{{Change: change, Peer: id}}})
	}
	for _, member := range list.GetMembers() {
		if member.GetLearner() {
			apply(raft.AddLearner, member.GetId())
		} else {
			apply(raft.AddVoter, member.GetId())
		}
	}
	for _, member := range old.GetMembers() {
		if findMember(list, member.GetId()) == nil {
			apply(raft.Remove, member.GetId())
		}
	}
}

// applyConfChange updates the Raft group to the list that was just applied, unless the group has
// already adopted it.
func (r *replica) applyConfChange(change raft.ConfChange) {
	if r.quorum.adopted.GetVersion() < r.members.GetVersion() {
		r.group.ApplyConfChange(change)
		clear(r.quorum.responses)
	}
	if r.quorum.adopted.GetVersion() <= r.members.GetVersion() {
		r.quorum.adopted = nil
	}
}

// isSingleMember reports whether this member is the only one.
func (r *replica) isSingleMember() bool {
	list := r.newestMembers().GetMembers()
	return len(list) == 1 && list[0].GetId() == r.self
}
