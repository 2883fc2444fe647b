package availability

import (
	"time"

	"ordeal/checker"
	"ordeal/world"
)

// The properties that Check verifies.
var (
	// Majority is violated by an outage during a fault of a minority, or before any impairment.
	Majority = checker.Property{
		Title:  "healthy majority does not serve",
		Text:   "A majority of healthy, connected nodes serves each kind of request, on each key, within a time limit.",
		Stalls: true,
	}
	// Recovery is violated by an outage after all impairments have ended.
	Recovery = checker.Property{
		Title:   "the system does not recover",
		Text:    "Once all faults are healed, the system serves requests again within a time limit.",
		Follows: true,
	}
)

// Record holds what has happened in a test. All of its times are on one clock.
type Record struct {
	// Histories are judged separately, so a success in one does not make up for a failure in
	// another.
	Histories []History
	// Faults excuse failures by their impairments. An impairment whose Node is 0 affects all nodes.
	// A cut between a node and an ID that is not in Nodes separates that node from the clients.
	// Mild impairments are ignored. The names of faults and steps never matter.
	Faults []world.FaultRecord
	// Nodes lists all nodes that the system has had. If it is empty, any impairment is an excuse.
	Nodes []Node
	// Groups lists the quorums that requests need. Without any group of stores, they need a
	// majority of the stores, and a service that is in no group is always needed. While no group
	// holds a key, its requests need all nodes.
	Groups []Group
	// Transfers lists the times at which the test has requested a leader transfer, in ascending order.
	Transfers []world.Time
	// Excuses lists the periods without demands for which there is no fault.
	Excuses []Excuse
	// NodeOf returns the node to which the client of an operation is bound, or 0. It is nil if
	// clients choose their nodes. In either case, Op.Store of a failed operation is the node that
	// was really asked.
	NodeOf func(*checker.Op) world.NodeID
	// End is when the record was taken.
	End world.Time
	// Repeats is set if the test repeats the requests of Result.Pending. Otherwise an outage may
	// lack the evidence for a violation, so signs of one make the result unexercised.
	Repeats bool
	// MeasuresWaits makes Result.Longest cover single requests too, which takes time.
	MeasuresWaits bool
}

// History holds the operations of one workload.
type History struct {
	// Workload names the history in the result. It may be "".
	Workload string
	// Ops must be sorted by invocation. Adjacent operations of one client with the same time of
	// invocation are one request.
	Ops checker.Operations
	// Promised is set if the system is known to support every kind of request in Ops. Otherwise it
	// may refuse a kind that it has never served.
	Promised bool
	// Lease is the time for which a failed client may block others. It extends the limit.
	Lease time.Duration
	// UncontendedFrom, unless it is 0, is the time from which no client keeps a lock. Until then, a
	// lock that may be held explains a failed acquisition.
	UncontendedFrom world.Time
}

// Node is a node of the system.
type Node struct {
	ID   world.NodeID
	Name string
	// Service is set if the node serves other nodes rather than keys, as a member of PD does.
	Service bool
	// NonVoter is set if the node serves keys, but never votes or leads.
	NonVoter bool
}

// Group is a set of nodes, a majority of which is needed for some keys during a period. A joint
// configuration consists of two groups.
type Group struct {
	// Holds reports whether a key needs the group. It is nil if all keys do.
	Holds  func(key string) bool
	Voters []world.NodeID
	// Service is set if the voters are services.
	Service bool
	// From and To bound the period [From, To). To is 0 if the group still exists.
	From, To world.Time
	// Leaders lists the periods in which the group's leader is known. An impaired voter may lead
	// at any other time.
	Leaders []Leadership
	// Child, unless it is nil, limits the need for the group to the times at which the child has no
	// healthy majority without its waiting voters.
	Child *Child
}

// Leadership is a period in which no other node than Node can have led a group.
type Leadership struct {
	Node world.NodeID
	// From and To bound the period [From, To). To is 0 if the period has not ended.
	From, To world.Time
}

// Child is a group that a split of another group has created.
type Child struct {
	Voters []world.NodeID
	// Waiting lists the voters that cannot vote until the parent has sent them that split.
	Waiting []world.NodeID
}

// Excuse is a period in which a system need not serve. It must rest on a measurement of the test's
// machine or on a declaration, and never on anything that the tested code can produce.
type Excuse struct {
	// Reason is a short noun phrase without numbers, by which Result.Excused counts.
	Reason string
	// Node, unless it is 0, limits the excuse to the requests that may depend on that node.
	Node world.NodeID
	// From and To bound the period. To is 0 if the period has not ended.
	From, To world.Time
}

// Promise describes the availability that a system claims.
type Promise struct {
	// Limit is the longest outage of a healthy quorum. If it is 0, there are no violations.
	Limit time.Duration
	// Recovery replaces Limit, if it is longer, for a quorum that needs a node that has just
	// restarted.
	Recovery time.Duration
	// Timeout is the time after which a client gives up, or 0 if it is unknown. A node may refuse
	// requests that it does not promise to serve, but must do so within half of that time.
	Timeout  time.Duration
	Failover Failover
	// Negligible is the longest delay of syncs or messages, and the largest jump of a clock, that
	// excuses nothing on any number of nodes. A delay of up to 16 times that prolongs the limit in
	// proportion, and so does not excuse every outage. The default is a thousandth of Limit.
	Negligible time.Duration
	// SyncDelay is the longest delay of the syncs of a minority with which the system still serves,
	// even if that minority leads.
	SyncDelay time.Duration
	// HandsOver is set if a store gives up its leadership when its disk is nearly full, or when it
	// is cut off from a service. Otherwise it may keep that role without being able to serve.
	HandsOver bool
}

// OutageMax returns the longest time after the end of the faults for which a system may fail to
// serve, apart from leases.
func (p Promise) OutageMax(faults []world.FaultRecord) time.Duration {
	var longest time.Duration
	for _, f := range faults {
		for _, i := range f.Impairments {
			if !i.Mild {
				longest = max(longest, aftermath(i, p))
			}
		}
	}
	return max(longest+p.Limit, p.Recovery)
}

// Failover specifies whether a system serves while a minority of its nodes is impaired.
type Failover int

// The claims of a failover.
const (
	// Promised makes an outage of a healthy majority a violation.
	Promised Failover = iota
	// Undeclared makes the result unexercised instead, with an error that wraps ErrUndeclared.
	Undeclared
	// NoFailover excuses the outage, which Result.Doubt then describes.
	NoFailover
)

// Result is the outcome of Check. The check has failed if there are violations. Otherwise it has
// passed, unless Unexercised is set.
type Result struct {
	// Violations holds the first violation, if there is one.
	Violations []checker.Violation
	// Unexercised is the reason why the histories do not show that the system has served, or nil.
	Unexercised error
	// Warnings lists the signs of a weak test that do not suffice for Unexercised.
	Warnings []string
	// Unserved describes each node that has refused all requests, although the others serve them.
	Unserved []string
	// Doubt describes the longest outage beyond the limit during which a quorum was untouched, and
	// which is excused because an impaired node may have led, or by NoFailover. It is "" if there is
	// none, or if the check has failed.
	Doubt string
	// Suspicion is like Doubt, for an outage during which a quorum was running and connected, but
	// may have been impaired in another way. It is "" if Doubt is not.
	Suspicion string
	// Checks counts the requests that have succeeded while each property was enforced, and its
	// violation. A property without any is omitted.
	Checks []checker.CheckCount
	// Excused counts, by reason, the outages that would be violations if the record had no excuse.
	// Outages of several classes that overlap count as one.
	Excused map[string]int
	// Longest is the longest time for which a kind of request has failed, or one request has waited,
	// despite healthy quorums.
	Longest Outage
	// Pending lists the requests whose latest attempts have failed, and which must succeed if the
	// active faults stay as they are. Those that have failed most often come first. To reach a
	// decision, repeat them with pauses of well under a third of the limit.
	Pending []Request
}

// Outage is a period in which requests of one kind have waited or failed.
type Outage struct {
	From world.Time     `json:"from"`
	To   world.Time     `json:"to"`
	Kind checker.OpKind `json:"kind"`
}

// Length returns the duration of the outage.
func (o Outage) Length() time.Duration { return o.To.Sub(o.From) }

// Request describes a request that has to be repeated.
type Request struct {
	Workload string
	Kind     checker.OpKind
	// Key is the key of the request, or the start of a scan.
	Key string
	// Node is the node through which the request must succeed. If it is 0, any node will do, but
	// only failures through all reachable nodes are a violation.
	Node world.NodeID
	// FailedAt is when the latest failed attempt was invoked.
	FailedAt world.Time
	// Failures is the number of attempts that have failed.
	Failures int
	// Partial is set if most requests of the kind fail, on any key. It then takes SuccessesToSettle
	// consecutive successes to settle them, and many more failures to show a violation.
	Partial bool
}

// Check judges the availability of a system. It takes time linear in the number of operations, and
// does not modify its arguments, so it may be called repeatedly while a test runs.
func Check(record Record, promise Promise) Result {
	j := newJudge(&record, promise)
	s := newSuccesses(&record)
	var trackers []*tracker
	for i := range record.Histories {
		h := &record.Histories[i]
		streaks := newTracker(j, h)
		for r := range requestsOf(&record, h, promise) {
			s.add(r)
			if promise.Limit > 0 && r.isDemanded() {
				streaks.add(r)
			}
		}
		trackers = append(trackers, streaks)
	}
	for _, streaks := range trackers {
		streaks.finish()
		streaks.measureWaits()
	}

	result := j.result()
	if result.Unexercised == nil {
		result.Unexercised = s.checkEnough()
	}
	result.Warnings = append(result.Warnings, s.warnings()...)
	return result
}
