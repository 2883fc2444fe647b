package availability

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// An outage is a period in which requests for a key wait or fail, and none succeeds. A violation is one
// that outlasts the limit. This file measures the shorter ones.
//
// One request that waits may merely have been lost, so it takes two, unless the history has a single
// client. Reads do not end an outage of writes that fail, but a write that they overtake no longer counts
// as waiting, and vice versa. The same rule over all keys finds an outage in which each client waits for a
// different key.

const (
	// outageMin is the length below which a wait is mere latency.
	outageMin = 100 * time.Millisecond
	// retryGapMax is the longest time after a failure for which an outage lasts without another request.
	retryGapMax = 250 * time.Millisecond
)

// measureOutages updates the longest outage with those of the tracker's history.
func (t *tracker) measureOutages() {
	var all []*request
	var keys []string
	byKey := map[string][]*request{}
	for i := range t.measured {
		r := &t.measured[i]
		all = append(all, r)
		if byKey[r.key] == nil {
			keys = append(keys, r.key)
		}
		byKey[r.key] = append(byKey[r.key], r)
	}
	witnesses := 1
	if slices.ContainsFunc(all, func(r *request) bool { return r.client != all[0].client }) {
		witnesses = 2
	}
	t.measureScope(nil /* key */, all, witnesses)
	for _, key := range keys {
		t.measureScope(&keyState{name: key}, byKey[key], witnesses)
	}
}

// measureScope measures the outages of the reads and of the writes among the requests for a key, or for all
// keys if key is nil. An outage needs the given number of witnesses at any time.
func (t *tracker) measureScope(key *keyState, requests []*request, witnesses int) {
	j := t.judge
	if len(requests) < witnesses {
		return
	}
	durationMax := slices.MaxFunc(requests, func(a, b *request) int { return cmp.Compare(a.duration(), b.duration()) }).duration()
	firstFrom := func(at world.Time) int {
		return sort.Search(len(requests), func(i int) bool { return requests[i].invoked >= at })
	}
	for _, reads := range []bool{true, false} {
		for _, o := range findOutages(t.marksOf(key, requests, reads), witnesses) {
			if o.Length() < outageMin || o.Length() <= j.longest.Length() {
				continue
			}
			nearby := requests[firstFrom(o.From.Add(-durationMax-retryGapMax)):firstFrom(o.To)]
			during := xslices.Filter(nearby, func(r *request) bool {
				return r.reads() == reads && o.From <= r.returned.Add(retryGapMax)
			})
			req := j.requirementOf(&streak{class: class{key: key}, requests: during}, o.From)
			if !triesOneOfSeveral(req, during) {
				req.ignoresMinority = true // the figure states what the clients saw, even if it has an excuse
				j.measureDemanded(req, o)
			}
		}
	}
}

// measureDemanded updates the longest outage with the parts of o in which a quorum was untouched.
func (j *judge) measureDemanded(req requirement, o Outage) {
	if req.key != nil {
		o.Key = req.key.name
	}
	for _, sp := range req.spans(o.From, o.To) {
		if length := sp.to.Sub(sp.from); sp.demand == fullDemand && length >= outageMin && length > j.longest.Length() {
			j.longest = o
			j.longest.From, j.longest.To = sp.from, sp.to
		}
	}
}

// triesOneOfSeveral reports whether the requests that have not succeeded were all bound to one node, although
// others may have served them.
func triesOneOfSeveral(req requirement, requests []*request) bool {
	failures := xslices.Filter(requests, func(r *request) bool { return !r.succeeded })
	if len(failures) == 0 || failures[0].through == 0 || len(req.candidates(failures[0].invoked)) <= 1 {
		return false
	}
	return !slices.ContainsFunc(failures, func(r *request) bool { return r.through != failures[0].through })
}

// mark is a time at which the evidence for an outage changes.
type mark struct {
	at world.Time
	// change is the change of the number of witnesses, among which a prompt failure counts twice. It is 0
	// for a success, which ends an outage.
	change int
	// seen is at, except for a failure, which remains a witness after it was last seen.
	seen world.Time
	kind checker.OpKind
}

// marksOf returns the marks of either the reads or the writes among the requests, in order.
func (t *tracker) marksOf(key *keyState, requests []*request, reads bool) (marks []mark) {
	// overtaken is the first return of a success that was invoked after the current request.
	overtaken := checker.Never
	witness := &request{invoked: checker.Never}
	for _, r := range slices.Backward(requests) {
		if r.reads() == reads && !r.isPartOfSameCall(witness) && t.isWitness(r, key) {
			witness = r
			lastSeen := min(r.returned, overtaken)
			end := lastSeen
			if !r.succeeded && r.returned <= overtaken {
				end = end.Add(retryGapMax)
			}
			weight := 1
			if !r.succeeded && r.duration() < outageMin {
				weight = 2 // it was not lost
			}
			marks = append(marks,
				mark{at: r.invoked, seen: r.invoked, change: weight, kind: r.kind},
				mark{at: end, seen: lastSeen, change: -weight})
		}
		if r.succeeded {
			overtaken = min(overtaken, r.returned)
			if r.reads() == reads {
				marks = append(marks, mark{at: r.returned, seen: r.returned})
			}
		}
	}
	slices.SortStableFunc(marks, func(a, b mark) int { return cmp.Or(cmp.Compare(a.at, b.at), a.change-b.change) })
	return marks
}

// isWitness reports whether a request shows an outage of a key, or of all keys, for as long as it has not
// succeeded.
func (t *tracker) isWitness(r *request, key *keyState) bool {
	j := t.judge
	negligible := j.promise.tolerance().Negligible
	switch {
	case r.kind.MayBlock(), r.isCompound && key != nil:
		return false // it may wait for another client, or for another key
	case r.duration() <= negligible && (r.succeeded || r.mayConflict()):
		return false
	case j.major.ClientEffect(r.client, r.invoked, r.returned) != nil:
		return false
	case r.succeeded || r.through == 0:
		return true
	}
	// A node may refuse the keys that another one leads.
	s := t.serviceOf(r.kind)
	return s.hasSucceeded && j.served[r.through] && (key == nil || s.symmetry.holds)
}

// findOutages returns the periods without a success in which there are enough witnesses.
func findOutages(marks []mark, witnesses int) (all []Outage) {
	var current *Outage
	count := 0
	for _, m := range marks {
		count += m.change
		if current != nil {
			current.To = max(current.To, m.seen)
			if m.change == 0 || count < witnesses {
				all, current = append(all, *current), nil
			}
		}
		if current == nil && m.change > 0 && count >= witnesses {
			current = &Outage{From: m.at, To: m.at, Kind: m.kind}
		}
	}
	return all
}
