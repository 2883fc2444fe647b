package checks

import (
	"errors"
	"time"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/cluster/simtest/invariants"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// FailoverElections bounds the time until a healthy majority serves, in election timeouts. It
	// covers a handover, an election, and the transfers of the new leader.
	FailoverElections = 2 * invariants.LeaderlessMax
	// clientDelayMax is what a client adds to that time. It may wait for several timeouts of its
	// calls, and for the locks of a transaction to expire.
	clientDelayMax = 10 * time.Second
	// While requests are repeated, the availability is judged roundsPerLimit times within its
	// limit.
	roundsPerLimit = 4
	// demandRoundsMax bounds these rounds. It outlasts the recovery from any fault.
	demandRoundsMax = 100
)

// Service states what the cluster promises its clients, and records the requests of checks as
// evidence. Only the harness judges whether the cluster was available.
type Service struct {
	state.Script
	// demands has an element for each call of Demand so far.
	demands []*demand
	// snapshotTime is the longest SnapshotTime so far. The limit applies to the whole run, so it
	// must not shrink with the data.
	snapshotTime time.Duration
}

// demand is the state of one call of Service.Demand.
type demand struct {
	// recorders has an element for each Demander.
	recorders []*checker.Recorder
	lockTime  time.Duration
	// stopped is set once the call has returned.
	stopped bool
}

// history returns the requests so far.
func (d *demand) history() availability.History {
	return availability.History{Ops: checker.Merge(d.recorders...), Promised: true, Lease: d.lockTime}
}

// Availability returns what the cluster promises, and the evidence so far.
func (s *Service) Availability() harness.Availability {
	limit := s.limit()
	// A simulated node restarts in no time, so a recovery takes no longer than a failover.
	return harness.Availability{
		Promise:   availability.Promise{Limit: limit, Recovery: limit, Tolerance: s.Knobs.Tolerance(s.Config.Regions)},
		Excuses:   s.Incidents,
		Histories: xslices.Map(s.demands, (*demand).history),
	}
}

// limit returns the longest outage of a healthy quorum, and updates snapshotTime. One of its voters
// may need a snapshot first, and some runs send only a few kB per second.
func (s *Service) limit() time.Duration {
	k := &s.Knobs
	s.snapshotTime = max(s.snapshotTime, s.SnapshotTime())
	failover := k.Late + k.WakeUpMax() + k.Elections(FailoverElections)
	return failover + clientDelayMax + s.snapshotTime + time.Duration(s.Config.Regions)*knobs.RecoverTimePerRegion
}

// Demand runs f in n procs, each with its index and a client. It waits until they have returned or
// the harness has found an outage. lockTime is the time for which the locks of earlier clients may
// block the requests.
func (s *Service) Demand(name string, n int, lockTime time.Duration, f func(d *Demander, index int)) {
	current := &demand{lockTime: lockTime}
	s.demands = append(s.demands, current)
	defer func() { current.stopped = true }()
	wait := s.SpawnOverlapping(cluster.ProbeNode, name, n, func(p world.Proc, i int) {
		// Faults of the workload's clients must not excuse these, so their numbers differ.
		recorder := checker.NewRecorder(s.Config.Clients + i)
		current.recorders = append(current.recorders, recorder)
		f(&Demander{Proc: p, KV: s.Cluster.KV(p, kvclient.Leader), recorder: recorder, demand: current}, i)
	})
	for range demandRoundsMax {
		if wait(s.limit()/roundsPerLimit) || len(s.Handle.JudgeAvailability().Violations) > 0 {
			return
		}
	}
	s.CutShort("the requests of %s keep failing, but the record of faults excuses that", name)
}

// Demander is a client whose requests a healthy cluster must serve.
type Demander struct {
	world.Proc
	KV workloads.KV

	recorder *checker.Recorder
	demand   *demand
}

// Repeat calls send until it succeeds, returns a wrongResult, or Demand has returned. It records
// each attempt as a request of the given kind and key, and returns the last error.
func (d *Demander) Repeat(kind checker.OpKind, key string, send func() error) error {
	for ; ; d.Sleep(state.ProbePause) {
		op := d.recorder.Begin(checker.Op{Kind: kind, Key: key, Start: key}, d.Now())
		err := send()
		if err == nil || errors.As(err, new(*wrongResult)) {
			d.recorder.End(op, checker.Ok, d.Now())
			return err
		}
		op.Err = err.Error()
		d.recorder.End(op, checker.Unknown, d.Now())
		if d.demand.stopped {
			return err
		}
	}
}

// wrongResult is an incorrect result, which must not be retried. A retry could return the right
// result and hide the violation.
type wrongResult struct{ text string }

func (w *wrongResult) Error() string { return w.text }
