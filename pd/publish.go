package pd

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/pd/core"
	"ordeal/raft"
	"ordeal/world"
)

// source returns the Source of the member's events.
func (m *Member) source() Source {
	return Source{Member: m.rep.id(), Now: m.now, Cluster: m.cluster}
}

// publishStoreChanged publishes the new state of a store.
func (m *Member) publishStoreChanged(s core.StoreInfo) {
	failed := m.recovery.attempt != 0 && slices.Contains(m.recovery.failed, s.ID())
	event.Publish(&m.cfg.Events.StoreChanged, StoreChanged{Source: m.source(), Store: s, Failed: failed})
}

// publishSettings publishes the settings in effect. req may be nil.
func (m *Member) publishSettings(req *ordealpb.PolicyRequest) {
	event.Publish(&m.cfg.Events.SettingsChanged, SettingsChanged{
		Source:   m.source(),
		Settings: m.cfg.Settings,
		Version:  m.leaderVersion(),
		Request:  req,
	})
}

// publishDispatched publishes the command for a region, which may be nil.
func (m *Member) publishDispatched(snap *core.Snapshot, region uint64, cmd *pdpb.RegionHeartbeatResponse) {
	event.Publish(&m.cfg.Events.Dispatched, Dispatched{
		Source:  m.source(),
		Region:  region,
		Stores:  snap.Stores(),
		Command: cmd,
	})
}

// publishScheduled publishes the end of a tick's scheduling decisions.
func (m *Member) publishScheduled(snap *core.Snapshot) {
	event.Publish(&m.cfg.Events.Scheduled, Scheduled{Source: m.source(), Stores: snap.Stores()})
}

// id returns the node ID that identifies the member in events.
func (r *replica) id() world.NodeID { return world.NodeID(r.self) }

// publishMeasured publishes the value of a bounded quantity.
func (r *replica) publishMeasured(limit *event.Limit, value, bound uint64) {
	event.Publish(&r.cfg.Events.Measured, event.Measured{Store: r.id(), Limit: limit, Value: value, Bound: bound})
}

// measureLog publishes the size of a log whose committed entries have just been applied.
func (r *replica) measureLog() {
	if !event.HasSubscribers(&r.cfg.Events.Measured) {
		return
	}
	r.publishMeasured(event.LimitPDLogEntries, r.applied.Index-r.group.Truncated().Index, r.cfg.LogEntriesMax)
	r.publishMeasured(event.LimitPDLogBytes, r.group.LogBytes()-r.group.LogBytesAfter(r.applied.Index), r.cfg.LogBytesMax)
	// The cache is trimmed once it has doubled.
	r.publishMeasured(event.LimitPDLogCache, r.group.ReleasableBytes(), 2*r.cfg.LogCacheBytes)
}

// groupRegion represents the Raft group with the given members as a region, so that the invariants
// of the stores' groups can check PD's group too.
func groupRegion(list *ordealpb.PDMembers) *metapb.Region {
	epoch := &metapb.RegionEpoch{ConfVer: 1 + list.GetVersion(), Version: 1}
	r := &metapb.Region{Id: GroupID, RegionEpoch: epoch}
	for _, member := range list.GetMembers() {
		p := &metapb.Peer{Id: member.GetId(), StoreId: member.GetId()}
		if member.GetLearner() {
			p.Role = metapb.PeerRole_Learner
		}
		r.Peers = append(r.Peers, p)
	}
	return r
}

// publishStart publishes the member's initial state. The most recent member lists may have been
// lost in a crash.
func (r *replica) publishStart() {
	if r.fenced {
		event.Publish(&r.cfg.Events.Fenced, event.Fenced{Store: r.id()})
		return
	}
	if r.isWaiting() {
		// A founder starts when it is admitted. A joining member has no replica until then.
		if r.isEmpty() {
			event.Publish(&r.cfg.Events.Loaded, event.Loaded{Store: r.id()})
		}
		return
	}
	h := r.group.HardState()
	event.Publish(&r.cfg.Events.Started, event.Started{
		Store:   r.id(),
		Region:  &metapb.Region{Id: GroupID},
		Applied: r.applied.Index,
		Term:    h.Term,
		Vote:    h.Vote,
		Commit:  h.Commit,
	})
	if len(r.members.GetMembers()) > 0 {
		r.publishMembers()
	}
}

// publishMembers publishes the applied member list.
func (r *replica) publishMembers() {
	changed := event.RegionChanged{Store: r.id(), Region: groupRegion(r.members)}
	event.Publish(&r.cfg.Events.RegionChanged, changed)
}

// publishReady publishes the events for a Ready: the group's writes and this member's election.
func (r *replica) publishReady(rd *raft.Ready) {
	events := r.cfg.Events
	if rd.Snapshot != nil {
		event.Publish(&events.SnapshotApplied, event.SnapshotApplied{
			Store:  r.id(),
			Region: groupRegion(r.members),
			Index:  r.applied.Index,
			Term:   r.applied.Term,
		})
	}
	if event.HasSubscribers(&events.Appended) {
		for _, e := range rd.Appended {
			event.Publish(&events.Appended, event.Appended{
				Store:  r.id(),
				Region: GroupID,
				Index:  e.GetIndex(),
				Term:   e.GetTerm(),
				Hash:   xxhash.Sum64(e.GetData()),
			})
		}
	}
	for _, e := range rd.Appended {
		if event.HasSubscribers(&events.ConfChangeProposed) && raft.IsConfChange(e) && r.group.IsLeader() {
			w, _ := decodeEntry(e)
			event.Publish(&events.ConfChangeProposed, event.ConfChangeProposed{
				Store:         r.id(),
				Before:        groupRegion(r.members),
				After:         groupRegion(membersIn(w)),
				Index:         e.GetIndex(),
				Term:          e.GetTerm(),
				Applied:       r.applied.Index,
				PromoteLagMax: promoteLagMax,
			})
		}
	}
	if rd.HardStateChanged {
		h := r.group.HardState()
		event.Publish(&events.HardState, event.HardState{
			Store:  r.id(),
			Region: GroupID,
			Term:   h.Term,
			Vote:   h.Vote,
			Commit: h.Commit,
		})
	}
	term := r.group.Term()
	switch {
	case rd.LeaderChanged && r.group.IsLeader():
		event.Publish(&events.Elected, event.Elected{Store: r.id(), Region: GroupID, Term: term})
	case rd.LeaderChanged:
		event.Publish(&events.LeaderChanged, event.LeaderChanged{Store: r.id(), Region: GroupID, Term: term})
	}
}

// publishLeaderMessage publishes an event if m, which the member is about to step, comes from a
// current leader.
func (r *replica) publishLeaderMessage(m *raft.Message) {
	kind := raft.KindOf(m)
	if kind != raft.KindOther && kind != raft.KindVote && m.GetTerm() >= r.group.Term() {
		received := event.LeaderMessage{Store: r.id(), Region: GroupID, Term: m.GetTerm()}
		event.Publish(&r.cfg.Events.LeaderMessage, received)
	}
}
