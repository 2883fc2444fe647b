package harness

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// The step partial-healing checks that a healthy majority serves; see docs/decisions/verdicts.md.
//
//  1. The clients show which requests succeed without any fault.
//  2. A minority gets a fault, which it keeps until the end of the step. It may have had that fault before.
//  3. In some steps, another node has a fault for a while, so that no quorum is left.
//  4. Those requests must succeed again within a limit, and keep doing so.
//  5. The leader must be able to hand over to another healthy node.
//
// If the requests fail, the step heals the minority too, and accuses the system only if they then
// succeed. A system that rejects them for another reason, such as a full quota, is left to other checks.

// Availability describes what a system promises while a minority of its nodes is faulty.
type Availability struct {
	// Limit is the time within which a healthy majority must serve again, and complete a leader transfer.
	Limit time.Duration
	// Undeclared, unless it is "", turns a missed limit into a warning that ends with this advice. It is for
	// a limit that rests on a guess.
	Undeclared string
	// SyncDelay is the longest delay of a sync of a slow disk. It must be positive.
	SyncDelay time.Duration
	// Prolonged lets some steps last for over a hundred election times, to outlast all timeouts, and lets the
	// minority recover and fail again. It is for a system whose idle time is cheap.
	Prolonged bool
	// Meanwhile, unless it is nil, makes further checks once the majority has served. The minority still has
	// its fault, and the clients visit the regions. suspend makes them wait until the step ends. Its result
	// is that of a check.
	Meanwhile func(p world.Proc, m *nemesis.Minority, regions []target.Region, suspend func()) error
}

// PartialHealingStep keeps the faults of a minority. Its Run must call StepRun.HealPartially.
var PartialHealingStep = StepKind{
	Name:  "partial-healing",
	About: "a minority keeps a fault, while the others must serve the clients and transfer their leadership",
	Needs: []string{
		"kill/store", "pause/node", "partition/store", "restart/store", "disk/device",
		"partition/pd", "transfer-leader/store",
	},
	Uses:      []string{"kill/pd"},
	Selective: true,
}

// The properties that the step checks.
var (
	availabilityProperty = checker.Property{
		Title:  "healthy majority does not serve",
		Text:   "A majority of healthy, connected nodes serves reads and writes within a time limit.",
		Stalls: true,
	}
	transferProperty = checker.Property{
		Title: "leader transfers keep failing",
		Text:  "A leader transfer between healthy nodes succeeds within a few attempts, also under writes.",
	}
)

// The numbers of the actions that shrinking may omit. Those of Availability.Meanwhile follow.
const (
	disturbAction = 1001 + iota
	slowDisksAction
	transferAction
	rehearseAction
)

const (
	// observedRegionsMax bounds the regions that the clients visit.
	observedRegionsMax = 3
	// They visit each region visitsPerElection times per election time, and transferVisitsPerElection times
	// during a transfer.
	visitsPerElection         = 4
	transferVisitsPerElection = 50
	// clientPausesPerElection slows the clients of a real server down, which would otherwise make the step
	// cost as much as the faults.
	clientPausesPerElection = 8
	// The quorum is disturbed for between an election time divided by disturbanceDivisor, and
	// disturbanceElectionsMax election times.
	disturbanceDivisor      = 8
	disturbanceElectionsMax = 2
	// Requests must still succeed after between one and holdElectionsMax election times. A system needs about
	// one to notice the fault, and may stop serving only then.
	holdElectionsMax = 2
	// One in prolongedOdds steps of a system that allows it makes that disturbance, or else the time after
	// it, last between prolongedElectionsMin and prolongedElectionsMax election times. The clients then visit
	// each region only once per election time.
	prolongedOdds         = 5
	prolongedElectionsMin = 30
	prolongedElectionsMax = 120
	// One in relapseOdds of its steps gives the minority its fault twice. The first fault, and the recovery from it,
	// each last between relapseElectionsMin and relapseElectionsMax election times.
	relapseOdds         = 2
	relapseElectionsMin = 2
	relapseElectionsMax = 10
	// failuresMin is the number of requests that must have failed in a gap before the system is accused.
	failuresMin = 3
	// transferSyncDelayMax bounds the delay of the syncs during a transfer. It is that of a hard disk.
	transferSyncDelayMax = 20 * time.Millisecond
	// partialHealingLimits bounds the waits of a step, in multiples of Availability.Limit.
	partialHealingLimits = 12
)

// partialHealing is the state of the step.
type partialHealing struct {
	*injector
	promise Availability
	step    *StepRun
	in      *nemesis.Injector
	p       world.Proc
	rng     *rand.Rand
	// began is the start of the step.
	began    world.Time
	minority *nemesis.Minority
	// isMinorityFaulty is set while the minority has its lasting fault.
	isMinorityFaulty bool
	// demands lists the services that have worked before the faults.
	demands []demand
	// leaves end the current visits of the clients.
	leaves []func()
}

// demand is a service in a scope.
type demand struct {
	service
	scope
}

// requests returns those of ops that need the demand.
func (d demand) requests(ops []*checker.Op) []*checker.Op {
	return xslices.Filter(ops, func(op *checker.Op) bool { return serviceOf(op) == d.service && d.covers(op) })
}

// isServedSince reports whether a request that was invoked at or after a time has succeeded.
func (d demand) isServedSince(ops []*checker.Op, from world.Time) bool {
	return slices.ContainsFunc(ops, func(op *checker.Op) bool {
		return op.Outcome == checker.Ok && op.Invoke >= from && serviceOf(op) == d.service && d.covers(op)
	})
}

// HealPartially performs a step of the kind PartialHealingStep, and returns its result.
func (r *StepRun) HealPartially(promise Availability) error {
	in := r.Injector()
	limit := stepElectionsMax*in.Election + partialHealingLimits*(promise.Limit+r.injector.cfg.recoveryLimit())
	return r.performWithin(limit, func(p world.Proc) error {
		s := &partialHealing{injector: r.injector, promise: promise, step: r, in: in, p: p, rng: r.Rand(0), began: p.Now()}
		defer s.env.Locked(func() { s.clients.pauseMax, s.clients.suspended = 0, false })
		return s.run()
	})
}

// run performs the parts of the step in order.
func (s *partialHealing) run() error {
	var unfit string
	if s.minority, unfit = nemesis.ChooseMinority(s.p, s.in, s.rng, s.promise.SyncDelay); unfit != "" {
		return Inapplicable(unfit)
	}
	if s.promise.Prolonged {
		s.rehearse()
	}
	regions := s.minority.Regions(observedRegionsMax)
	s.visit(regions, s.in.Election/visitsPerElection)
	defer s.visit(nil, 0)
	if s.cfg.Wall {
		s.env.Locked(func() { s.clients.pauseMax = s.in.Election / clientPausesPerElection })
	}
	if s.findDemands(regions); len(s.demands) == 0 {
		return Inapplicable("no read or write has succeeded before the faults of the step")
	}

	s.minority.Begin(s.p)
	s.isMinorityFaulty = true
	limit, hold := s.disturbQuorum(regions)
	if err := s.checkService(limit, hold); err != nil || s.in.Failed() {
		return err
	}
	if err := s.checkTransfer(regions); err != nil || s.promise.Meanwhile == nil || s.in.Failed() {
		return err
	}
	suspend := func() { s.env.Locked(func() { s.clients.suspended = true }) }
	return s.promise.Meanwhile(s.p, s.minority, regions, suspend)
}

// visit makes the clients use each of the regions at a mean interval, in place of their previous visits.
func (s *partialHealing) visit(regions []target.Region, pause time.Duration) {
	for _, leave := range s.leaves {
		leave()
	}
	s.leaves = xslices.Map(regions, func(r target.Region) func() {
		return s.in.Visit(target.Visit{Pause: pause, Patient: true}, r)
	})
}

// rehearse may let the minority have its fault and recover. The step then counts its time from the recovery.
func (s *partialHealing) rehearse() {
	relapses := xrand.OneIn(s.rng, relapseOdds)
	length := xrand.Between(s.rng, relapseElectionsMin*s.in.Election, relapseElectionsMax*s.in.Election)
	if relapses && s.minority.Fault != "" && s.step.Performs(rehearseAction) {
		s.minority.Rehearse(s.p, rehearseAction, length)
		s.p.Sleep(length)
		s.began = s.p.Now()
	}
}

// withRequests calls f with the requests of the step so far. It omits those of clients that are bound to the
// minority, if they have failed or if the minority cannot have used the others. f must not block.
func (s *partialHealing) withRequests(f func(ops []*checker.Op)) {
	isAlone := s.isMinorityFaulty && (s.minority.IsUnreachable() || s.minority.Fault == nemesis.MinorityDeaf)
	counts := func(op *checker.Op) bool {
		isOfMinority := s.cfg.Wall && slices.Contains(s.minority.Nodes, world.NodeID(op.Store))
		return !isOfMinority || (op.Outcome == checker.Ok && !isAlone)
	}
	s.env.Locked(func() { f(xslices.Filter(s.record.requestsSince(s.began), counts)) })
}

// findDemands waits until the clients have been served, and sets s.demands.
func (s *partialHealing) findDemands(regions []target.Region) {
	scopes := []scope{wholeSystem}
	if feed, ok := target.As[target.ChangeFeed](s.env.target); ok {
		scopes = xslices.Map(regions, func(r target.Region) scope { return regionScope(feed, r) })
	}
	nodes := s.nodeScopes()
	// A workload may lack reads or writes, so it is only for a short time that the step waits for all.
	for patience := s.began.Add(idleElections * s.in.Election); s.p.Now().Sub(s.began) < s.promise.Limit; {
		s.p.Sleep(s.in.Election / visitsPerElection)
		s.demands = nil
		missing := len(services) * len(scopes)
		s.withRequests(func(ops []*checker.Op) {
			for _, kind := range services {
				isServed := func(sc scope) bool { return demand{kind, sc}.isServedSince(ops, s.began) }
				served := xslices.Filter(scopes, isServed)
				missing -= len(served)
				// If only some nodes serve requests themselves, they may well be those that lead.
				servesItself := func(n nodeScope) bool {
					return isServed(scope{covers: func(op *checker.Op) bool { return world.NodeID(op.Store) == n.node }})
				}
				if len(nodes) > 0 && xslices.Count(nodes, servesItself) == len(nodes) {
					isHealthy := func(n nodeScope) bool { return !slices.Contains(s.minority.Nodes, n.node) }
					served = append(served, xslices.Select(nodes, isHealthy, func(n nodeScope) scope { return n.scope })...)
				}
				s.demands = append(s.demands, xslices.Map(served, func(sc scope) demand { return demand{kind, sc} })...)
			}
		})
		if missing == 0 || (len(s.demands) > 0 && s.p.Now() >= patience) {
			return
		}
	}
}

// nodeScope is the scope of the clients that are bound to a node.
type nodeScope struct {
	scope
	node world.NodeID
}

// nodeScopes returns a scope for each store, if clients are bound to stores and each of the healthy ones
// can be expected to serve its own.
func (s *partialHealing) nodeScopes() (scopes []nodeScope) {
	_, isSharded := target.As[target.RegionMap](s.env.target)
	stores := xslices.Filter(s.env.target.Nodes(), func(n target.Node) bool { return n.Role == target.RoleStore })
	if isSharded || !s.minority.IsUnreachable() || len(stores) != s.clients.readFrom {
		return nil
	}
	for i, n := range stores {
		covers := func(op *checker.Op) bool {
			if op.Outcome == checker.Ok {
				return nodeOfClient(op.Client, len(stores)) == i // another node may have responded
			}
			return world.NodeID(op.Store) == n.ID
		}
		suffix := phrase.Format(" through %s", phrase.Node(n.ID, n.Name))
		scopes = append(scopes, nodeScope{scope: scope{suffix: suffix, covers: covers}, node: n.ID})
	}
	return scopes
}

// disturbQuorum may inject and heal a fault of the quorum. It returns the time within which the quorum must
// then serve, and the time for which it must keep doing so.
func (s *partialHealing) disturbQuorum(regions []target.Region) (limit, hold time.Duration) {
	election := s.in.Election
	disturbs := xrand.OneIn(s.rng, 2)
	length := xrand.LogBetween(s.rng, election/disturbanceDivisor, disturbanceElectionsMax*election)
	hold = xrand.Between(s.rng, election, holdElectionsMax*election)
	if s.promise.Prolonged && xrand.OneIn(s.rng, prolongedOdds) {
		prolonged := xrand.LogBetween(s.rng, prolongedElectionsMin*election, prolongedElectionsMax*election)
		s.visit(regions, election)
		if disturbs {
			length = prolonged
		} else {
			hold = prolonged
		}
	}
	if !disturbs || !s.step.Performs(disturbAction) {
		return s.promise.Limit, hold
	}
	// With exponential backoff, in TCP or above it, a retry can follow as late as the fault has lasted.
	limit = s.promise.Limit + length
	if restarted := s.minority.DisturbQuorum(s.p, disturbAction, length); restarted {
		limit += s.cfg.recoveryLimit()
	}
	return limit, hold
}

// checkService waits until all demands are served after hold has passed. It returns a violation if one of them
// has a gap that exceeds limit.
func (s *partialHealing) checkService(limit, hold time.Duration) error {
	healedAt := s.p.Now()
	election := s.in.Election
	var longest Outage
	defer func() {
		if longest.Length() > 0 && s.minority.LeavesQuorums() {
			longest.HealthyMajority = true
			s.env.Locked(func() { s.record.outages = append(s.record.outages, longest) })
		}
	}()
	// Clients that rarely make a kind of request may never settle the question.
	for end := healedAt.Add(hold + 2*limit); s.p.Now() < end && !s.in.Failed(); {
		s.minority.Sustain(s.p)
		now := s.p.Now()
		var missed *demand
		var worst gap
		allServed := true
		s.withRequests(func(ops []*checker.Op) {
			for _, d := range s.demands {
				allServed = allServed && d.isServedSince(ops, healedAt.Add(hold))
				for _, g := range findGaps(d.requests(ops), healedAt, now, election/pollsPerGap, idleElections*election) {
					if g.length() > longest.Length() {
						longest = Outage{From: g.from, To: g.to, What: string(d.service) + d.suffix.String()}
					}
					if missed == nil && g.failures >= failuresMin && g.lastFailure.Invoke.Sub(g.from) > limit {
						missed, worst = &d, g
					}
				}
			}
		})
		if missed != nil {
			return s.accuse(*missed, worst, limit)
		}
		if allServed {
			s.env.Locked(func() { s.verdict.count(availabilityProperty, len(s.demands)) })
			return nil
		}
	}
	return Inapplicable("the clients have made too few requests to show whether the majority serves")
}

// pollsPerGap divides an election time to give the shortest gap of a healthy majority that is recorded.
const pollsPerGap = 4

// accuse returns the violation for a gap, provided that the demand is served once the minority is healed.
func (s *partialHealing) accuse(d demand, g gap, limit time.Duration) error {
	if !s.minority.LeavesQuorums() {
		return Inapplicable("the system has moved replicas, and the healthy nodes are no quorum anymore")
	}
	v := availabilityProperty.Violation("no %s%s succeeded for %v, although only %s and the limit is %v; "+
		"%d requests failed, the last one with: %s", d.service, d.suffix, g.length().Round(time.Millisecond),
		s.minority.Describe(), limit.Round(time.Millisecond), g.failures, g.lastFailure.Err)
	v.At, v.Since = s.p.Now(), g.from
	v.Events = []checker.Event{
		{At: g.from, Text: fmt.Sprintf("from now on, no %s%s succeed, although a majority is healthy", d.service, d.suffix)},
		{At: v.At, Text: fmt.Sprintf("they have failed for longer than %v", limit.Round(time.Millisecond))},
	}

	_ = s.in.HealAll(s.p) // the fault's record has the error
	s.isMinorityFaulty = false
	healedAt := s.p.Now()
	for isServed := false; !isServed; s.p.Sleep(s.in.Election / visitsPerElection) {
		if s.p.Now().Sub(healedAt) > s.cfg.recoveryLimit() {
			return Inapplicable(fmt.Sprintf("%s%s fail even without any fault", d.service, d.suffix))
		}
		s.withRequests(func(ops []*checker.Op) { isServed = d.isServedSince(ops, healedAt) })
	}
	return s.unlessUndeclared(availabilityProperty, v)
}

// unlessUndeclared returns a violation of p, or turns it into a warning if the limit is only a guess.
func (s *partialHealing) unlessUndeclared(p checker.Property, v *checker.Violation) error {
	if s.promise.Undeclared == "" {
		s.env.Locked(func() { s.verdict.count(p, 1) })
		return v
	}
	s.env.Locked(func() { s.verdict.warn(fmt.Sprintf("%s: %s. %s", p.Title, v.Message, s.promise.Undeclared)) })
	return Inapplicable("the system has missed a limit that it does not declare")
}

// checkTransfer moves the leadership of one of the regions while the clients write at full speed.
func (s *partialHealing) checkTransfer(regions []target.Region) error {
	region := xrand.Pick(s.rng, regions...)
	slowsDisks := xrand.OneIn(s.rng, 2)
	syncDelay := min(xrand.Between(s.rng, time.Millisecond, transferSyncDelayMax), s.promise.SyncDelay)
	// A minority that some nodes reach may take part in the election, and so disturb it.
	if !s.step.Performs(transferAction) || (s.minority.Fault != "" && !s.minority.IsUnreachable()) {
		return nil
	}
	if slowsDisks && s.cfg.Wall && s.step.Performs(slowDisksAction) {
		s.minority.SlowQuorumDisks(s.p, slowDisksAction, syncDelay)
	}
	s.env.Locked(func() { s.clients.pauseMax = 0 })
	defer s.in.Visit(target.Visit{Pause: s.in.Election / transferVisitsPerElection}, region)()
	began := s.p.Now()
	failure, tried := s.minority.Transfer(s.p, transferAction, region.Start, s.promise.Limit, func() {
		lead := s.in.Election / visitsPerElection // the longest pause of a client between two bursts
		s.env.Locked(func() { s.clients.burst.Expect([]world.Time{s.p.Now().Add(lead)}) })
		s.p.Sleep(lead)
	})
	if failure.String() != "" {
		v := transferProperty.Violation("%s; meanwhile, %s", failure, s.minority.Describe())
		v.Since = began
		return s.unlessUndeclared(transferProperty, v)
	}
	if tried {
		s.env.Locked(func() { s.verdict.count(transferProperty, 1) })
	}
	return nil
}
