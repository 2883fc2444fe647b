package pd

import (
	"time"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/setting"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
)

// This file holds the methods with which observers inspect a member between its steps. They have no
// side effects, and their results must not be modified. Unless noted otherwise, only the leader has
// data to return.

// Term returns the term in which this member is the leader, or 0.
func (m *Member) Term() uint64 { return m.term }

// Leads reports whether this member is the leader and still handles messages. A member whose disk
// has stalled keeps its term, because it cannot learn of its successor.
func (m *Member) Leads() bool { return m.term != 0 && !m.rep.isDiskStalled() }

// Members returns the membership as of the applied index. It is also valid on followers.
func (m *Member) Members() *ordealpb.PDMembers { return m.rep.members }

// Removed reports whether this member has learned of its removal from the group.
func (m *Member) Removed() bool { return m.rep.removed }

// Contacts returns the list of members that this member queries when it has no leader. The list may
// be newer than the one it has applied.
func (m *Member) Contacts() *ordealpb.PDMembers { return m.rep.contacts() }

// Fenced reports whether this member has stopped participating because it lost its disk or was
// removed.
func (m *Member) Fenced() bool { return m.rep.fenced }

// AwaitedMembers returns the IDs of the members that have yet to register this member's empty disk.
// It returns nil once the disk is admitted or refused, and is also valid on followers.
func (m *Member) AwaitedMembers() []uint64 { return m.rep.awaitedWitnesses() }

// IsRejoining reports whether this member has restarted, and still waits for the confirmation that its
// disk is no older copy. It is also valid on followers, as is AwaitedPeers.
func (m *Member) IsRejoining() bool { return m.rep.rejoin.IsWaiting() }

// AwaitedPeers returns the IDs of the members whose responses a rejoining member lacks.
func (m *Member) AwaitedPeers() []uint64 { return m.rep.rejoin.Awaited() }

// Applied returns the applied index.
func (m *Member) Applied() uint64 { return m.rep.applied.Index }

// DurableMembersVersion returns the version of the member list on this member's disk.
func (m *Member) DurableMembersVersion() uint64 { return m.rep.quorum.durableVersion }

// Data returns the applied index, and the hash and number of the replicated key-value pairs at that
// index.
func (m *Member) Data() (applied, hash uint64, pairs int) {
	hash, pairs = m.rep.hash()
	return m.rep.applied.Index, hash, pairs
}

// Reserved returns the highest ID and the highest physical timestamp, in milliseconds, that the
// applied log reserves. It is also valid on followers.
func (m *Member) Reserved() (id uint64, ms int64) {
	id, _ = m.loadLimit(keyIDs, "ID")
	bound, _ := m.loadLimit(keyTSO, "timestamp")
	return id, int64(bound)
}

// Regions returns all known regions in key order.
func (m *Member) Regions() []*core.RegionInfo { return m.cluster.Scan(nil, nil, 0) }

// Region returns the region with the given ID, or nil if it is unknown.
func (m *Member) Region(id uint64) *core.RegionInfo { return m.cluster.Region(id) }

// Stores returns all stores as of the last step, sorted by ID.
func (m *Member) Stores() []core.StoreInfo { return m.cluster.Stores(m.now) }

// Settings returns the settings of the cluster that are in effect.
func (m *Member) Settings() Settings { return m.cfg.Settings }

// StoredSettings returns the settings of the cluster as of the applied index, which are empty until
// PD has stored any. It is also valid on followers.
func (m *Member) StoredSettings() setting.Values {
	return setting.Decode(m.storedPolicy().GetSettings()).WithoutRetired()
}

// Operators returns the running operators, sorted by region ID.
func (m *Member) Operators() []*schedule.Operator { return m.ctl.Operators() }

// History returns the outcomes of the most recent operators, oldest first.
func (m *Member) History() []schedule.OperatorRecord { return m.ctl.History() }

// Overdue returns the operator that is furthest past its timeout as of the last step, and by how
// much. It returns nil if no operator is overdue.
func (m *Member) Overdue() (o *schedule.Operator, excess time.Duration) {
	for _, x := range m.ctl.Operators() {
		if late := m.now.Sub(x.LastProgress()) - x.Timeout; late > excess {
			o = x
			excess = late
		}
	}
	return o, excess
}

// Counters holds a member's event counts since it started.
type Counters struct {
	// Dropped counts malformed messages, and responses discarded because too many were pending.
	Dropped uint64
	// StaleHeartbeats counts region heartbeats that were older than PD's view.
	StaleHeartbeats uint64
	// InvalidHeartbeats counts region heartbeats that were malformed.
	InvalidHeartbeats uint64
	// OperatorsStarted counts the accepted operators. Each is counted again by one of the next
	// three fields once it has an outcome.
	OperatorsStarted uint64
	// OperatorsFinished counts the operators that completed all of their steps.
	OperatorsFinished uint64
	// OperatorsCanceled counts the operators that became stale or were canceled on request.
	OperatorsCanceled uint64
	// OperatorsExpired counts the operators that made no progress for too long.
	OperatorsExpired uint64
	// ScheduleTicks counts the scheduling ticks as leader, one every Config.ScheduleEvery.
	ScheduleTicks uint64
}

// Counters returns the member's event counts since it started.
func (m *Member) Counters() Counters {
	c := m.counters
	c.Dropped += m.outbox.dropped
	return c
}
