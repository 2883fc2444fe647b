package availability

import (
	"slices"

	"ordeal/checker"
	"ordeal/world"
)

const (
	// A partial outage is one in which a few requests still succeed. It continues while its score
	// is positive. A failure adds 1, and a success subtracts successWeight, so the score grows if
	// over three quarters of the requests fail. This is Page's cumulative sum ("Continuous
	// inspection schemes", 1954).
	successWeight = 3
	// scoreMax bounds the score, so that a partial outage ends soon after a long total one.
	scoreMax = 60
	// SuccessesToSettle is the number of consecutive successes after which the request of a partial
	// outage is no longer pending.
	SuccessesToSettle = 3
)

// class is a set of requests of which some must succeed.
type class struct {
	*service
	// key is nil for all keys.
	key *keyState
	// node is the node to which the clients are bound, or 0 for all.
	node world.NodeID
	// isPartial is set if a rare success does not end a streak of the class.
	isPartial bool
}

// streak is a sequence of requests of one class that begins with a failure. Only that of a partial
// outage includes successes.
type streak struct {
	class
	// requests is in the order of the invocations.
	requests []*request
	// score is that of a partial outage.
	score int
}

// service holds the state of one kind of request in one history.
type service struct {
	history *History
	kind    checker.OpKind
	// hasSucceeded is set once any request has.
	hasSucceeded bool
	symmetry     symmetry
	// open holds the streaks of the classes for all keys.
	open []*streak
	// keys holds the keys that have failed, and those that symmetry has needed. order lists them.
	keys  map[string]*keyState
	order []*keyState
	// failingKeys is the number of keys that have an open streak.
	failingKeys int
}

// keyState holds the state of one kind of request on one key.
type keyState struct {
	name string
	open []*streak
	// lastSuccess belongs to symmetry.
	lastSuccess success
}

// tracker finds the streaks of a history, and passes them to the judge.
type tracker struct {
	judge    *judge
	history  *History
	services []*service
	// ended holds the streaks that have ended, and that may matter. They are judged last, because
	// later requests may show what the system promises.
	ended []*streak
	// measured holds all requests if Record.MeasuresOutages is set.
	measured []request
}

// newTracker returns a tracker that has seen no request.
func newTracker(j *judge, h *History) *tracker { return &tracker{judge: j, history: h} }

// add follows the next request.
func (t *tracker) add(r *request) {
	s := t.serviceOf(r.kind)
	if t.judge.record.MeasuresOutages {
		t.measured = append(t.measured, *r)
	}
	if r.succeeded {
		t.judge.countSuccess(r)
		t.addSuccess(s, r)
	} else {
		s.addFailure(new(*r))
	}
}

// serviceOf returns the service of a kind, which it creates if necessary.
func (t *tracker) serviceOf(kind checker.OpKind) *service {
	for _, s := range t.services {
		if s.kind == kind {
			return s
		}
	}
	s := &service{history: t.history, kind: kind, keys: map[string]*keyState{}}
	t.services = append(t.services, s)
	return s
}

// stateOf returns the state of a key, which it creates if necessary.
func (s *service) stateOf(key string) *keyState {
	k := s.keys[key]
	if k == nil {
		k = &keyState{name: key}
		s.keys[key] = k
		s.order = append(s.order, k)
	}
	return k
}

// addFailure extends or begins the streak of each class of a failed request.
func (s *service) addFailure(r *request) {
	s.symmetry.addFailure()
	k := s.stateOf(r.key)
	if len(k.open) == 0 {
		s.failingKeys++
	}
	extend(&s.open, class{service: s}, r)
	extend(&k.open, class{service: s, key: k}, r)
	if r.through != 0 {
		extend(&s.open, class{service: s, node: r.through}, r)
		extend(&k.open, class{service: s, key: k, node: r.through}, r)
	}
	if !r.mayConflict() {
		extend(&s.open, class{service: s, node: r.through, isPartial: true}, r)
	}
}

// extend adds a failure to the open streak of a class, which it begins if there is none.
func extend(open *[]*streak, c class, r *request) {
	i := slices.IndexFunc(*open, func(st *streak) bool { return st.class == c })
	if i < 0 {
		*open = append(*open, &streak{class: c, requests: []*request{r}, score: 1})
	} else if st := (*open)[i]; !st.last().isPartOfSameCall(r) {
		st.requests = append(st.requests, r)
		st.score = min(st.score+1, scoreMax)
	}
}

// addSuccess ends the streaks of the classes of a successful request.
func (t *tracker) addSuccess(s *service, r *request) {
	s.hasSucceeded = true
	if r.through != 0 && !s.symmetry.holds {
		s.symmetry.noteTransfers(t.judge.record.Transfers, r)
		s.symmetry.addSuccess(&s.stateOf(r.key).lastSuccess, r)
	}
	t.endStreaks(&s.open, r)
	if s.failingKeys == 0 {
		return
	}
	if k := s.keys[r.key]; k != nil && len(k.open) > 0 {
		t.endStreaks(&k.open, r)
		if len(k.open) == 0 {
			s.failingKeys--
		}
	}
}

// endStreaks removes those of the open streaks that a success ends.
func (t *tracker) endStreaks(open *[]*streak, r *request) {
	*open = slices.DeleteFunc(*open, func(st *streak) bool {
		if st.node != 0 && st.node != r.through {
			return false
		}
		if st.isPartial && st.score > successWeight {
			st.score -= successWeight
			st.requests = append(st.requests, new(*r))
			return false
		}
		if len(st.requests) >= failuresMin {
			t.ended = append(t.ended, st)
		}
		return true
	})
}

// finish passes all streaks to the judge.
func (t *tracker) finish() {
	var open []*streak
	for _, s := range t.services {
		open = append(open, s.open...)
		for _, k := range s.order {
			open = append(open, k.open...)
		}
	}
	for _, st := range slices.Concat(t.ended, open) {
		t.judge.examine(st)
	}
	for _, st := range open {
		t.judge.addPending(st)
	}
}

// last returns the latest request of the streak.
func (st *streak) last() *request { return st.requests[len(st.requests)-1] }

// recentFailure returns the latest failure, or nil if SuccessesToSettle successes have followed it.
func (st *streak) recentFailure() *request {
	for _, r := range slices.Backward(st.requests[max(0, len(st.requests)-SuccessesToSettle):]) {
		if !r.succeeded {
			return r
		}
	}
	return nil
}

// switchesMin is the number of switches that show a symmetry.
const switchesMin = 3

// symmetry infers whether a system serves a kind of request through all of its nodes, as opposed to
// only through the leader of each key.
//
// A switch is a success through one node that follows a success on the same key through another. A
// change of the leader explains the switches in one direction. Several directions, without any
// failure or leader transfer in between, show that the nodes serve at the same time.
type symmetry struct {
	// holds is set once the history has shown the symmetry.
	holds bool
	// failures counts the failed requests.
	failures int
	// transfers counts the leader transfers that have begun.
	transfers int
	// switches counts the switches since the latest failure.
	switches int
	// direction holds the two nodes of the first of them.
	direction [2]world.NodeID
	// hasOtherDirection is set if another one had different nodes.
	hasOtherDirection bool
}

// success describes the latest success on a key.
type success struct {
	through  world.NodeID
	returned world.Time
	// failures is symmetry.failures at that time.
	failures int
}

// addFailure discards the evidence so far.
func (sy *symmetry) addFailure() {
	*sy = symmetry{holds: sy.holds, failures: sy.failures + 1, transfers: sy.transfers}
}

// noteTransfers discards the evidence so far if another transfer has begun before r has returned. A
// transfer moves the service to another node without any failure.
func (sy *symmetry) noteTransfers(transfers []world.Time, r *request) {
	for ; sy.transfers < len(transfers) && transfers[sy.transfers] <= r.returned; sy.transfers++ {
		sy.addFailure()
	}
}

// addSuccess compares a success with the previous one on its key, and replaces that one.
func (sy *symmetry) addSuccess(previous *success, r *request) {
	isComparable := previous.through != 0 && previous.failures == sy.failures
	if isComparable && r.invoked < previous.returned {
		return // the order of concurrent requests is unknown
	}
	if isComparable && previous.through != r.through {
		direction := [2]world.NodeID{previous.through, r.through}
		if sy.switches == 0 {
			sy.direction = direction
		}
		sy.switches++
		sy.hasOtherDirection = sy.hasOtherDirection || direction != sy.direction
		sy.holds = sy.hasOtherDirection && sy.switches >= switchesMin
	}
	*previous = success{through: r.through, returned: r.returned, failures: sy.failures}
}
