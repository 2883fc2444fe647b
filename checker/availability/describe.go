package availability

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/health"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// namedMax bounds the keys, and the nodes, that a message names.
const namedMax = 3

// concurrent returns those of the outages that overlap the first, and violate the same property. They must
// be sorted by the end of their evidence.
func (j *judge) concurrent(outages []outage) []outage {
	first := outages[0].last()
	return xslices.Filter(outages, func(o outage) bool {
		return o.requests[0].invoked <= first.invoked && j.propertyAt(o.last()) == j.propertyAt(first)
	})
}

// propertyAt returns the property that an outage violates if a request completes its evidence.
func (j *judge) propertyAt(r *request) *checker.Property { return propertyOf(j.timeline.At(r.invoked)) }

// broadest returns the broadest of the concurrent outages. One defect causes outages of many classes.
func (j *judge) broadest(outages []outage) outage {
	return slices.MinFunc(j.concurrent(outages), func(a, b outage) int { return cmp.Compare(a.narrowness(), b.narrowness()) })
}

// violation returns the violation for the broadest of the outages.
func (j *judge) violation(outages []outage) *checker.Violation {
	o := j.broadest(outages)
	from, last := o.requests[0].invoked, o.last()
	failures := xslices.Filter(o.requests, func(r *request) bool { return !r.succeeded })
	subject := phrase.Format("%s %s%s", o.amount(), o.kind, j.describeScope(failures))
	limit := j.limitOf(o.class).Round(time.Millisecond)
	length := o.length().Round(time.Millisecond)
	nodes, lastError := j.describeHealth(j.timeline.At(last.invoked)), cmp.Or(last.err, "no response")
	text := phrase.Format(
		"%s succeeded for at least %v, although %s and the limit is %v; "+
			"%d of %d requests failed, the last one with: %s%s",
		subject, length, nodes, limit, len(failures), len(o.requests), lastError, describeOtherKinds(o, j.concurrent(outages)))
	text = text.Briefly("%s succeeded within the limit of %v, although %s (last error: %s)",
		subject, limit, nodes, lastError)
	v := j.propertyAt(last).Violation("%s", text)
	v.Witnesses = witnessesOf(o, failures)
	v.Workload = o.history.Workload
	v.Since, v.At = from, last.returned
	v.Events = []checker.Event{
		{At: from, Text: fmt.Sprintf("from now on, %s succeeds, although a majority is healthy", subject)},
		{At: v.At, Text: fmt.Sprintf("the requests have failed for longer than %v", limit)},
	}
	return v
}

// amount returns how many requests of the class succeed in an outage.
func (c class) amount() string {
	if c.isPartial {
		return "almost no"
	}
	return "no"
}

// describeDoubt returns Result.Doubt for the longest of the broadest outages.
func (j *judge) describeDoubt(outages []outage) string {
	o := slices.MinFunc(outages, func(a, b outage) int {
		return cmp.Or(cmp.Compare(a.narrowness(), b.narrowness()), cmp.Compare(b.length(), a.length()))
	})
	return "long outage beside an untouched majority: " + j.describeLength(o) + "; no impaired node was seen to lead"
}

// describeSuspicion returns Result.Suspicion for an outage and the reason of its excuse.
func (j *judge) describeSuspicion(o outage, reason string) string {
	excuse := fmt.Sprintf("a fault (%s) has impaired the leader or some of those nodes", reason)
	if reason == noFailoverReason {
		excuse = "the system promises no failover"
	}
	return "long outage of a running and connected majority: " + j.describeLength(o) +
		"; that is no violation only because " + excuse
}

// describeLength describes an outage beyond the limit.
func (j *judge) describeLength(o outage) string {
	return fmt.Sprintf("for %v from %s on, %s %s%s succeeded, although the limit is %v",
		o.length().Round(time.Millisecond), checker.Clock(o.requests[0].invoked), o.amount(), o.kind,
		j.describeScope(o.requests), j.limitOf(o.class).Round(time.Millisecond))
}

// describeRefusals returns Result.Unserved for a node that has refused all requests.
func (j *judge) describeRefusals(n world.NodeID) string {
	return fmt.Sprintf("a node has never served: %s has refused all requests, although the others serve them; "+
		"it may be stuck, so read its log; if it serves no clients by design, give the client the addresses of all nodes",
		j.nameOf(n))
}

// witnessesOf returns the last success before an outage, and its first, middle and last failure.
func witnessesOf(o outage, failures []*request) (witnesses []checker.Op) {
	shown := slices.Compact([]*request{failures[0], failures[len(failures)/2], failures[len(failures)-1]})
	success := -1
	for i, op := range checker.Each(o.history.Ops) {
		key := cmp.Or(op.Key, op.Start)
		isSame := func(r *request) bool { return r.client == op.Client && r.invoked == op.Invoke && r.key == key }
		switch {
		case op.Kind != o.kind:
		case op.Outcome == checker.Ok && op.Invoke < failures[0].invoked:
			isOfClass := (o.key == nil || o.key.name == key) && (o.node == 0 || o.node == world.NodeID(op.Store))
			if isOfClass && op.Client != checker.Start {
				success = i
			}
		case slices.ContainsFunc(shown, isSame):
			failure := *o.history.Ops.At(i, nil)
			failure.Store = cmp.Or(failure.Store, uint64(xslices.Find(shown, isSame).through))
			witnesses = append(witnesses, failure)
			shown = slices.DeleteFunc(shown, isSame)
		}
	}
	if success >= 0 {
		witnesses = slices.Insert(witnesses, 0, *o.history.Ops.At(success, nil))
	}
	return witnesses
}

// narrowness orders classes from the one that tells a reader the most.
func (c class) narrowness() int {
	switch {
	case c.isPartial:
		return 4
	case c.key != nil && c.node != 0:
		return 3
	case c.key != nil:
		return 2
	case c.node != 0:
		return 1
	}
	return 0
}

// describeScope returns a phrase such as " of k1, k2 through n3". It names the keys and nodes that
// were really tried, which may be far fewer than those of the class.
func (j *judge) describeScope(failures []*request) (scope phrase.Text) {
	keys := xslices.SortedSet(xslices.Map(failures, func(r *request) string { return r.key }))
	if keys = xslices.Without(keys, ""); len(keys) > 0 {
		scope = phrase.Format(" of %s", listFirst(xslices.Map(keys, phrase.Key)))
	}
	nodes := xslices.SortedSet(xslices.Map(failures, func(r *request) world.NodeID { return r.through }))
	if nodes = xslices.Without(nodes, 0); len(nodes) > 0 {
		mention := func(id world.NodeID) phrase.Text { return phrase.Node(id, j.nameOf(id)) }
		scope = phrase.Format("%s through %s", scope, listFirst(xslices.Map(nodes, mention)))
	}
	return scope
}

// nameOf returns the name of a node.
func (j *judge) nameOf(id world.NodeID) string {
	return xslices.Find(j.record.Nodes, func(n health.Node) bool { return n.ID == id }).Name
}

// listFirst joins the first namedMax items, and counts the others.
func listFirst(items []phrase.Text) phrase.Text {
	if more := len(items) - namedMax; more > 0 {
		return phrase.Format("%s and %d more", phrase.Join(items[:namedMax], ", "), more)
	}
	return phrase.Join(items, ", ")
}

// describeHealth returns a clause such as "only n2 was paused".
func (j *judge) describeHealth(p *health.Period) phrase.Text {
	if !p.WasImpaired {
		return phrase.Format("all nodes were healthy")
	}
	var predicates []string
	subjects := map[string][]phrase.Text{}
	for _, n := range j.record.Nodes {
		if h := p.StateOf(n.ID); h.Condition != health.Healthy && p.Holds(h.Cause) {
			predicate := describeState(h)
			if subjects[predicate] == nil {
				predicates = append(predicates, predicate)
			}
			subjects[predicate] = append(subjects[predicate], phrase.Node(n.ID, n.Name))
		}
	}
	clauses := xslices.Map(predicates, func(predicate string) phrase.Text {
		return clauseOf(subjects[predicate], predicate)
	})
	switch {
	case !p.IsImpaired:
		return phrase.Format("all faults were healed")
	case len(clauses) == 0:
		return phrase.Format("a majority was healthy")
	case len(predicates) == 1 && len(subjects[predicates[0]]) == len(j.record.Nodes):
		return phrase.Format("the faults were minor (%s)", clauses[0])
	}
	return phrase.Format("only %s", phrase.Join(clauses, " and "))
}

// clauseOf returns a clause such as "n1, n2 were paused". predicate is in the singular.
func clauseOf(nodes []phrase.Text, predicate string) phrase.Text {
	if rest, ok := strings.CutPrefix(predicate, "was "); ok && len(nodes) > 1 {
		predicate = "were " + rest
	}
	return phrase.Format("%s %s", phrase.Join(nodes, ", "), predicate)
}

// describeState returns a predicate such as "was paused".
func describeState(h health.State) string {
	switch h.Cause.Kind {
	case world.LinksCut:
		if h.Condition == health.Absent {
			return "was cut off"
		}
		return "had lost some links"
	case world.LinksDegraded:
		return "had unreliable links"
	case world.DiskImpaired:
		return "had a faulty disk"
	case world.ClockChanged:
		return "had a wrong clock"
	}
	return "was " + string(h.Cause.Kind)
}

// describeOtherKinds names the kinds of requests that have had outages at the time of o, or returns
// "".
func describeOtherKinds(o outage, concurrent []outage) string {
	kinds := xslices.SortedSet(xslices.Map(concurrent, func(other outage) checker.OpKind { return other.kind }))
	if kinds = xslices.Without(kinds, o.kind); len(kinds) == 0 {
		return ""
	}
	return " (also failing: " + xslices.Join(kinds, ", ", checker.OpKind.String) + ")"
}
