package shards

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/internal/violations"
	"ordeal/world"
)

// Once the faults have ended and the clients have stopped, the shards must settle. Any single list may be
// stale or incomplete for a while, so a defect counts only if the best list has it, and if nothing has
// changed for a long time. A system that is still making progress at the limit is not accused.

// The properties of the list of shards.
var (
	ownershipProperty = checker.Property{
		Title: "keys without exactly one owner",
		Text:  "After the faults, each key belongs to exactly one shard.",
	}
	epochProperty = checker.Property{
		Title: "epoch of a shard decreased",
		Text:  "After the faults, no shard has a lower epoch than it had earlier.",
	}
	replicationProperty = checker.Property{
		Title:  "replicas not restored",
		Stalls: true,
		Text:   "After the faults, each shard has the declared number of replicas.",
	}
	balancingProperty = checker.Property{
		Title: "balancing does not stop",
		Text:  "Without faults and requests, no shard keeps returning to an earlier placement.",
	}
)

const (
	// patienceElections is the number of election times for which a defect may persist without any
	// change of the shards. The limit for the recovery of the system is a lower bound on that time.
	patienceElections = 10
	// settlePatiences bounds the whole wait, as a multiple of that time.
	settlePatiences = 4
	// The shards have settled if none has changed for an election time, and at least for stillMin. The
	// first change multiplies that time by stillFactor, because it shows that a balancer is at work.
	// Simulated time is cheap while a system is idle, and so allows for a slower balancer.
	stillMin          = time.Second
	stillMinSimulated = 5 * time.Second
	stillFactor       = 3
	// returnsMax is how often a shard may return to one placement. A balancer whose statistics lag may
	// undo a few of its own moves.
	returnsMax = 5
)

// patience returns how long a healed system may leave a defect of its shards unchanged.
func (t *Tracker) patience() time.Duration {
	return max(t.params.RecoveryLimit, patienceElections*t.params.Election)
}

// awaitLimit bounds the wait for a repair, and for the shards to settle.
func (t *Tracker) awaitLimit() time.Duration { return (settlePatiences + 1) * t.patience() }

// shardResults holds the result of each check of the shards, as harness.Check.Run returns it.
type shardResults struct{ balancing, ownership, epochs, replicas error }

// undecided returns the results of checks that could not be completed for one reason.
func undecided(reason error) shardResults {
	return shardResults{balancing: reason, ownership: reason, epochs: reason, replicas: reason}
}

// Parts holds what a tracker adds to a run.
type Parts struct {
	// FollowKeys begins to follow the keys that the clients use.
	FollowKeys harness.Phase
	// Steps change the shards under load.
	Steps harness.Steps
	// Repair completes the changes that faults have interrupted. It may be empty.
	Repair harness.Phase
	// Lists checks the lists of shards. Its checks share one observation of the system.
	Lists harness.Phase
	// Leaders checks the leaders of the shards.
	Leaders harness.Phase
	// Demands changes the shards of a system that has passed those checks.
	Demands harness.Steps
}

// Parts returns the steps, the repair and the checks of the shards.
func (t *Tracker) Parts(run *harness.Handle) Parts {
	followKeys := func() error {
		t.followKeys(run)
		return nil
	}
	parts := Parts{
		FollowKeys: harness.Phase{harness.Check{Run: followKeys}},
		Steps:      run.RegionSteps(),
		Leaders:    harness.Phase{t.leadersCheck(run)},
		Demands:    harness.Steps{t.demandsKind(run)},
	}
	if t.sharding.can(servers.RepairShards) || len(t.sharding.MoveSteps) > 1 {
		parts.Repair = append(parts.Repair, harness.Check{Name: "repair of shards", Run: func() error {
			err := t.awaitRepair(run)
			if err != nil {
				run.End() // the keys of a shard that is half moved need not be readable
			}
			return err
		}})
	}

	observe := sync.OnceValues(func() (shardResults, error) {
		results := make(chan shardResults, 1) // the proc may outlast its limit
		err := run.Await("settle", t.awaitLimit(), func(world.Proc) error {
			settled := inspector{t}.settle()
			if errors.Is(settled.ownership, servers.ErrMalformedShards) {
				t.stores[0].Abort(settled.ownership)
			}
			results <- settled
			return nil
		})
		if err != nil {
			return shardResults{}, err
		}
		return <-results, nil
	})
	add := func(name string, p checker.Property, result func(shardResults) error) {
		parts.Lists = append(parts.Lists, harness.Check{Name: name, Run: func() error {
			observed, err := observe()
			if err != nil {
				return err
			}
			err = result(observed)
			if err == nil || violations.IsViolation(err) {
				t.findings.Count(p, 1)
			}
			return err
		}})
	}
	add("end of balancing", balancingProperty, func(r shardResults) error { return r.balancing })
	add("owners of keys", ownershipProperty, func(r shardResults) error { return r.ownership })
	add("epochs of shards", epochProperty, func(r shardResults) error { return r.epochs })
	if t.sharding.Replicas > 0 {
		add("replicas of shards", replicationProperty, func(r shardResults) error { return r.replicas })
	}
	return parts
}

// awaitRepair completes the changes that faults have interrupted.
func (t *Tracker) awaitRepair(run *harness.Handle) error {
	return run.Await("repair", t.awaitLimit(), func(world.Proc) error { return t.changer.repair() })
}

// AfterRepair returns steps that first complete an unfinished move. It is for steps that need a
// healthy system: such a move excuses every outage, and blocks all other changes of its shards.
func (t *Tracker) AfterRepair(run *harness.Handle, steps harness.Steps) (repairing harness.Steps) {
	for _, kind := range steps {
		perform := kind.Run
		kind.Run = func(step *harness.StepRun) error {
			if t.changer.currentMove() != nil {
				if err := t.awaitRepair(run); err != nil {
					// Parts.Repair tries again, and its result counts for the verdict.
					return harness.Inapplicable("a move is unfinished: " + err.Error())
				}
			}
			return perform(step)
		}
		repairing = append(repairing, kind)
	}
	return repairing
}

// inspector checks the lists of a tracker after the faults.
type inspector struct{ *Tracker }

// settle waits until the shards are free of defects and have stopped changing, or until it is certain
// that they will not.
func (t inspector) settle() shardResults {
	began := time.Now()
	history := placementHistory{changedAt: began}
	still := max(t.params.Election, stillMin)
	if t.params.Simulated {
		still = max(still, stillMinSimulated)
	}
	for ; ; time.Sleep(t.pollInterval()) {
		t.changer.leaveLateJoints()
		results := t.inspect(&history)
		unchanged := time.Since(history.changedAt)
		hasDefect := results.ownership != nil || violations.IsViolation(results.epochs) || results.replicas != nil
		hasSettled := unchanged >= stillFactor*still || (unchanged >= still && history.changes == 0)
		switch elapsed := time.Since(began); {
		case (hasSettled && !hasDefect) || unchanged >= t.patience():
			return results
		case history.returns > returnsMax && elapsed >= t.patience() && history.justReturned:
			results = undecided(errors.New("the shards keep changing"))
			results.balancing = t.violation(balancingProperty, history.restless,
				"shard %s has returned to %s %d times in %v without faults or requests",
				history.restless.ID, replicaNames(history.restless), history.returns, elapsed.Round(time.Second))
			return results
		case elapsed >= settlePatiences*t.patience():
			err := fmt.Errorf("the shards are still changing after %v, in which they changed %d times",
				elapsed.Round(time.Second), history.changes)
			if violations.IsViolation(results.ownership) {
				err = fmt.Errorf("%w; at last, %v", err, results.ownership) // not wrapped: the list may be stale
			}
			return undecided(err)
		}
	}
}

// violation returns a violation that concerns one shard.
func (t inspector) violation(p checker.Property, s servers.Shard, format string, args ...any) *checker.Violation {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.violationLocked(p, s, format, args...)
}

// violationLocked is violation for a caller that holds t.mu.
func (t inspector) violationLocked(p checker.Property, s servers.Shard, format string, args ...any) *checker.Violation {
	v := p.Violation(format, args...)
	v.Concerns.Regions = []uint64{t.records[s.ID].region}
	v.Concerns.Nodes = xslices.Map(s.Replicas, idOf)
	return v
}

// inspect returns the defects of the latest lists, and adds the best list to the history. A defect is no
// violation while some store returns no list, because that store may know better.
func (t inspector) inspect(history *placementHistory) shardResults {
	t.mu.Lock()
	defer t.mu.Unlock()
	best, ok := t.bestListing()
	if !ok {
		return undecided(t.firstListError())
	}
	// While a store does not respond, the best list may be that of one which lags.
	history.record(best.shards, t.isSound(best) && t.firstListError() == nil)
	results := shardResults{
		ownership: t.checkOwnership(best),
		epochs:    t.checkEpochs(best),
		replicas:  t.checkReplicas(best),
	}
	for _, result := range []*error{&results.ownership, &results.epochs, &results.replicas} {
		if violations.IsViolation(*result) {
			*result = cmp.Or(t.firstListError(), *result)
		}
	}
	return results
}

// checkOwnership checks that the best list has one shard for each key, and that no two stores claim the
// same key for different shards that they lead. A store may be wrong about other stores forever, but not
// about itself. t.mu must be held.
func (t inspector) checkOwnership(best listing) error {
	if best.ownersErr != nil {
		return ownershipProperty.Violation("%v"+harness.AfterHealing+", according to %s",
			best.ownersErr, phrase.Node(idOf(best.node), best.node.Name))
	}
	var claims []servers.Shard
	for _, l := range t.listings {
		led := xslices.Filter(l.shards, func(s servers.Shard) bool { return idOf(s.Leader) == idOf(l.node) })
		for _, s := range led {
			conflicts := func(c servers.Shard) bool { return c.ID != s.ID && t.sharding.overlap(c, s) }
			if i := slices.IndexFunc(claims, conflicts); i >= 0 {
				return t.violationLocked(ownershipProperty, s,
					"%s and %s claim the same keys"+harness.AfterHealing+", as the leaders of shards %s and %s",
					claims[i].Leader.Name, s.Leader.Name, claims[i].ID, s.ID)
			}
		}
		claims = append(claims, led...)
	}
	return nil
}

// checkEpochs checks that each shard of the best list has its highest epoch in some list. t.mu must be
// held.
func (t inspector) checkEpochs(best listing) error {
	wasWiped := func(n *servers.Node) bool { return n.Removals() > 0 }
	if t.stores[0].Past().Damage || slices.ContainsFunc(t.stores, wasWiped) {
		return harness.Inapplicable("a fault has destroyed data, which may have held the only copy of an epoch")
	}
	hasEpoch := func(s servers.Shard) bool { return len(s.Epoch) > 0 }
	if len(best.shards) > 0 && !slices.ContainsFunc(best.shards, hasEpoch) {
		return harness.Inapplicable("the list of shards has no epochs")
	}
	for _, s := range best.shards {
		isCurrent := func(l listing) bool {
			listed, ok := findShard(l.shards, s.ID)
			return ok && !t.isStale(listed)
		}
		if !slices.ContainsFunc(t.listings, isCurrent) {
			return t.violationLocked(epochProperty, s, "shard %s has the epoch %v"+harness.AfterHealing+", but had %v",
				s.ID, s.Epoch, t.records[s.ID].highest)
		}
	}
	return nil
}

// checkReplicas checks the number of voters of each shard in the best list. One on a node that has left
// the cluster does not count. A correct system may leave the learners of a fault alone, and so may lack
// voters if learners occupy all other stores. t.mu must be held.
func (t inspector) checkReplicas(best listing) (unchecked error) {
	wanted := t.replicasWanted()
	for _, s := range best.shards {
		s.Replicas = slices.DeleteFunc(slices.Clone(s.Replicas), (*servers.Node).IsAbsent)
		voters := len(votersOf(s))
		switch {
		case t.awaitsLeave(s):
			unchecked = fmt.Errorf("the role %s has not ended the joint configuration of shard %s, which is on %s",
				servers.LeaveJoint, s.ID, replicaNames(s))
		case wanted == 0 || voters == wanted:
		case voters > wanted || len(s.Replicas) < len(t.members()):
			return t.violationLocked(replicationProperty, s, "shard %s is on %s"+harness.AfterHealing+", but needs %s",
				s.ID, replicaNames(s), phrase.Plural(wanted, "replica"))
		}
	}
	return unchecked
}

// placementHistory records how the keys and the replicas of the shards change. It ignores their leaders,
// because a busy machine causes elections in a correct system too.
type placementHistory struct {
	// states maps the ID of each shard to its latest placement and epoch.
	states map[string]string
	// soundStates is like states, for the latest sound list.
	soundStates map[string]string
	// visits counts how often each placement was entered.
	visits map[string]int
	// changes counts the lists that differed from the previous one, and changedAt is the time of the last.
	changes   int
	changedAt time.Time

	// restless is the shard with the most returns to one placement, and returns is their number.
	restless servers.Shard
	returns  int
	// justReturned is set if the latest list has increased that number.
	justReturned bool
}

// record adds a list. Only a sound one counts as a return, because any other may be old.
func (h *placementHistory) record(list []servers.Shard, sound bool) {
	if h.visits == nil {
		h.visits = map[string]int{}
	}
	h.justReturned = false
	states := map[string]string{}
	for _, s := range list {
		states[s.ID] = placementOf(s)
		if hasChangeCounters(s) { // they reveal a change that was undone between two polls
			states[s.ID] += fmt.Sprint(s.Epoch[:changeCounters])
		}
		if !sound || states[s.ID] == h.soundStates[s.ID] {
			continue
		}
		if returns := h.visits[placementOf(s)]; returns > h.returns {
			h.restless = s
			h.returns = returns
			h.justReturned = true
		}
		h.visits[placementOf(s)]++
	}
	switch {
	case h.states == nil: // a defect is no older than the first list
		h.changedAt = time.Now()
	case !maps.Equal(states, h.states):
		h.changes++
		h.changedAt = time.Now()
	}
	h.states = states
	if sound {
		h.soundStates = states
	}
}
