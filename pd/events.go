package pd

import (
	"github.com/cespare/xxhash/v2"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/raft"
	"ordeal/world"
)

// Events has the topics of PD's members. Those of the bus tell of the group of all members like of that of a region, in
// which each member is a store.
type Events struct {
	event.Bus
	// RegionHeartbeat: PD's leader has got a heartbeat of a region.
	RegionHeartbeat event.Topic[event.RegionReported]
	// TookOver: a member has become leader, with this view of the cluster. Operators of an earlier leader that have not
	// ended are dropped.
	TookOver event.Topic[*core.Snapshot]
	// StoreChanged: the leader has given a store another state.
	StoreChanged    event.Topic[core.StoreInfo]
	OperatorStarted event.Topic[OperatorStarted]
	OperatorEnded   event.Topic[OperatorEnded]
}

// OperatorStarted: an operator was accepted. Input is that of the next decision, valid only during the call; Running are
// all operators, this one included.
type OperatorStarted struct {
	Member   world.NodeID
	Operator *schedule.Operator
	Input    schedule.Input
	Running  []*schedule.Operator
}

// OperatorEnded: an operator has ended.
type OperatorEnded struct {
	Member world.NodeID
	schedule.OperatorRecord
}

// id is the member's node, as events have it.
func (r *replica) id() world.NodeID { return world.NodeID(r.self) }

// groupRegion describes the group with these members like a region.
func groupRegion(list *ordealpb.PDMembers) *metapb.Region {
	r := &metapb.Region{Id: GroupID, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1 + list.GetVersion(), Version: 1}}
	for _, one := range list.GetMembers() {
		p := &metapb.Peer{Id: one.GetId(), StoreId: one.GetId()}
		if one.GetLearner() {
			p.Role = metapb.PeerRole_Learner
		}
		r.Peers = append(r.Peers, p)
	}
	return r
}

// tellStart tells the state that a member starts with. A crash may have taken the latest lists of members from it.
func (r *replica) tellStart() {
	if r.fenced {
		r.cfg.Events.Fenced.Tell(event.Fenced{Store: r.id()})
		return
	}
	h := r.group.HardState()
	r.cfg.Events.Started.Tell(event.Started{
		Store: r.id(), Region: &metapb.Region{Id: GroupID}, Applied: r.applied.Index, Term: h.Term, Vote: h.Vote, Commit: h.Commit,
	})
	if len(r.members.GetMembers()) > 0 {
		r.cfg.Events.RegionChanged.Tell(event.RegionChanged{Store: r.id(), Region: groupRegion(r.members)})
	}
}

// tell tells what the group has written, and whether this member has been elected.
func (r *replica) tell(rd *raft.Ready) {
	all := r.cfg.Events
	if rd.Snapshot != nil {
		all.SnapshotApplied.Tell(event.SnapshotApplied{
			Store: r.id(), Region: groupRegion(r.members), Index: r.applied.Index, Term: r.applied.Term,
		})
	}
	if all.Appended.Heard() {
		for _, e := range rd.Appended {
			all.Appended.Tell(event.Appended{
				Store: r.id(), Region: GroupID, Index: e.GetIndex(), Term: e.GetTerm(), Hash: xxhash.Sum64(e.GetData()),
			})
		}
	}
	for _, e := range rd.Appended {
		if all.ConfChangeProposed.Heard() && raft.IsConfChange(e) && r.group.IsLeader() {
			w, _ := r.decode(e)
			all.ConfChangeProposed.Tell(event.ConfChangeProposed{
				Store: r.id(), Before: groupRegion(r.members), After: groupRegion(r.membersIn(w)),
				Index: e.GetIndex(), Term: e.GetTerm(), Applied: r.applied.Index, PromoteLagMax: promoteLagMax,
			})
		}
	}
	if rd.HardStateChanged {
		h := r.group.HardState()
		all.HardState.Tell(event.HardState{Store: r.id(), Region: GroupID, Term: h.Term, Vote: h.Vote, Commit: h.Commit})
	}
	if rd.LeaderChanged && r.group.IsLeader() {
		all.Elected.Tell(event.Elected{Store: r.id(), Region: GroupID, Term: r.group.Term()})
	}
}

// tellFollowed tells of a message of a leader that this member is about to take.
func (r *replica) tellFollowed(m *raft.Message) {
	kind := raft.KindOf(m)
	if kind != raft.KindOther && kind != raft.KindVote && m.GetTerm() >= r.group.Term() {
		r.cfg.Events.LeaderMessage.Tell(event.LeaderMessage{Store: r.id(), Region: GroupID, Term: m.GetTerm()})
	}
}
