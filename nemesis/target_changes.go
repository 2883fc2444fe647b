package nemesis

import (
	"time"

	"ordeal/world"
)

// ChangeKind is a kind of event in the life of a region.
type ChangeKind string

// The kinds of changes that a run counts.
const (
	LeaderTransfer   ChangeKind = "leader transfer"
	MembershipChange ChangeKind = "conf change"
	RegionSplit      ChangeKind = "split"
	RegionMerge      ChangeKind = "merge"
	KeyMove          ChangeKind = "move"
)

// The kinds that attract clients, but are not counted.
const (
	// Election is a new leader to which its predecessor has not transferred the leadership.
	Election ChangeKind = "election"
	// Recovery is a replica that has restarted, or has installed a snapshot.
	Recovery ChangeKind = "recovery"
	// Disturbance is a fault or a plan that is about to affect the region in any way.
	Disturbance ChangeKind = "disturbance"
)

// Activity is any other event of a region. Steps may react to it, but clients do not, because their own
// requests may have caused it.
const Activity ChangeKind = "activity"

// Change reports that a region is about to change, is changing, or has changed.
type Change struct {
	Kind ChangeKind
	// Done is set in the one report with which the change has taken effect. Any number of others may
	// precede and follow it, for example one for each replica.
	Done bool
	// Detail distinguishes the events of the kind Activity, and is otherwise "".
	Detail string
	// Region is the ID of the region, and Other that of a second one, such as the target of a merge, or 0.
	Region, Other uint64
	// Keys covers the keys of the clients that the change affects.
	Keys world.KeyRange
	// Holds, if not nil, selects those of Keys that are affected, in a system that divides its keys by
	// their hashes. It must be safe for concurrent use.
	Holds func(key string) bool
	// Nodes lists the stores that lose or gain the keys or the leadership, as far as they are known. The
	// new owner comes last.
	Nodes []world.NodeID
}

// Affects reports whether the change affects a key of the clients.
func (c Change) Affects(key string) bool {
	return c.Keys.Contains(key) && (c.Holds == nil || c.Holds(key))
}

// ChangeFeed is implemented by targets that report the changes of their regions, whoever has requested
// them.
type ChangeFeed interface {
	// WatchChanges calls notify for each change until cancel is called. notify must neither block nor call
	// the target. A simulated target calls it between two steps of its nodes, and any other target from any
	// goroutine.
	WatchChanges(notify func(Change)) (cancel func())
	// KeysOf returns a Change in which only the fields Region, Keys and Holds are set.
	KeysOf(r Region) Change
}

// Visit is a request that the clients use some keys steadily for a while.
type Visit struct {
	// Change selects the keys, and the nodes to which requests go in addition to the leader.
	Change
	// Pause is the mean time between two requests.
	Pause time.Duration
	// ReadOnly keeps the clients from writing the keys, except after a change has taken effect. A replica
	// that is cut off then still has the whole log, and can be elected.
	ReadOnly bool
	// Patient makes the clients choose their nodes and timeouts themselves, as an application would.
	Patient bool
}

// Visitors directs the recorded clients. It is provided by the harness rather than by the system under
// test, and is safe for concurrent use.
type Visitors interface {
	// Attract makes the clients use the keys of a change now, and less often as time passes.
	Attract(Change)
	// Visit makes them use the keys until leave is called.
	Visit(Visit) (leave func())
}

// attractClients announces to the clients that a fault is about to affect a region.
func attractClients(t Target, r Region) {
	visitors, hasVisitors := As[Visitors](t)
	feed, hasFeed := As[ChangeFeed](t)
	if hasVisitors && hasFeed {
		c := feed.KeysOf(r)
		c.Kind = Disturbance
		visitors.Attract(c)
	}
}
