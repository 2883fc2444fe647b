package availability

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/health"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// ErrUndeclared is wrapped by Result.Unexercised if a system whose failover is Undeclared has not
// served during a fault of a minority.
var ErrUndeclared = errors.New("the system does not declare whether it fails over")

const (
	// idleDivisor divides the limit to give the longest time without a waiting request within an
	// outage. The system may have served unnoticed during a longer one.
	idleDivisor = 3
	// An outage needs failuresMin failures if the clients have waited for most of it. Prompt errors
	// can coincide by chance, for example in conflicts, so it otherwise needs promptFailuresMin.
	failuresMin       = 3
	promptFailuresMin = 16
	// A partial outage needs partialFailuresMin failures after the limit has passed.
	partialFailuresMin = 40
)

// judge compares streaks with the record of faults.
type judge struct {
	record  *Record
	promise Promise
	model   *health.Model
	// timeline has all serious effects, and major omits the minor ones.
	timeline, major *health.Timeline
	// served holds the nodes through which any request has succeeded.
	served map[world.NodeID]bool

	// outages lists the streaks that have violated the promise.
	outages []outage
	// doubtful lists the outages that Result.Doubt may describe.
	doubtful []outage
	// suspicious is the longest excused outage of a running and connected quorum, or nil.
	// suspiciousExcuse is the reason of its excuse.
	suspicious       *outage
	suspiciousExcuse string
	// refusing lists the nodes that would have an outage, if they had ever served.
	refusing []world.NodeID
	// excused lists the excused outages by their reasons.
	excused map[string][]Outage
	longest Outage
	pending []Request
	// successes has the number of successes for each period of the timeline. current is the index
	// of the period of the latest one.
	successes []uint64
	current   int
}

// outage is the evidence for a violation.
type outage struct {
	class
	// requests begins with a failure, and ends with the one that has completed the evidence.
	requests []*request
}

// last returns the request that has completed the evidence.
func (o outage) last() *request { return o.requests[len(o.requests)-1] }

// length returns the time between the first and the last request.
func (o outage) length() time.Duration { return o.last().invoked.Sub(o.requests[0].invoked) }

// period returns the outage as a figure.
func (o outage) period() Outage {
	period := Outage{From: o.requests[0].invoked, To: o.last().invoked, Kind: o.kind}
	if o.key != nil {
		period.Key = o.key.name
	}
	return period
}

// newJudge returns a judge that has seen no streak.
func newJudge(record *Record, promise Promise) *judge {
	model := promise.Model(record.Record)
	tl := model.Timeline(health.Serious)
	return &judge{
		record:    record,
		promise:   promise,
		model:     model,
		timeline:  tl,
		major:     model.Timeline(health.Major),
		served:    map[world.NodeID]bool{},
		excused:   map[string][]Outage{},
		successes: make([]uint64, tl.Len()),
	}
}

// limitOf returns the longest outage of a class.
func (j *judge) limitOf(c class) time.Duration { return j.promise.Limit + c.history.Lease }

// isPromised reports whether the system must serve a class, as far as the history shows. It must
// respond to the requests of any class.
func (j *judge) isPromised(c class) bool {
	return c.isServedElsewhere() && (c.node == 0 || j.served[c.node])
}

// isServedElsewhere is like judge.isPromised, but takes a node that has never served for one like
// the others.
func (c class) isServedElsewhere() bool {
	return (c.hasSucceeded || c.history.Promised) && (c.node == 0 || c.symmetry.holds)
}

// isUnanswered reports whether a request has failed without a timely response. Many servers give up
// before a client does. A client may rightly wait for a lock.
func (j *judge) isUnanswered(r *request) bool {
	return !r.succeeded && j.promise.Timeout > 0 && r.duration() >= j.promise.Timeout/2 && r.kind != checker.Acquire
}

// examine adds a streak to the outages or to the excused ones, if it has outlasted the limit.
func (j *judge) examine(st *streak) {
	j.noteRefusals(st)
	from, to := st.requests[0].invoked, st.last().invoked+1
	needsExcuse := j.findEvidence(st.class, &stretch{requests: st.requests}) != nil
	if !needsExcuse {
		return
	}

	req := j.requirementOf(st, from)
	stretches, excuse := req.stretches(st.requests)
	for _, s := range stretches {
		if evidence := j.findEvidence(st.class, s); evidence != nil {
			j.outages = append(j.outages, outage{class: st.class, requests: evidence})
			needsExcuse = false
		}
	}
	if !needsExcuse {
		return
	}
	if j.promise.Failover != NoFailover {
		ofUntouched := req
		ofUntouched.ignoresMinority, ofUntouched.exceptLeaders = true, true
		if o := j.longestOutage(st, ofUntouched, nil); o != nil {
			j.doubtful = append(j.doubtful, *o)
		}
	}
	// That a node does not serve while it is impaired itself is no news.
	if st.node != 0 {
		return
	}
	if excuse != "" {
		j.excused[excuse] = append(j.excused[excuse], Outage{From: from, To: to})
	}
	if !st.isPartial {
		j.examineExcused(st, req)
	}
}

// noteRefusals adds the node of a streak to the refusing ones if it has never served, although it
// was healthy and the others serve such requests.
func (j *judge) noteRefusals(st *streak) {
	if st.key != nil || j.isPromised(st.class) || !st.isServedElsewhere() {
		return
	}
	stretches, _ := j.requirementOf(st, st.requests[0].invoked).stretches(st.requests)
	if slices.ContainsFunc(stretches, func(s *stretch) bool { return len(s.requests) >= failuresMin }) {
		j.refusing = append(j.refusing, st.node)
	}
}

// examineExcused notes a streak without a violation as suspicious if a quorum was running and connected
// for longer than the limit.
func (j *judge) examineExcused(st *streak, req requirement) {
	ofRunning := req
	ofRunning.ignoresMinority = true
	stops := j.model.Timeline(health.Stops)
	ofRunning.all, ofRunning.major = stops, stops
	if o := j.longestOutage(st, ofRunning, j.suspicious); o != j.suspicious {
		_, excuse := req.stretches(o.requests)
		j.suspicious, j.suspiciousExcuse = o, cmp.Or(excuse, health.UnnamedReason)
	}
}

// longestOutage returns the longest outage of a streak that violates a requirement, or else
// longest, which may be nil, if none is longer than that.
func (j *judge) longestOutage(st *streak, req requirement, longest *outage) *outage {
	stretches, _ := req.stretches(st.requests)
	for _, s := range stretches {
		for _, part := range j.continuousParts(st.class, s.requests) {
			o := &outage{class: st.class, requests: part}
			if (longest == nil || o.length() > longest.length()) && j.evidenceIn(st.class, s, part) != nil {
				longest = o
			}
		}
	}
	return longest
}

// continuousParts splits requests wherever none has been waiting for a while, and wherever the
// system has responded to a request that it does not promise to serve.
func (j *judge) continuousParts(c class, requests []*request) (parts [][]*request) {
	idleMax := j.limitOf(c) / idleDivisor
	start := 0
	waitedUntil := checker.Beginning
	for i, r := range requests {
		if r.invoked.Sub(waitedUntil) > idleMax {
			parts = append(parts, requests[start:i])
			start = i
		}
		waitedUntil = max(waitedUntil, r.returned)
		if (r.succeeded && i == start) || (!j.isPromised(c) && !j.isUnanswered(r)) {
			parts = append(parts, requests[start:i])
			start = i + 1
		}
	}
	parts = append(parts, requests[start:])
	return slices.DeleteFunc(parts, func(part []*request) bool { return len(part) < failuresMin })
}

// findEvidence returns the first sequence of the requests of a stretch that shows an outage beyond
// the limit, or nil.
func (j *judge) findEvidence(c class, s *stretch) []*request {
	n := len(s.requests)
	if n < failuresMin || !s.exceeds(j.limitOf(c), s.requests[0].invoked, s.requests[n-1].invoked) {
		return nil
	}
	for _, part := range j.continuousParts(c, s.requests) {
		if found := j.evidenceIn(c, s, part); found != nil {
			return found
		}
	}
	return nil
}

// evidenceIn is like findEvidence, for one continuous part of the stretch.
func (j *judge) evidenceIn(c class, s *stretch, part []*request) []*request {
	e := evidence{limit: j.limitOf(c)}
	isLate := false
	for i, r := range part {
		isLate = isLate || s.exceeds(e.limit, part[0].invoked, r.invoked)
		e.add(r, isLate)
		if r.succeeded || !e.suffices(c) {
			continue
		}
		// If any node may serve the class, the refusals of followers alone prove nothing.
		if c.node != 0 || r.through == 0 || s.candidates == nil || e.hasTriedAll(s.candidates(r.invoked)) {
			return part[:i+1]
		}
	}
	return nil
}

// evidence sums up the requests of an outage.
type evidence struct {
	limit time.Duration

	failures int
	// waited is the sum of the durations of the failures.
	waited time.Duration
	// lateFailures and lateSuccesses count the requests that were invoked after the limit.
	lateFailures, lateSuccesses int
	// tried lists the nodes of those failures.
	tried []world.NodeID
}

// add counts a request. isLate is set if it was invoked after the limit.
func (e *evidence) add(r *request, isLate bool) {
	if r.succeeded {
		if isLate {
			e.lateSuccesses++
		}
		return
	}
	e.failures++
	e.waited += r.duration()
	if isLate {
		e.lateFailures++
		if !slices.Contains(e.tried, r.through) {
			e.tried = append(e.tried, r.through)
		}
	}
}

// suffices reports whether the requests are numerous enough, and have outlasted the limit.
func (e *evidence) suffices(c class) bool {
	if c.isPartial {
		return e.lateFailures >= partialFailuresMin && e.lateFailures > successWeight*e.lateSuccesses
	}
	hasWaited := e.failures >= failuresMin && e.waited >= e.limit/2
	return e.lateFailures > 0 && (hasWaited || e.failures >= promptFailuresMin)
}

// hasTriedAll reports whether a request has failed through each of the nodes after the limit.
func (e *evidence) hasTriedAll(nodes []world.NodeID) bool {
	return !slices.ContainsFunc(nodes, func(n world.NodeID) bool { return !slices.Contains(e.tried, n) })
}

// addPending lists the request of an open streak if it has to succeed eventually. A streak on all
// keys needs no entry, because the key of its last failure has one.
func (j *judge) addPending(st *streak) {
	r := st.recentFailure()
	if r == nil || (st.key == nil && !st.isPartial) {
		return
	}
	if !j.isPromised(st.class) && (st.isPartial || !(j.isUnanswered(r) || j.mayBeWarmingUp(st))) {
		return
	}
	if j.requirementOf(st, checker.Never).demandAt(checker.Never) != fullDemand {
		return
	}
	// Clients keep failing at a node that is still absent, which gives no reason to try the others.
	last := j.major.At(checker.Never)
	if !slices.ContainsFunc(st.requests, func(r *request) bool { return last.StateOf(r.through).Condition != health.Absent }) {
		return
	}
	j.pending = append(j.pending, Request{
		Workload: st.history.Workload,
		Kind:     st.kind,
		Key:      r.key,
		Node:     st.node,
		FailedAt: r.invoked,
		Partial:  st.isPartial,
		Failures: xslices.Count(st.requests, func(r *request) bool { return !r.succeeded }),
	})
}

// mayBeWarmingUp reports whether it is too early to conclude that the system never serves the
// writes of a streak. A new cluster may serve reads first.
func (j *judge) mayBeWarmingUp(st *streak) bool {
	if r := st.last(); st.hasSucceeded || st.node != 0 || !r.stores() || r.mayConflict() {
		return false
	}
	firstFailure := st.service.open[0].requests[0] // without a success, no streak has ended
	return j.record.End.Sub(firstFailure.invoked) <= j.promise.Limit
}

// countSuccess counts a successful request for the period that includes it, if one does.
func (j *judge) countSuccess(r *request) {
	if r.through != 0 {
		j.served[r.through] = true
	}
	if r.invoked < j.timeline.Period(j.current).From || r.invoked >= j.timeline.EndOf(j.current) {
		j.current = j.timeline.IndexAt(r.invoked)
	}
	if r.returned <= j.timeline.EndOf(j.current) {
		j.successes[j.current]++
	}
}

// result returns the result for all streaks.
func (j *judge) result() Result {
	result := Result{Longest: j.longest, Pending: distinctRequests(j.pending), Excused: map[string]int{}}
	for _, reason := range slices.Sorted(maps.Keys(j.excused)) {
		result.Excused[reason] = countDisjoint(j.excused[reason])
	}

	for _, n := range xslices.SortedSet(j.refusing) {
		result.Unserved = append(result.Unserved, j.describeRefusals(n))
	}

	slices.SortStableFunc(j.outages, func(a, b outage) int { return cmp.Compare(a.last().invoked, b.last().invoked) })
	var enforced []outage
	for _, o := range j.outages {
		if j.promise.Failover != Undeclared || !j.major.At(o.last().invoked).IsImpaired {
			enforced = append(enforced, o)
		} else if result.Unexercised == nil {
			result.Unexercised = fmt.Errorf("%w, and %s", ErrUndeclared, j.violation([]outage{o}).Message)
		}
	}
	if len(enforced) > 0 {
		result.Violations = []checker.Violation{*j.violation(enforced)}
		result.Longest = j.broadest(enforced).period()
	} else if j.doubtful != nil {
		result.Doubt = j.describeDoubt(j.doubtful)
	} else if j.suspicious != nil {
		result.Suspicion = j.describeSuspicion(*j.suspicious, j.suspiciousExcuse)
	}

	for _, property := range []*checker.Property{&Majority, &Recovery} {
		violates := func(v checker.Violation) bool { return v.Check == property.Title }
		violations := xslices.Count(result.Violations, violates)
		if times := j.countEnforced(property) + uint64(violations); times > 0 {
			result.Checks = append(result.Checks, checker.CheckCount{Property: *property, Times: times})
		}
	}
	return result
}

// countEnforced returns the number of successes whose failure could have violated a property. If
// there were impairments, Majority counts only during them, so that the count shows a tested
// failover.
func (j *judge) countEnforced(property *checker.Property) (times uint64) {
	hadImpairments := j.timeline.At(checker.Never).WasImpaired
	req := j.newRequirement(class{}, j.model.Groups)
	for i, successes := range j.successes {
		if successes == 0 {
			continue
		}
		switch p := j.timeline.Period(i); {
		case propertyOf(p) != property:
		case property == &Recovery || !hadImpairments:
			times += successes
		case p.IsImpaired && j.promise.Failover == Promised && req.demandAt(p.From) == fullDemand:
			times += successes
		}
	}
	return times
}

// distinctRequests sorts requests for Result.Pending, and removes the duplicates.
func distinctRequests(requests []Request) []Request {
	slices.SortStableFunc(requests, func(a, b Request) int {
		return cmp.Or(cmp.Compare(b.Failures, a.Failures), cmp.Compare(b.FailedAt, a.FailedAt))
	})
	seen := map[Request]bool{}
	return slices.DeleteFunc(requests, func(r Request) bool {
		r.FailedAt, r.Failures, r.Partial = 0, 0, false
		isDuplicate := seen[r]
		seen[r] = true
		return isDuplicate
	})
}

// countDisjoint returns the number of outages once those that overlap are joined. It sorts them.
func countDisjoint(outages []Outage) (n int) {
	slices.SortFunc(outages, func(a, b Outage) int { return cmp.Compare(a.From, b.From) })
	end := checker.Beginning
	for _, o := range outages {
		if o.From > end {
			n++
		}
		end = max(end, o.To)
	}
	return n
}

// propertyOf returns the property that an outage in a period violates.
func propertyOf(p *health.Period) *checker.Property {
	if p.WasImpaired && !p.IsImpaired {
		return &Recovery
	}
	return &Majority
}
