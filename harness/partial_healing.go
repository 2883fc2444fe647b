package harness

import (
	"fmt"
	"math/rand/v2"
	"time"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/steps"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// The step partial-healing keeps a fault for as long as the check of availability needs to decide
// whether a healthy majority serves. Demanding progress only after all faults have ended would miss
// each bug that healing cures, such as a failover that needs the failed node.
//
//  1. Probes show which requests succeed without any fault.
//  2. A minority gets a fault, which it keeps until the end of the step. It may have had that fault
//     before.
//  3. In some steps, another node has a fault for a while, so that no quorum is left.
//  4. Once the system has had time to notice the fault, the clients probe it again.
//  5. The leader must be able to hand over to another healthy node, after which they probe once
//     more.

// PartialHealing adapts the step partial-healing to a system. Its limits, and the delay of
// its slow disks, are those of Extension.Availability.
type PartialHealing struct {
	// Prolonged lets some steps last for over a hundred election times, to outlast all timeouts,
	// and lets the minority recover and fail again. It is for a system whose idle time is cheap.
	Prolonged bool
	// Meanwhile, unless it is nil, makes further checks once the majority has served. The minority
	// still has its fault, and the clients visit the regions. Its result is that of a check.
	Meanwhile func(p world.Proc, m *steps.Minority, regions []target.Region) error
	// Finally, unless it is nil, follows the last probes, and so may leave no healthy majority. The
	// minority still has its fault, and the clients visit the regions.
	Finally func(p world.Proc, m *steps.Minority, regions []target.Region)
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

// transferProperty is the only property that the step checks itself, because no history shows it.
var transferProperty = checker.Property{
	Title: "leader transfers keep failing",
	Text:  "A leader transfer between healthy nodes succeeds within a few attempts, also under writes.",
}

// The numbers of the actions that shrinking may omit. Those of PartialHealing.Meanwhile follow.
const (
	disturbAction = 1001 + iota
	slowDisksAction
	transferAction
	rehearseAction
)

const (
	// observedRegionsMax bounds the regions that the clients visit.
	observedRegionsMax = 3
	// They visit each region visitsPerElection times per election time, and
	// transferVisitsPerElection times during a transfer.
	visitsPerElection         = 4
	transferVisitsPerElection = 50
	// clientPausesPerElection slows the clients of a real server down, which would otherwise make
	// the step cost as much as the faults.
	clientPausesPerElection = 4
	// The quorum is disturbed for between an election time divided by disturbanceDivisor, and
	// disturbanceElectionsMax election times.
	disturbanceDivisor      = 8
	disturbanceElectionsMax = 2
	// The probes follow after between one and holdElectionsMax election times. A system needs about
	// one to notice the fault, and may stop serving only then.
	holdElectionsMax = 2
	// One in prolongedOdds steps of a system that allows it makes that disturbance, or else the
	// time after it, last between prolongedElectionsMin and prolongedElectionsMax election times.
	// The clients then visit each region only once per election time.
	prolongedOdds         = 5
	prolongedElectionsMin = 30
	prolongedElectionsMax = 120
	// One in relapseOdds of its steps gives the minority its fault twice. The first fault, and the
	// recovery from it, each last between relapseElectionsMin and relapseElectionsMax election
	// times.
	relapseOdds         = 2
	relapseElectionsMin = 2
	relapseElectionsMax = 10
	// transferSyncDelayMax bounds the delay of the syncs during a transfer. It is that of a hard
	// disk.
	transferSyncDelayMax = 20 * time.Millisecond
	// partialHealingLimits bounds the waits of a step, in multiples of the longest permitted
	// outage. It covers four probings and the transfers.
	partialHealingLimits = 8 * probingLimits
)

// partialHealing is the state of the step.
type partialHealing struct {
	*injector
	options PartialHealing
	// declared is the system's declaration at the start of the step.
	declared Availability
	// probingLimit bounds each probing.
	probingLimit time.Duration
	step         *StepRun
	in           *nemesis.Injector
	p            world.Proc
	rng          *rand.Rand
	minority     *steps.Minority
	// began is the start of the step. It leaves earlier failures alone, because a write may hide a
	// lost one.
	began world.Time
	// leaves end the current visits of the clients.
	leaves []func()
}

// HealPartially performs a step of the kind PartialHealingStep, and returns its result.
func (r *StepRun) HealPartially(options PartialHealing) error {
	outageMax := r.injector.judge.outageMax()
	s := &partialHealing{
		injector:     r.injector,
		options:      options,
		declared:     r.injector.judge.declared(),
		probingLimit: probingLimits * outageMax,
		step:         r,
		in:           r.Injector(),
		rng:          r.Rand(0),
	}
	return r.performWithin(stepElectionsMax*s.in.Election+partialHealingLimits*outageMax, func(p world.Proc) error {
		s.p, s.began = p, p.Now()
		defer s.env.Locked(func() { s.clients.pauseMax = 0 })
		return s.run()
	})
}

// run performs the parts of the step in order.
func (s *partialHealing) run() error {
	var unfit string
	if s.minority, unfit = steps.ChooseMinority(s.p, s.in, s.rng, s.declared.Promise.SyncDelay); unfit != "" {
		return Inapplicable(unfit)
	}
	if s.options.Prolonged {
		s.rehearse()
	}
	regions := s.minority.Regions(observedRegionsMax)
	s.visit(regions, s.in.Election/visitsPerElection)
	defer s.visit(nil, 0)
	s.slowClients()
	if err := s.probe(regions, nil /* faulty */, func() { s.p.Sleep(probePollInterval) }); err != nil {
		return err
	}

	s.minority.Begin(s.p)
	hold := s.disturbQuorum(regions)
	for end := s.p.Now().Add(hold); s.p.Now() < end && !s.in.Failed(); {
		s.minority.Sustain(s.p)
	}
	if err := s.probeMajority(regions); err != nil || s.in.Failed() {
		return err
	}
	if err := s.checkTransfer(regions); err != nil || s.in.Failed() {
		return err
	}
	if err := s.checkMeanwhile(regions); err != nil || s.in.Failed() {
		return err
	}
	if s.options.Finally != nil {
		s.options.Finally(s.p, s.minority, regions)
	}
	return nil
}

// checkMeanwhile calls PartialHealing.Meanwhile, and probes again if that has taken any time.
func (s *partialHealing) checkMeanwhile(regions []target.Region) error {
	if s.options.Meanwhile == nil {
		return nil
	}
	began := s.p.Now()
	err := s.options.Meanwhile(s.p, s.minority, regions)
	if err != nil || s.in.Failed() || s.p.Now().Sub(began) < probePollInterval {
		return err
	}
	return s.probeMajority(regions)
}

// slowClients makes the clients of a real server pause between their operations.
func (s *partialHealing) slowClients() {
	if s.cfg.Wall {
		s.env.Locked(func() { s.clients.pauseMax = s.in.Election / clientPausesPerElection })
	}
}

// probeMajority probes the regions while the minority has its fault.
func (s *partialHealing) probeMajority(regions []target.Region) error {
	return s.probe(regions, s.minority.Nodes, func() { s.minority.Sustain(s.p) })
}

// probe covers the regions through the nodes that are not faulty, and repeats the failed requests.
func (s *partialHealing) probe(regions []target.Region, faulty []world.NodeID, wait func()) error {
	var pr *probing
	s.env.Locked(func() {
		pr = s.clients.newProbing(s.declared.Promise.Limit, s.began, faulty)
		pr.isBaseline = len(faulty) < len(s.minority.Nodes)
		for _, t := range s.record.traffic {
			pr.cover(t, s.clients.probeKeys(t, regions))
		}
	})
	return s.judge.probeUntilDecided(pr, s.probingLimit, wait, s.env.Locked)
}

// visit makes the clients use each of the regions at a mean interval, in place of their previous
// visits.
func (s *partialHealing) visit(regions []target.Region, pause time.Duration) {
	for _, leave := range s.leaves {
		leave()
	}
	s.leaves = xslices.Map(regions, func(r target.Region) func() {
		return s.in.Visit(target.Visit{Pause: pause, Patient: true}, r)
	})
}

// rehearse may let the minority have its fault and recover.
func (s *partialHealing) rehearse() {
	relapses := xrand.OneIn(s.rng, relapseOdds)
	length := xrand.Between(s.rng, relapseElectionsMin*s.in.Election, relapseElectionsMax*s.in.Election)
	if relapses && s.minority.Fault != "" && s.step.Performs(rehearseAction) {
		s.minority.Rehearse(s.p, rehearseAction, length)
		s.p.Sleep(length)
	}
}

// disturbQuorum may inject and heal a fault of the quorum. It returns the time until the probes.
func (s *partialHealing) disturbQuorum(regions []target.Region) (hold time.Duration) {
	election := s.in.Election
	disturbs := xrand.OneIn(s.rng, 2)
	length := xrand.LogBetween(s.rng, election/disturbanceDivisor, disturbanceElectionsMax*election)
	hold = xrand.Between(s.rng, election, holdElectionsMax*election)
	if s.options.Prolonged && xrand.OneIn(s.rng, prolongedOdds) {
		prolonged := xrand.LogBetween(s.rng, prolongedElectionsMin*election, prolongedElectionsMax*election)
		s.visit(regions, election)
		if disturbs {
			length = prolonged
		} else {
			hold = prolonged
		}
	}
	if disturbs && s.step.Performs(disturbAction) {
		s.minority.DisturbQuorum(s.p, disturbAction, length)
		s.probingLimit += length // with exponential backoff, a retry can follow as late as the fault has lasted
	}
	return hold
}

// checkTransfer moves the leadership of one of the regions, and then probes them.
func (s *partialHealing) checkTransfer(regions []target.Region) (err error) {
	region := xrand.Pick(s.rng, regions...)
	slowsDisks := xrand.OneIn(s.rng, 2)
	syncDelay := min(xrand.Between(s.rng, time.Millisecond, transferSyncDelayMax), s.declared.Promise.SyncDelay)
	// A minority that some nodes reach may take part in the election, and so disturb it.
	if !s.step.Performs(transferAction) || (s.minority.Fault != "" && !s.minority.IsUnreachable()) {
		return nil
	}
	healDisks := func() {}
	if slowsDisks && s.cfg.Wall && s.step.Performs(slowDisksAction) {
		healDisks = s.minority.SlowQuorumDisks(s.p, slowDisksAction, syncDelay)
	}
	began := s.p.Now()
	result := s.transferUnderLoad(region)
	healDisks() // they would prolong the limit
	if result.Attempts > 0 || result.Leaderless {
		if err := s.probeMajority(regions); err != nil {
			return err
		}
	}
	s.env.Locked(func() { err = s.concludeTransfer(result, began) })
	return err
}

// transferUnderLoad moves the leadership of a region while the clients write at full speed.
func (s *partialHealing) transferUnderLoad(region target.Region) steps.TransferResult {
	defer s.slowClients()
	defer s.in.Visit(target.Visit{Pause: s.in.Election / transferVisitsPerElection}, region)()
	return s.minority.Transfer(s.p, transferAction, region.Start, s.declared.Promise.Limit, func() {
		lead := s.in.Election / visitsPerElection // the longest pause of a client between two bursts
		s.env.Locked(func() {
			s.clients.pauseMax = 0
			s.clients.burst.Expect([]world.Time{s.p.Now().Add(lead)})
		})
		s.p.Sleep(lead)
	})
}

// concludeTransfer returns the result of the step for transfers that began at the given time. A
// missed limit that rests on a guess makes the run INCONCLUSIVE.
func (s *partialHealing) concludeTransfer(result steps.TransferResult, began world.Time) error {
	switch {
	case result.Leaderless:
		s.verdict.warn(fmt.Sprintf(
			"leader transfers were not checked: no healthy node was known to lead for %v, while %s",
			s.declared.Promise.Limit, s.minority.Describe()))
	case result.Moved && result.Attempts > 0:
		s.verdict.count(transferProperty, 1)
	case result.Failure.String() != "":
		v := transferProperty.Violation("%s; meanwhile, %s", result.Failure, s.minority.Describe())
		v.Since = began
		if s.declared.Promise.Failover == availability.Undeclared {
			return fmt.Errorf("%w, and %s. %s", availability.ErrUndeclared, v.Message, s.declared.Advice)
		}
		s.verdict.count(transferProperty, 1)
		return v
	}
	return nil
}
