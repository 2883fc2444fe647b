package shards

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/servers"
	"ordeal/workloads"
	"ordeal/world"
)

// Under faults, a request that is refused merely counts as a fault without effect. A system that a fault
// has left unable to change its shards would thus pass. The step healthy-requests therefore requests each
// declared kind of change from the healed system.
//
// A correct system may refuse a particular change, such as the removal of a leader. The attempts
// therefore vary the shard and the nodes, and one success of each kind suffices. An attempt does not count
// against the system if the shard shows a common reason to refuse it.

var changeProperty = checker.Property{
	Title: "change of shards keeps failing",
	Text:  "After the faults, the system performs at least one of several requests of each declared kind.",
}

const (
	// A kind of change has failed after demandAttemptsMin attempts, if those have taken the tracker's
	// patience.
	demandAttemptsMin = 6
	// demandsPerRun is the share of the runs that have the step.
	demandsPerRun = 0.5
	// ordinalMax bounds the indexes with which an attempt selects shards and nodes. Indexes wrap around.
	ordinalMax = 60
)

// demand describes one attempt at a kind of change.
type demand struct {
	role servers.ShardRole
	// faults lists the faults of the attempt, in the syntax of a schedule. $R stands for the index of the
	// attempt's region, and $N for a random index. Only the last fault needs to succeed.
	faults []string
}

// demands lists the demands in the order in which the step makes them. A system may limit the number of
// replicas in either direction, so an addition and a removal each follow the other. A split creates two
// small neighbors for the merge. A system supports only one of the two forms of a move.
var demands = []demand{
	{role: servers.TransferShard, faults: []string{"transfer-leader region($R) to($N)"}},
	{role: servers.RemoveReplica, faults: []string{
		"conf-change add region($R) on($N)", "conf-change remove region($R) from($N)",
	}},
	{role: servers.AddReplica, faults: []string{
		"conf-change remove region($R) from($N)", "conf-change add region($R) on($N)",
	}},
	{role: servers.MoveShard, faults: []string{"move region($R) pick($N) to($N) hold(1ms)"}},
	{role: servers.MoveShard, faults: []string{"replace region($R) $N->$N"}},
	{role: servers.SplitShard, faults: []string{"split region($R)"}},
	{role: servers.BatchSplitShard, faults: []string{"batch-split region($R) keys(2) left"}},
	{role: servers.MergeShard, faults: []string{"merge region($R) right"}},
	{role: servers.AddLearner, faults: []string{"learner region($R) on($N) removed"}},
	{role: servers.ChangeVoters, faults: []string{"for 1s joint region($R) $N->$N swaps(1)"}},
}

// generate returns the faults of one attempt at the region with the given index.
func (d demand) generate(rng *rand.Rand, region int) []fault.Fault {
	return xslices.Map(d.faults, func(text string) fault.Fault {
		text = strings.ReplaceAll(text, "$R", strconv.Itoa(region))
		for strings.Contains(text, "$N") {
			text = strings.Replace(text, "$N", strconv.Itoa(rng.IntN(ordinalMax)), 1)
		}
		schedule, err := nemesis.ParseSchedule("+0s " + text)
		if err != nil {
			panic(fmt.Sprintf("shards: invalid demand: %v", err))
		}
		return schedule[0].Fault
	})
}

// ledger records the requests of the step, and their results.
type ledger struct {
	requests []sentRequest
	// succeeded is the set of the roles whose effect a list has shown.
	succeeded map[servers.ShardRole]bool
}

// voterRange holds the lowest and the highest number of voters among the shards before the step. A system
// may allow no other numbers.
type voterRange struct{ least, most int }

// excuses reports whether a correct system may always refuse a request like c. wasBlocked is true if the
// system has also failed to make room for c, by a change in the opposite direction.
func (r voterRange) excuses(c servers.ShardChange, wasBlocked bool) bool {
	switch c.Role {
	case servers.TransferShard:
		return hasNode(c.Shard.Learners, c.To)
	case servers.AddReplica:
		return !wasBlocked && len(votersOf(c.Shard)) >= r.most
	case servers.RemoveReplica:
		return !wasBlocked && len(votersOf(c.Shard)) <= r.least
	case servers.AddLearner:
		return len(c.Shard.Learners) > 0
	case servers.MergeShard:
		return replicaNames(c.Shard) != replicaNames(c.Other)
	}
	return false
}

// currentVoterRange returns the range of the current shards.
func (t *changer) currentVoterRange() voterRange {
	r := voterRange{least: len(t.stores)}
	for _, region := range t.Regions() {
		voters := len(region.Voters())
		r = voterRange{least: min(r.least, voters), most: max(r.most, voters)}
	}
	return r
}

// sentRequest is a request and the error of its response. Even a request that has failed may take effect.
type sentRequest struct {
	change servers.ShardChange
	err    error
}

// withLedger calls f with the ledger, unless the step is not running.
func (t *changer) withLedger(f func(*ledger)) {
	t.changesMu.Lock()
	defer t.changesMu.Unlock()
	if t.ledger != nil {
		f(t.ledger)
	}
}

// setLedger replaces the ledger.
func (t *changer) setLedger(l *ledger) {
	t.changesMu.Lock()
	defer t.changesMu.Unlock()
	t.ledger = l
}

// requestsOf returns the step's requests with a role, and reports whether one of them has taken effect by
// now.
func (t *changer) requestsOf(role servers.ShardRole) (sent []sentRequest, succeeded bool) {
	t.creditRequests()
	t.withLedger(func(l *ledger) {
		sent = xslices.Filter(l.requests, func(r sentRequest) bool { return r.change.Role == role })
		succeeded = l.succeeded[role]
	})
	return sent, succeeded
}

// creditRequests records the roles of the step's requests whose effects the current list shows. It must
// see every list, because a balancer may undo a late change while the step waits for its next request.
func (t *changer) creditRequests() {
	var sent []sentRequest
	t.withLedger(func(l *ledger) { sent = l.requests })
	for _, r := range sent {
		now, exists := t.shardByID(r.change.Shard.ID)
		if !errors.Is(r.err, workloads.ErrNoEffect) && (!exists || showsResult(r.change, now)) {
			t.withLedger(func(l *ledger) { l.succeeded[r.change.Role] = true })
		}
	}
}

// demandsKind declares the step healthy-requests.
func (t *Tracker) demandsKind(run *harness.Handle) harness.StepKind {
	kind := harness.StepKind{
		Name:      "healthy-requests",
		About:     "the healed system must perform each declared kind of change of its shards",
		PerRun:    demandsPerRun,
		Once:      true,
		Needs:     append(slices.Clone(catalog.RequestVariants), "conf-change/move"),
		Selective: true,
		Run:       func(step *harness.StepRun) error { return t.changer.demandChanges(run, step) },
	}
	if !slices.ContainsFunc(demands, func(d demand) bool { return t.sharding.can(d.role) }) {
		kind.Unavailable = "it needs operations that change shards"
	}
	return kind
}

// demandChanges performs the step. The number of an action is the position of its demand.
func (t *changer) demandChanges(run *harness.Handle, step *harness.StepRun) error {
	t.setLedger(&ledger{succeeded: map[servers.ShardRole]bool{}})
	defer t.setLedger(nil)
	checked := map[servers.ShardRole]bool{}
	usual := t.currentVoterRange()
	for i, d := range demands {
		if !t.sharding.can(d.role) || checked[d.role] || !step.Performs(i+1) {
			continue
		}
		var isChecked bool
		err := run.Await("requests", t.awaitLimit(), func(p world.Proc) (err error) {
			stopSupervising := step.Injector().Supervise()
			defer stopSupervising()
			isChecked, err = t.demandChange(p, step, i+1, d, usual)
			return err
		})
		if err != nil {
			return err
		}
		if isChecked {
			checked[d.role] = true
		}
	}
	if len(checked) == 0 {
		return harness.Inapplicable("no change of the shards was possible")
	}
	if t.currentMove() != nil {
		if err := t.awaitRepair(run); err != nil {
			return err
		}
	}
	// The following steps need a system at rest, and its balancer may be undoing the changes.
	return run.Await("settle", t.awaitLimit(), func(world.Proc) error {
		settled := inspector{t.Tracker}.settle()
		return cmp.Or(settled.balancing, settled.ownership)
	})
}

// demandChange makes attempts until a request with the demand's role has taken effect. isChecked is false
// if the shards have allowed too few attempts, for example because they have no keys to split at.
func (t *changer) demandChange(
	p world.Proc, step *harness.StepRun, action int, d demand, usual voterRange,
) (isChecked bool, _ error) {
	if slices.Contains(replicaRoles, d.role) && !t.hasSpareStore() {
		return false, nil
	}
	in, rng, began := step.Injector(), step.Rand(action), p.Now()
	attempts, excused, skipped := 0, 0, 0
	for region := rng.IntN(ordinalMax); ; region++ {
		sent, succeeded := t.requestsOf(d.role)
		switch elapsed := p.Now().Sub(began); {
		case succeeded:
			t.findings.Count(changeProperty, 1)
			return true, nil
		case skipped >= demandAttemptsMin || in.Failed():
			return false, nil
		case attempts >= demandAttemptsMin && elapsed >= t.patience():
			t.findings.Count(changeProperty, 1)
			return true, t.refusal(sent, began, elapsed)
		case excused >= demandAttemptsMin && (attempts == 0 || elapsed >= t.patience()):
			return false, nil
		}

		faults := d.generate(rng, region)
		if !in.CanInject(faults[len(faults)-1]) {
			return false, nil
		}
		var last nemesis.Injection
		wasBlocked := false
		for i, f := range faults {
			wasBlocked = i > 0 && last.Skipped == "" && !last.TookEffect
			last = in.Inject(p, action, f)
			_ = last.Heal(p) // the record of the fault has the error
		}
		now, succeeded := t.requestsOf(d.role)
		if len(now) == len(sent) || last.Skipped != "" {
			skipped++
			continue
		}
		isOwed := func(r sentRequest) bool { return !usual.excuses(r.change, wasBlocked) }
		if slices.ContainsFunc(now[len(sent):], isOwed) {
			attempts++
		} else {
			excused++
		}
		for end := p.Now().Add(t.params.Election); !succeeded && p.Now() < end; {
			p.Sleep(t.pollInterval())
			_, succeeded = t.requestsOf(d.role)
		}
	}
}

// hasSpareStore reports whether some shard lacks a replica on some store.
func (t *changer) hasSpareStore() bool {
	stores := len(t.members())
	_, found := t.currentShard(func(s servers.Shard) bool { return len(s.Replicas) < stores })
	return found
}

// refusal returns the violation for requests with one role, none of which has taken effect.
func (t *changer) refusal(sent []sentRequest, began world.Time, elapsed time.Duration) *checker.Violation {
	last := sent[len(sent)-1]
	result := "was accepted, but the list does not show its effect"
	if last.err != nil {
		result = fmt.Sprintf("has failed: %v", last.err)
	}
	v := inspector{t.Tracker}.violation(changeProperty, last.change.Shard,
		"%s with the role %s had no effect in %v"+harness.AfterHealing+"; the last, for shard %s, %s",
		phrase.Plural(len(sent), "request"), last.change.Role, elapsed.Round(time.Second), last.change.Shard.ID, result)
	v.Since = began
	return v
}
