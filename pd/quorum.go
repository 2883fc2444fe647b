package pd

import (
	"slices"

	"ordeal/internal/proto/ordealpb"
	"ordeal/raft"
)

// Members ask each other which list of members is on their disks, in packets of their own beside those of Raft. Answers
// serve three purposes:
//
//   - A leader changes the members only if a majority of those that would be left has answered a question that it asked
//     after the request for the change. A message that was sent before its sender lost its disk proves nothing.
//   - A change is complete, and so answered, when a majority of the members has the new list on disk. Until then a removed
//     member goes on, as its vote may be needed.
//   - A member without a leader adopts the newest list that any other one has applied. In the library a change takes
//     effect when it is applied, so members with different lists could otherwise refuse their votes to each other for ever.
//
// docs/decisions/0032-pd-quorum.md has the argument why a majority that has kept its disks always elects a leader.

// askElections is for how many election timeouts a member knows no leader before it asks the others.
const askElections = 2

// quorum is what a member knows of the lists of the others.
type quorum struct {
	// first is the number of this life's first question, less one, and asked that of the last one.
	first, asked uint64
	// answers are the latest of each other member, since the list has changed.
	answers map[uint64]answer
	// durable is the version of the list on the disk.
	durable uint64
	// heard is a newer list that this turn has brought, and adopted the one that the group goes by already, although this
	// member has not applied it. Both are nil as a rule.
	heard, adopted *ordealpb.PDMembers
	// ledAt is the last tick at which this member knew a leader, or has asked the others.
	ledAt uint64
}

// answer is one to a question: the version of the list on the disk, and the tick at which it came.
type answer struct{ question, version, at uint64 }

// newQuorum begins with a number that no earlier life has come near, so that late answers to that one count for nothing.
func newQuorum(nonce, durable uint64) quorum {
	first := nonce >> 1
	return quorum{first: first, asked: first, answers: map[uint64]answer{}, durable: durable}
}

// newestMembers is the newest list that this member knows to be committed.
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
		return r.cfg.firstMembers(r.cfg.memberIDs())
	}
	return list
}

// ask queries all other members.
func (r *replica) ask() {
	list := r.contacts()
	r.quorum.asked++
	for _, one := range list.GetMembers() {
		if one.GetId() != r.self {
			p := r.now.of(one.GetId())
			p.Question, p.MembersVersion = r.quorum.asked, list.GetVersion()
		}
	}
}

// answer answers the question in a packet, if there is one. A removed member that takes part in Raft is told the newest
// list unasked. A member without data says nothing: it may have had a vote, and have lost its disk.
func (r *replica) answer(from uint64, p *ordealpb.PDPacket) {
	if r.isEmpty() || p.GetQuestion() == 0 && (len(p.GetRaft()) == 0 || !r.wasRemoved(from)) {
		return
	}
	a := r.now.of(from)
	a.Answer, a.MembersVersion = p.GetQuestion(), r.quorum.durable
	if list := r.newestMembers(); list.GetVersion() > p.GetMembersVersion() {
		a.Members = list
	}
}

// redirect sends a removed member's last list to a member that queries it with an older one. The
// sender may know no current member. The response has no question number, so it counts toward no
// quorum.
func (r *replica) redirect(from uint64, p *ordealpb.PDPacket) {
	if list := r.newestMembers(); p.GetQuestion() != 0 && list.GetVersion() > p.GetMembersVersion() {
		r.now.of(from).Members = list
	}
}

// learn takes note of an answer.
func (r *replica) learn(from uint64, p *ordealpb.PDPacket) {
	if n := p.GetAnswer(); n > r.quorum.first && n <= r.quorum.asked {
		r.quorum.answers[from] = answer{question: max(n, r.quorum.answers[from].question), version: p.GetMembersVersion(), at: r.ticks}
	}
	if p.GetMembers().GetVersion() > r.quorum.heard.GetVersion() {
		r.quorum.heard = p.GetMembers()
	}
}

// hasQuorum says whether a majority of the voters in a list has the newest list on disk, and has said so in answer to
// question since or a later one.
func (r *replica) hasQuorum(list *ordealpb.PDMembers, since uint64) bool {
	has, voters := r.confirmations(list, since)
	return has > voters/2
}

func (r *replica) confirmations(list *ordealpb.PDMembers, since uint64) (has, voters int) {
	version := r.newestMembers().GetVersion()
	for _, id := range confState(list).GetVoters() {
		a, ok := r.quorum.answers[id]
		if id == r.self && r.quorum.durable >= version || ok && a.question >= since && a.version >= version {
			has++
		}
		voters++
	}
	return has, voters
}

// askWithoutLeader asks the others if this member has known no leader for a while, or was removed. It stops for good when
// a majority has the removal on disk. Learners always ask: they never campaign, and so never give up a leader that has
// removed them.
func (r *replica) askWithoutLeader() {
	switch {
	case r.wasRemoved(r.self):
		if r.hasQuorum(r.newestMembers(), 0) {
			r.markRemoved()
		} else if r.ticks%heartbeatTicks == 0 {
			r.ask()
		}
	case r.group.Leader() != 0 && !findMember(r.newestMembers(), r.self).GetLearner():
		r.quorum.ledAt = r.ticks
	case r.ticks-r.quorum.ledAt >= askElections*electionTicks:
		r.quorum.ledAt = r.ticks
		r.ask()
	}
}

// adoptMembers has the group go by a newer list than this member has applied. It is committed, so whoever wins an election
// by it has the change in its log.
func (r *replica) adoptMembers() {
	list, old := r.quorum.heard, r.newestMembers()
	r.quorum.heard = nil
	if list.GetVersion() <= old.GetVersion() || r.group.IsLeader() {
		return
	}
	r.quorum.adopted = list
	clear(r.quorum.answers)
	if r.isEmpty() {
		return // it gets its configuration with a snapshot
	}
	for _, one := range list.GetMembers() { // the new ones first, as there has to be a voter at any time
		change := raft.PeerChange{Change: raft.AddVoter, Peer: one.GetId()}
		if one.GetLearner() {
			change.Change = raft.AddLearner
		}
		r.group.ApplyConfChange(raft.ConfChange{Changes: []raft.PeerChange{change}})
	}
	for _, one := range old.GetMembers() {
		if findMember(list, one.GetId()) == nil {
			change := raft.PeerChange{Change: raft.Remove, Peer: one.GetId()}
			r.group.ApplyConfChange(raft.ConfChange{Changes: []raft.PeerChange{change}})
		}
	}
}

// applyConfChange has the group go by the list that this member has just applied, unless it does so already.
func (r *replica) applyConfChange(change raft.ConfChange) {
	if r.quorum.adopted.GetVersion() < r.members.GetVersion() {
		r.group.ApplyConfChange(change)
		clear(r.quorum.answers)
	}
	if r.quorum.adopted.GetVersion() <= r.members.GetVersion() {
		r.quorum.adopted = nil
	}
}

// isSingleMember says whether this member is the only one.
func (r *replica) isSingleMember() bool {
	list := r.newestMembers().GetMembers()
	return len(list) == 1 && slices.ContainsFunc(list, func(m *ordealpb.PDMember) bool { return m.GetId() == r.self })
}
