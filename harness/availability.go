package harness

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/checker/health"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
)

// Availability is what a system contributes to the check of its availability.
type Availability struct {
	// Promise holds the system's limits. A zero Limit or Recovery selects the run's time for a
	// recovery, a zero SyncDelay a millisecond, and a zero Settling about four elections.
	Promise availability.Promise
	// Advice tells the user how to declare a failover that is availability.Undeclared.
	Advice string
	// LeaderAdvice follows availability.Result.Doubt, and explains how to let Ordeal see the leader.
	LeaderAdvice string
	// Excuses lists the periods so far in which the system need not serve by design.
	Excuses []health.Excuse
	// Histories holds the requests that the system's own checks have made. Their clients are bound
	// to nodes like those of a workload, and the harness does not repeat them.
	Histories []availability.History
	// Requests, unless it is nil, returns the single requests within the clients' operations whose nodes
	// were healthy. Otherwise each operation outside a transaction counts as one; see runs.UnderLoad.Waits.
	Requests func() []Request
}

// judge passes the record of a run to availability.Check, and its result to the verdict. Its
// methods need the run's lock.
type judge struct {
	env     *environment
	record  *record
	verdict *verdict
	// clients send the probes.
	clients *clients
	// supervisor explains why a healed system does not serve.
	supervisor *supervisor
	// declare is Extension.Availability, and may be nil.
	declare func() Availability

	// hasReported is set once the verdict has received a violation. A run reports only its first.
	hasReported bool
	// undecided is the result of a probing that has ended without a decision, or nil.
	undecided error
}

const (
	// defaultSyncDelay is a delay of syncs with which every system serves.
	defaultSyncDelay = time.Millisecond
	// settlingSpans is the default of Promise.Settling, in multiples of changeWindow. That is half an election
	// or more, so this covers an election that a fault has caused.
	settlingSpans = 8
)

// declared returns the system's declaration with its defaults.
func (j *judge) declared() Availability {
	a := Availability{Promise: availability.Promise{Failover: availability.NoFailover}}
	if j.declare != nil {
		a = j.declare()
	}
	a.Promise.Limit = cmp.Or(a.Promise.Limit, j.record.cfg.recoveryLimit())
	a.Promise.Recovery = cmp.Or(a.Promise.Recovery, j.record.cfg.recoveryLimit())
	a.Promise.SyncDelay = cmp.Or(a.Promise.SyncDelay, defaultSyncDelay)
	a.Promise.Settling = cmp.Or(a.Promise.Settling, settlingSpans*changeWindow(j.env.target))
	return a
}

// healthRecord returns the facts so far from which the health of the nodes follows.
func (j *judge) healthRecord(declared Availability) health.Record {
	return health.Record{
		Faults:  j.record.faults(),
		Nodes:   j.record.quorums.nodes,
		Groups:  j.record.quorums.all,
		Excuses: slices.Concat(declared.Excuses, excusesOf(j.record.stalls(), declared.Promise.Limit)),
	}
}

// health implements Handle.Health.
func (j *judge) health() *health.Model {
	declared := j.declared()
	return declared.Promise.Model(j.healthRecord(declared))
}

// currentHealth implements Handle.CurrentHealth. The faults of messages are mild, apart from those of the
// start, so it needs only the table.
func (j *judge) currentHealth(t health.Tolerance) *health.Period {
	now := j.env.Now()
	faults := j.env.table.Recent(func(i world.Impairment) bool { return now < i.To().Add(t.Recovery(i)) })
	j.record.quorums.addNodes(j.env.target)
	return health.New(health.Record{Faults: faults, Nodes: j.record.quorums.nodes}, t).Timeline(health.Serious).At(now)
}

// outageMax returns an upper bound of the time for which a healthy quorum may fail to serve.
func (j *judge) outageMax() time.Duration {
	var lease time.Duration
	for _, t := range j.record.traffic {
		lease = max(lease, t.Load.Lease)
	}
	return j.declared().Promise.OutageMax(j.record.faults()) + lease
}

// check returns the result for the record so far. Only the final one measures the outages.
func (j *judge) check(isFinal bool) availability.Result {
	declared := j.declared()
	record := availability.Record{
		Record:          j.healthRecord(declared),
		End:             j.env.Now(),
		Repeats:         true,
		MeasuresOutages: isFinal,
	}
	for _, f := range record.Faults {
		if catalog.ChangeOf(f.Variant) == world.LeaderTransfer && f.WasAttempted() {
			record.Transfers = append(record.Transfers, f.From())
		}
	}
	for _, t := range j.record.traffic {
		record.Histories = append(record.Histories, availability.History{
			Workload:        t.Load.Name,
			Ops:             t.operations(),
			Lease:           t.Load.Lease,
			UncontendedFrom: j.record.finalReadsStart,
		})
	}
	record.Histories = append(record.Histories, declared.Histories...)
	if len(j.record.homes) > 0 {
		record.NodeOf = func(op *checker.Op) world.NodeID { return j.record.homeOf(op.Client) }
	}
	return availability.Check(record, declared.Promise)
}

// stallDivisor divides the limit to give the time for which the machine must stall within one
// limit.
const stallDivisor = 10

// excusesOf returns the excuses for the stalls of the machine. An excuse restarts the limit, so if
// each short stall were one, a busy machine would hide every outage.
func excusesOf(stalls []period, limit time.Duration) (excuses []health.Excuse) {
	var total time.Duration
	first := 0
	for _, s := range stalls {
		total += s.to.Sub(s.from)
		for ; s.to.Sub(stalls[first].to) > limit; first++ {
			total -= stalls[first].to.Sub(stalls[first].from)
		}
		if total >= limit/stallDivisor {
			reason := string(workloads.MachineStall)
			excuses = append(excuses, health.Excuse{Reason: reason, From: s.from, To: s.to})
		}
	}
	return excuses
}

// checkSoFar calls check while the system runs, and reports a violation with the system's
// diagnosis.
func (j *judge) checkSoFar() availability.Result {
	result := j.check(false /* isFinal */)
	if len(result.Violations) > 0 && !j.hasReported && j.env.table.AdvanceClocks() {
		result = j.check(false /* isFinal */)
	}
	if len(result.Violations) > 0 && !j.hasReported {
		v := result.Violations[0]
		j.nameRegions(&v)
		if v.Check == availability.Recovery.Title {
			j.supervisor.diagnose(&v)
		}
		j.report(&v)
	}
	return result
}

// report fails the run, unless another check has already found that the system makes no progress.
func (j *judge) report(v *checker.Violation) {
	j.hasReported = true
	if !slices.ContainsFunc(j.verdict.violations(), func(old checker.Violation) bool { return old.Follows }) {
		j.verdict.add(v)
	}
}

// nameRegions adds the current regions of its keys to a violation.
func (j *judge) nameRegions(v *checker.Violation) {
	regions := xslices.Filter(regionsOf(j.env.target), func(r target.Region) bool {
		return slices.ContainsFunc(v.Concerns.Keys, keysOf(j.env.target, r).Affects)
	})
	names := xslices.Map(regions, func(r target.Region) phrase.Text { return phrase.Region(r.ID) })
	if len(names) > 0 {
		v.Prefix("in %s, ", phrase.Join(names, " and "))
	}
}

// conclude checks the record of a system that has stopped. isComplete is set unless the run has
// ended early.
func (j *judge) conclude(isComplete bool) {
	vd, result := j.verdict, j.check(true /* isFinal */)
	if len(result.Violations) > 0 && !j.hasReported {
		j.nameRegions(&result.Violations[0])
		j.report(&result.Violations[0])
	}
	vd.outage, vd.waits = result.Longest, j.measureWaits()
	if isComplete && (j.record.cfg.Script == nil || vd.worst != checker.FAIL) {
		vd.warn(result.Warnings...)
		for _, reason := range result.Unserved {
			vd.addGap(runs.Gap{Name: runs.GapEachNode, Reason: reason})
		}
	}

	// The record counts a node that cannot start as running, which the warning would then claim.
	isFailedStart := func(v checker.Violation) bool { return v.Check == known.KindFailedStart }
	if slices.ContainsFunc(vd.violations(), isFailedStart) {
		result.Suspicion = ""
	}
	if result.Suspicion != "" && !vd.muted {
		vd.warn(result.Suspicion)
	}
	if result.Doubt != "" && !vd.muted {
		vd.addGap(runs.Gap{Name: runs.GapLeader, Reason: result.Doubt + j.declared().LeaderAdvice})
	}

	err := j.undecided
	switch {
	case j.hasReported && !vd.muted:
		err = ErrViolated
	case result.Unexercised != nil:
		err = j.concludeUnexercised(result.Unexercised, isComplete)
	case vd.muted:
		err = Inapplicable("only the history is checked")
	case err == nil && len(result.Checks) == 0:
		err = Inapplicable("no request has succeeded at a time at which the system had to serve")
	}
	vd.endCheck(runs.AvailabilityCheck, err)
	if vd.muted {
		return
	}
	for _, c := range result.Checks {
		vd.count(c.Property, int(c.Times))
	}
	for _, reason := range slices.Sorted(maps.Keys(result.Excused)) {
		vd.excuse(fmt.Sprintf("outage (%s)", reason), result.Excused[reason])
	}
}

// concludeUnexercised makes the run INCONCLUSIVE, and returns the result of the check. A run that
// has ended early, or follows a script, has few operations on purpose.
func (j *judge) concludeUnexercised(reason error, isComplete bool) error {
	switch isUndeclared := errors.Is(reason, availability.ErrUndeclared); {
	case isUndeclared && !j.verdict.muted:
		advised := fmt.Errorf("%s: %w. %s", runs.AvailabilityCheck, reason, j.declared().Advice)
		j.verdict.markInconclusive(known.KindUnchecked, advised)
	case !isUndeclared && isComplete && j.record.cfg.Script == nil:
		j.verdict.markInconclusive(known.KindFewOperations, reason)
	}
	return Inapplicable(reason.Error())
}

// homeOf returns the node to which a client is bound, or 0.
func (rec *record) homeOf(client int) world.NodeID {
	if len(rec.homes) == 0 {
		return 0
	}
	return rec.homes[nodeOfClient(client, len(rec.homes))]
}

// operations returns the workload's operations so far, in the order of a history. It does not copy
// them.
func (t *traffic) operations() checker.Operations {
	if t.history != nil && t.history.Len() >= xslices.Sum(t.recs, (*checker.Recorder).Len) {
		return t.history
	}
	var ops liveOperations
	for _, r := range t.recs {
		ops = append(ops, r.Since(0)...)
	}
	slices.SortStableFunc(ops, func(a, b *checker.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	return ops
}

// liveOperations implements checker.Operations for operations that may still be open.
type liveOperations []*checker.Op

// Len implements checker.Operations.
func (ops liveOperations) Len() int { return len(ops) }

// At implements checker.Operations.
func (ops liveOperations) At(index int, _ *checker.OpBuffer) *checker.Op { return ops[index] }

// regionsOf returns the regions of a sharded target, and nil for any other.
func regionsOf(t target.Target) []target.Region {
	if regions, ok := target.As[target.RegionMap](t); ok {
		return regions.Regions()
	}
	return nil
}

// keysOf returns the keys of a region as clients see them.
func keysOf(t target.Target, r target.Region) target.Change {
	if feed, ok := target.As[target.ChangeFeed](t); ok {
		return feed.KeysOf(r)
	}
	if keysBetween := target.TraitsOf(t).KeysBetween; keysBetween != nil {
		return target.Change{Keys: keysBetween(r.Start, r.End)}
	}
	return target.Change{Keys: world.KeyRange{Start: string(r.Start), End: string(r.End)}}
}
