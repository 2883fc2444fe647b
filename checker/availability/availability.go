package availability

import (
	"cmp"
	"time"

	"ordeal/checker"
	"ordeal/checker/health"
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
	// Record holds the faults, which excuse failures unless they are mild.
	health.Record
	// Histories are judged separately, so a success in one does not make up for a failure in
	// another.
	Histories []History
	// Transfers lists the times at which the test has requested a leader transfer, in ascending order.
	Transfers []world.Time
	// NodeOf returns the node to which the client of an operation is bound, or 0. It is nil if
	// clients choose their nodes. In either case, Op.Store of a failed operation is the node that
	// was really asked.
	NodeOf func(*checker.Op) world.NodeID
	// End is when the record was taken.
	End world.Time
	// Repeats is set if the test repeats the requests of Result.Pending. Otherwise an outage may
	// lack the evidence for a violation, so signs of one make the result unexercised.
	Repeats bool
	// MeasuresOutages requests Result.Longest, which takes time.
	MeasuresOutages bool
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
	// Tolerance has the default of a thousandth of Limit for Negligible. Its Restart follows from
	// Recovery.
	health.Tolerance
}

// negligibleDivisor divides the limit to give the default of Promise.Negligible.
const negligibleDivisor = 1000

// tolerance returns Tolerance with its defaults.
func (p Promise) tolerance() health.Tolerance {
	t := p.Tolerance
	t.Negligible = cmp.Or(t.Negligible, p.Limit/negligibleDivisor)
	t.Restart = p.Recovery - p.Limit
	return t
}

// Model returns the model of health by which Check judges a record.
func (p Promise) Model(record health.Record) *health.Model { return health.New(record, p.tolerance()) }

// OutageMax returns the longest time after the end of the faults for which a system may fail to
// serve, apart from leases.
func (p Promise) OutageMax(faults []world.FaultRecord) time.Duration {
	return max(p.tolerance().RecoveryMax(faults)+p.Limit, p.Recovery)
}

// Failover specifies whether a system serves while a minority of its nodes is impaired.
type Failover int

// The claims of a failover.
const (
	// Promised makes an outage of a healthy majority a violation.
	Promised Failover = iota
	// Undeclared makes the result unexercised instead, with an error that wraps ErrUndeclared.
	Undeclared
	// NoFailover excuses the outage, which Result.Suspicion then describes.
	NoFailover
)

// Result is the outcome of Check. The check has failed if there are violations. Otherwise it has
// passed, unless Unexercised or Doubt is set.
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
	// which is no violation only because an impaired node may have led. No such node was seen to lead,
	// so the check has not passed. It is "" if there is none, or if the check has failed.
	Doubt string
	// Suspicion is like Doubt, for an outage with an excuse, during which a quorum was running and
	// connected. The leader or that quorum was impaired in another way, or the system has NoFailover. It is "" if Doubt is not.
	Suspicion string
	// Checks counts the requests that have succeeded while each property was enforced, and its
	// violation. A property without any is omitted.
	Checks []checker.CheckCount
	// Excused counts, by reason, the outages that would be violations if the record had no excuse.
	// Outages of several classes that overlap count as one.
	Excused map[string]int
	// Longest is the outage of the violation, or else the longest one of untouched quorums; see outages.go.
	Longest Outage
	// Pending lists the requests whose latest attempts have failed, and which must succeed if the
	// active faults stay as they are. Those that have failed most often come first. To reach a
	// decision, repeat them with pauses of well under a third of the limit.
	Pending []Request
}

// Outage is a period in which requests for a key have waited or failed, and none has succeeded.
type Outage struct {
	From world.Time `json:"from"`
	To   world.Time `json:"to"`
	// Kind is that of the first request.
	Kind checker.OpKind `json:"kind"`
	// Key is "" if the outage concerns several keys.
	Key string `json:"key,omitempty"`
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
		if record.MeasuresOutages {
			streaks.measureOutages()
		}
	}

	result := j.result()
	if result.Unexercised == nil {
		result.Unexercised = s.checkEnough()
	}
	result.Warnings = append(result.Warnings, s.warnings()...)
	return result
}
