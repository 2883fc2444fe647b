package steps

import (
	"slices"
	"time"

	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/event"
	"ordeal/internal/proto/ordealpb"
	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// Under faults, a request that is refused merely counts as a fault without effect. A store could thus
// refuse one form of request every time, and pass. The step healthy-requests makes such requests on a
// quiescent cluster, and demands their effects.

var checkRequestHasEffect = state.NewCheck("valid request has no effect",
	"A quiescent cluster performs each valid leader transfer, conf change, split and merge.")

const (
	// healthyRequests is the number of requests in the step.
	healthyRequests = 6
	// requestAttempts is the number of attempts at one request. An attempt can collide with an operator
	// of PD's balancers.
	requestAttempts = 3
	// promptSnapshotTime is the time within which a new replica must get its snapshot for an attempt to
	// count. A request gives up after about three times as long, whatever the speed of the links.
	promptSnapshotTime = 500 * time.Millisecond
)

// requester makes the requests of the step healthy-requests.
type requester struct {
	injector *nemesis.Injector
	// lastSnapshot is the time at which a store last applied a snapshot.
	lastSnapshot world.Time
}

// runHealthyRequests performs the step healthy-requests. The number of an action is the position of its
// request.
func (r *Set) runHealthyRequests(step *harness.StepRun) {
	rq := &requester{injector: step.Injector()}
	event.On(&r.Observer.Stores.SnapshotApplied, func(event.SnapshotApplied) { rq.lastSnapshot = r.World.Now() })
	for action := 1; action <= healthyRequests && !r.HasViolation(); action++ {
		if sc, rng, occurs := r.Choose(action, state.Certain); occurs {
			if request := rq.injector.RandomRequest(rng); request != nil {
				rq.demandEffect(sc, request)
			}
		}
	}
}

// demandEffect makes a request until it has its effect, and leaves the cluster quiescent. It checks
// nothing if the request does not apply, or has to wait for a slow snapshot.
func (rq *requester) demandEffect(sc state.Script, request nemesis.Fault) {
	for attempt := 1; ; attempt++ {
		result, awaitedSnapshot := rq.attempt(sc, request)
		sc.Settle(checks.Settles, "after a request")
		succeeded := result.TookEffect && result.Err == nil
		if sc.HasViolation() || result.Skipped != "" || (awaitedSnapshot && !succeeded) {
			return
		}
		sc.CountChecks(checkRequestHasEffect, 1)
		if succeeded {
			return
		}
		if attempt == requestAttempts {
			problem := result.Text
			if result.Err != nil {
				problem = result.Err.Error()
			}
			sc.Violate(checkRequestHasEffect, "a quiescent cluster has failed %d attempts at one request; the last: %s",
				requestAttempts, problem)
			return
		}
	}
}

// attempt makes a request once. awaitedSnapshot is true if a new replica did not get its snapshot promptly.
func (rq *requester) attempt(sc state.Script, request nemesis.Fault) (result nemesis.Injection, awaitedSnapshot bool) {
	const limit = 2 * state.DrainTimeout
	sc.Do("request", limit, func(p world.Proc) {
		// PD would remove a new replica before the request has removed the old one.
		pauseRepairs(sc, p, limit)
		deadline := p.Now().Add(promptSnapshotTime)
		result = rq.injector.Inject(p, sc.Action, request)
		if err := result.Heal(p); result.Err == nil {
			result.Err = err
		}
		awaitedSnapshot = rq.lastSnapshot > deadline || (p.Now() > deadline && hasEmptyReplica(sc))
		pauseRepairs(sc, p, 0)
	})
	return result, awaitedSnapshot
}

// hasEmptyReplica reports whether some member of a region has not applied its first snapshot.
func hasEmptyReplica(sc state.Script) bool {
	peers := sc.Cluster.Peers(nil)
	isEmpty := func(m target.Peer) bool {
		return !slices.ContainsFunc(peers, func(p event.Peer) bool { return p.Peer == m.ID && p.Initialized })
	}
	return slices.ContainsFunc(sc.Cluster.Regions(), func(g target.Region) bool {
		return slices.ContainsFunc(g.Peers, isEmpty)
	})
}

// pauseRepairs pauses PD's replica checker for the duration d. A duration of 0 resumes it.
func pauseRepairs(sc state.Script, p world.Proc, d time.Duration) {
	pause := &ordealpb.SchedulerPause{Name: string(schedule.KindReplica), Milliseconds: uint64(d.Milliseconds())}
	req := &ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Pause{Pause: pause}}
	err := state.RetryUntil(p, p.Now().Add(state.DrainTimeout), func() error {
		_, err := sc.Cluster.Client(p).Policy(req)
		return err
	})
	sc.Must(err, "pause PD's repairs for %v", d)
}
