package steps

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	clustersim "ordeal/cluster/internal/sim"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// Under faults, a request that is refused merely counts as a fault without effect, and a timeout is
// normal. A store could thus refuse one form of request every time, or complete it only after a timeout,
// and pass. The step healthy-requests makes such requests on a quiescent cluster, and demands their
// effects without any timeout, while clients visit each change. It then repeats each request, loses one
// of the messages that it has caused, and allows only the timeouts that are designed for that.
//
// An attempt can collide with an operator of PD's balancers, or meet the rare losses and stalls of a
// healthy simulation. A demand is therefore violated only if several attempts in a row have missed it.

var (
	checkRequestHasEffect = state.NewCheck("valid request has no effect",
		"A quiescent cluster performs each valid leader transfer, conf change, split and merge, and serves "+
			"reads from followers and under leases.")
	checkRequestIsPrompt = state.NewCheck("request needs a timeout",
		"A quiescent cluster completes a change of a region without any timeout. After one lost message, it "+
			"needs only a retry, and abandons no proposal, snapshot or operator.")
)

const (
	// healthyRequests is the number of requests in the step.
	healthyRequests = 6
	// requestAttempts is the number of attempts at one demand.
	requestAttempts = 4
	// backoffElections is the first pause after a missed demand, in election timeouts. A leader refuses
	// to repeat a failed transfer for a while, so each further pause is backoffFactor times as long.
	backoffElections = 8
	backoffFactor    = 3
	// promptSnapshotTime is the time within which a new replica must get its snapshot for an attempt to
	// count. A request gives up after about three times as long, whatever the speed of the links.
	promptSnapshotTime = 500 * time.Millisecond
	// messageLossVariant is the variant of the fault that drops a message.
	messageLossVariant = "net/delay"
)

// timeoutOperator is the only timeout of PD that a request can meet.
var timeoutOperator = &event.Timeout{Description: "an operator of PD expired"}

// requester makes the requests of the step healthy-requests.
type requester struct {
	injector *nemesis.Injector
	// lastSnapshot is the time at which a store last applied a snapshot.
	lastSnapshot world.Time
	// lastRedirect is the time at which a store last reached a member of PD that does not lead.
	lastRedirect world.Time
	// current collects the events of the attempt in progress. It is nil between attempts.
	current *attempt
}

// attempt describes one request, and the work until the cluster was quiescent again.
type attempt struct {
	nemesis.Injection
	// awaitedSnapshot is true if a new replica did not get its snapshot promptly.
	awaitedSnapshot bool
	// filledQueue is true if one of checks.DroppingLimits was reached.
	filledQueue bool
	timeouts    []event.TimedOut
	// messages counts the messages to and from stores by their types.
	messages map[string]uint64
}

// unexcusedTimeouts returns the attempt's timeouts, without the retries if a message may have been lost.
func (a *attempt) unexcusedTimeouts(lostMessage bool) []event.TimedOut {
	allowsRetries := lostMessage || a.filledQueue
	return xslices.Filter(a.timeouts, func(e event.TimedOut) bool { return !e.Timeout.IsRetry || !allowsRetries })
}

// wasSlowedBySnapshot reports whether the attempt had to wait for a snapshot that was slow, but never stalled.
func (a *attempt) wasSlowedBySnapshot() bool {
	return a.awaitedSnapshot && !slices.ContainsFunc(a.timeouts, func(e event.TimedOut) bool {
		return e.Timeout == event.TimeoutSnapshotSender || e.Timeout == event.TimeoutSnapshotReceiver
	})
}

// runHealthyRequests performs the step healthy-requests. The number of an action is the position of its
// request, and the reads come last.
func (r *Set) runHealthyRequests(step *harness.StepRun) {
	rq := &requester{injector: step.Injector()}
	rq.watch(r.Script)
	// The losses come last, because no wait is judged soon after a fault.
	var losses []func()
	stopVisits := r.Waits.VisitChanges()
	for action := 1; action <= healthyRequests && !r.HasViolation(); action++ {
		sc, rng, occurs := r.Choose(action, state.Certain)
		if request := rq.injector.RandomRequest(rng); occurs && request != nil {
			messages := rq.demandEffect(sc, request)
			if len(messages) > 0 && sc.Allows(messageLossVariant) {
				losses = append(losses, func() { rq.demandRetry(sc, request, randomLoss(rng, messages)) })
			}
		}
	}
	stopVisits()
	r.UntilViolated(losses...)
	if sc, rng, occurs := r.Choose(healthyRequests+1, state.Certain); occurs && !r.HasViolation() {
		rq.demandReads(sc, rng)
	}
}

// watch subscribes to the events that describe an attempt.
func (rq *requester) watch(sc state.Script) {
	stores := sc.Observer.Stores
	event.On(&stores.SnapshotApplied, func(event.SnapshotApplied) { rq.lastSnapshot = sc.World.Now() })
	event.On(&stores.PacketReceived, func(e event.PacketReceived) {
		if e.Packet.GetPd().GetNotLeader() != nil {
			rq.lastRedirect = sc.World.Now()
		}
	})
	onTimeout := func(e event.TimedOut) {
		if rq.current != nil {
			rq.current.timeouts = append(rq.current.timeouts, e)
		}
	}
	event.On(&stores.TimedOut, onTimeout)
	event.On(&stores.Measured, func(e event.Measured) {
		if rq.current != nil && e.Value == e.Bound && slices.Contains(checks.DroppingLimits, e.Limit) {
			rq.current.filledQueue = true
		}
	})
	event.On(&sc.Observer.PDs.OperatorEnded, func(e pd.OperatorEnded) {
		if e.Outcome == schedule.OutcomeExpired {
			onTimeout(event.TimedOut{Store: e.Member, Region: e.Operator.Region, Timeout: timeoutOperator})
		}
	})

	onMessage := func(e event.MessageDeparted) {
		isWithinPD := e.FromPD && e.Format != event.FormatStorePacket
		if rq.current == nil || e.Call != 0 || isWithinPD {
			return
		}
		packet := world.Packet{Kind: world.PacketMessage, From: e.Store, To: e.To, Payload: e.Payload}
		for _, name := range sc.Cluster.MessageTypesOf(packet) {
			rq.current.messages[clustersim.MessageType(name).Name()]++
		}
	}
	event.On(&stores.MessageDeparted, onMessage)
	event.On(&sc.Observer.Members.MessageDeparted, onMessage)
}

// demandEffect makes a request until it has its effect without a timeout, and leaves the cluster
// quiescent. It returns the messages of that attempt. It checks nothing, and returns nil, if the request
// does not apply, or has to wait for a slow snapshot.
func (rq *requester) demandEffect(sc state.Script, request nemesis.Fault) (messages map[string]uint64) {
	pause := sc.Knobs.Elections(backoffElections)
	for count := 1; ; count++ {
		a := rq.makeAttempt(sc, request)
		succeeded := a.TookEffect && a.Err == nil
		timeouts := a.unexcusedTimeouts(false /* lostMessage */)
		isPrompt := succeeded && len(timeouts) == 0
		if sc.HasViolation() || a.Skipped != "" || (a.wasSlowedBySnapshot() && !isPrompt) {
			return nil
		}
		sc.CountChecks(checkRequestHasEffect, 1)
		sc.CountChecks(checkRequestIsPrompt, 1)
		switch {
		case isPrompt:
			return a.messages
		case count < requestAttempts:
			sc.Advance(pause)
			pause *= backoffFactor
		case succeeded:
			sc.Violate(checkRequestIsPrompt, "%s, when a request that %s was made %d times on a quiescent cluster",
				describeTimeout(sc, timeouts[0]), a.Description(), count)
		default:
			problem := phrase.Format("%s", a.Text)
			if a.Err != nil {
				problem = phrase.Format("%v", a.Err).Briefly("%v", lastCause(a.Err))
			}
			sc.Violate(checkRequestHasEffect, "a request that %s has failed %d times on a quiescent cluster: %s",
				a.Description(), count, problem)
		}
		if count == requestAttempts {
			return nil
		}
	}
}

// randomLoss returns the fault that drops one of the counted messages. Each type is equally likely, so that
// heartbeats do not crowd out the rest.
func randomLoss(rng *rand.Rand, messages map[string]uint64) nemesis.MessageDrop {
	kind := xrand.Pick(rng, slices.Sorted(maps.Keys(messages))...)
	return nemesis.MessageDrop{Type: kind, Nth: 1 + rng.Uint64N(min(messages[kind], nemesis.DropNthMax))}
}

// demandRetry makes a request while one message is lost, until the cluster needs no timeout other than a
// retry. The requester may give up before that retry, so the request itself need not succeed.
func (rq *requester) demandRetry(sc state.Script, request nemesis.Fault, loss nemesis.MessageDrop) {
	for count := 1; count <= requestAttempts; count++ {
		sc.Inject(loss)
		a := rq.makeAttempt(sc, request)
		sc.Heal()
		if sc.HasViolation() || a.Skipped != "" {
			return
		}
		sc.CountChecks(checkRequestIsPrompt, 1)
		lastResorts := a.unexcusedTimeouts(true /* lostMessage */)
		if len(lastResorts) == 0 {
			return
		}
		if count == requestAttempts {
			sc.Violate(checkRequestIsPrompt, "%s, when a request that %s was made %d times, and lost one %s each time",
				describeTimeout(sc, lastResorts[0]), a.Description(), count, loss.Type)
		}
	}
}

// describeTimeout returns a clause about a timeout.
func describeTimeout(sc state.Script, e event.TimedOut) phrase.Text {
	if e.Region == 0 {
		return phrase.Format("%s on %s", e.Timeout.Description, sc.Mention(e.Store))
	}
	return phrase.Format("%s in %s on %s", e.Timeout.Description, phrase.Region(e.Region), sc.Mention(e.Store))
}

// makeAttempt makes a request once, and waits until the cluster is quiescent.
func (rq *requester) makeAttempt(sc state.Script, request nemesis.Fault) *attempt {
	// After one lost heartbeat, a store tries the other members of PD, each for two heartbeats.
	search := sc.Knobs.Ticks(2 * sc.Knobs.Store.StoreHeartbeatTicks)
	sc.Poll(time.Duration(sc.Knobs.PDs+1)*search, search/4, func() bool {
		return rq.lastRedirect == 0 || sc.World.Now().Sub(rq.lastRedirect) > search
	})
	a := &attempt{messages: map[string]uint64{}}
	rq.current = a
	const limit = 2 * state.DrainTimeout
	sc.Do("request", limit, func(p world.Proc) {
		// PD would remove a new replica before the request has removed the old one.
		pauseRepairs(sc, p, limit)
		deadline := p.Now().Add(promptSnapshotTime)
		a.Injection = rq.injector.Inject(p, sc.Action, request)
		if err := a.Heal(p); a.Err == nil {
			a.Err = err
		}
		a.awaitedSnapshot = rq.lastSnapshot > deadline || (p.Now() > deadline && hasEmptyReplica(sc))
		pauseRepairs(sc, p, 0)
	})
	sc.Settle(checks.Settles, "after a request")
	rq.current = nil
	return a
}

// lastCause returns the innermost error that err wraps, or err. Among several errors it follows the last,
// which for a call is the response to its last attempt.
func lastCause(err error) error {
	switch wrapper := err.(type) {
	case interface{ Unwrap() []error }:
		causes := wrapper.Unwrap()
		return lastCause(causes[len(causes)-1])
	case interface{ Unwrap() error }:
		if cause := wrapper.Unwrap(); cause != nil {
			return lastCause(cause)
		}
	}
	return err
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
