package harness

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
)

// Probing gives the check of availability its evidence, and decides nothing itself. The recorded
// clients first cover the system: they send each kind of request through each node, and use each
// shard. They then repeat the requests that the check lists as pending, until it lists none or has
// a violation.
//
// A client keeps to one pending request until that is settled. Its attempts are therefore dense
// even if each lasts until its timeout, and one request that keeps failing suffices for a
// violation.

const (
	// A request is repeated attemptsPerLimit times within the promised limit, and the check runs
	// roundsPerLimit times, or whenever the clients have nothing left to send.
	attemptsPerLimit = 16
	roundsPerLimit   = 4
	// probePollInterval is the interval at which a client, or the harness, polls for the other's
	// progress.
	probePollInterval = 20 * time.Millisecond
	// probingLimits bounds the repeats, in multiples of the longest outage that the system may
	// have.
	probingLimits = 4
	// coverTimePerProbe extends that bound for each probe that covers the system.
	coverTimePerProbe = 100 * time.Millisecond
	// Of the requests that have failed before a probing, it repeats the earlierRepeatsMax that have
	// failed most often, and as many of the latest. Faults leave hundreds.
	earlierRepeatsMax = 8
	// A kind of request that rarely succeeds is repeated once it has failed partialFailuresMin
	// times, and partialSpeedup times as often as others.
	partialFailuresMin = 4
	partialSpeedup     = 4
)

// request identifies what a probe sends.
type request struct {
	workloads.Probe
	workload string
	// node is 0 if a success through any node suffices.
	node world.NodeID
}

// probe is a request that the clients have yet to send.
type probe struct {
	request
	// isRepeat is set for a pending request. Any other probe is sent once.
	isRepeat bool
	// isPartial is set for a repeat that needs several consecutive successes.
	isPartial bool
	// lane is nil for a repeat.
	lane *lane
	// after, unless it is nil, must be settled before the probe is sent.
	after *probe
	// successes counts the latest consecutive successes.
	successes int
	// hasFailed is set once any attempt has failed.
	hasFailed bool
	// settled is set once the probe needs no further attempt.
	settled bool
}

// lane holds the probes for the clients of one workload that are bound to the same node, or to
// none.
type lane struct {
	traffic *traffic
	// node is 0 if the clients route by themselves.
	node world.NodeID
	// clients is never empty.
	clients []int
	// waiting holds the probes that no client has taken. Several lanes may have the same one.
	waiting []*probe
}

// probing is the state of the probes from a cover until the decision. Its methods need the run's
// lock.
type probing struct {
	lanes []*lane
	// open holds the probes that were unsettled at the latest round.
	open []*probe
	// covers holds the cover of each kind of request, until all have been sent.
	covers [][]*probe
	// isBaseline is set if faults follow the probing.
	isBaseline bool
	// endsIfServed is set if the check is needed only once a probe has failed. It reads the whole
	// history, which would be most of the cost of a few probes.
	endsIfServed bool
	// closed holds the result of each repeat that has been served, or is impossible.
	closed map[request]workloads.ProbeResult
	// faulty lists the nodes whose own clients need not be served.
	faulty []world.NodeID
	// interval is the time between two attempts of a client.
	interval time.Duration
	// All failures from began to coveredAt are repeated, and a sample of those from since to began.
	// Later ones are not, because the ordinary clients of a correct system may never stop having
	// some.
	since, began, coveredAt world.Time
}

// newProbing returns a probing without any probes, for a system with the given limit.
func (cl *clients) newProbing(limit time.Duration, since world.Time, faulty []world.NodeID) *probing {
	pr := &probing{
		closed:    map[request]workloads.ProbeResult{},
		faulty:    faulty,
		interval:  limit / attemptsPerLimit,
		since:     since,
		began:     cl.env.Now(),
		coveredAt: checker.Never,
	}
	for _, t := range cl.record.traffic {
		for i := range cl.cfg.Clients {
			node := cl.record.homeOf(i)
			l := xslices.Find(pr.lanes, func(l *lane) bool { return l.traffic == t && l.node == node })
			if l == nil {
				l = &lane{traffic: t, node: node}
				pr.lanes = append(pr.lanes, l)
			}
			l.clients = append(l.clients, i)
		}
	}
	return pr
}

// cover adds probes of a workload: each kind through each node that is not faulty, and a write and
// a read of each key.
func (pr *probing) cover(t *traffic, keys []string) {
	mustServe := func(l *lane) bool { return l.traffic == t && !slices.Contains(pr.faulty, l.node) }
	lanes := xslices.Filter(pr.lanes, mustServe)
	if len(lanes) == 0 || len(keys) == 0 {
		return
	}
	const mainKinds = 2 // see Workload.ProbeKinds
	for k, kind := range t.Load.ProbeKinds() {
		var sent []*probe
		count := len(lanes)
		if k < mainKinds {
			count = max(count, len(keys))
		}
		for i := range count {
			l := lanes[(k+i)%len(lanes)]
			what := workloads.Probe{Kind: kind, Key: keys[(k*count+i)%len(keys)]}
			sent = append(sent, pr.add(l, what))
		}
		pr.covers = append(pr.covers, sent)
	}
}

// add adds a probe that a client of a lane sends once.
func (pr *probing) add(l *lane, what workloads.Probe) *probe {
	p := &probe{request: request{Probe: what, workload: l.traffic.Load.Name, node: l.node}, lane: l}
	l.waiting = append(l.waiting, p)
	pr.open = append(pr.open, p)
	return p
}

// alternate follows the cover of one kind. If two nodes have served it, they get the same request
// in turns. That shows whether all nodes serve the kind, or only the leader of each key. It matters
// only if another node has failed, or may fail later.
func (pr *probing) alternate(cover []*probe) {
	served := xslices.Filter(cover, func(p *probe) bool { return p.successes > 0 })
	other := xslices.Find(served, func(p *probe) bool { return p.lane != served[0].lane })
	if other == nil || (len(served) == len(cover) && !pr.isBaseline) {
		return
	}
	var previous *probe
	for _, l := range []*lane{served[0].lane, other.lane, served[0].lane, other.lane} {
		p := pr.add(l, other.Probe)
		p.after, previous = previous, p
	}
}

// isCovering reports whether a probe other than a repeat is unsettled.
func (pr *probing) isCovering() bool {
	return slices.ContainsFunc(pr.open, func(p *probe) bool { return !p.isRepeat && !p.settled })
}

// requestOf returns the identity of a pending request.
func requestOf(r availability.Request) request {
	return request{Probe: workloads.Probe{Kind: r.Kind, Key: r.Key}, workload: r.Workload, node: r.Node}
}

// repeat settles the repeats that are no longer pending, and adds new ones.
func (pr *probing) repeat(pending []availability.Request, now world.Time) {
	requests := xslices.Map(pending, requestOf)
	for _, p := range pr.open {
		p.settled = p.settled || (p.isRepeat && !slices.Contains(requests, p.request))
	}
	pr.open = slices.DeleteFunc(pr.open, func(p *probe) bool { return p.settled })
	if !pr.isCovering() {
		for _, cover := range pr.covers {
			pr.alternate(cover)
		}
		pr.covers = nil
		pr.coveredAt = min(pr.coveredAt, now)
	}
	for _, r := range pr.choose(pending) {
		if !slices.ContainsFunc(pr.open, func(p *probe) bool { return p.isRepeat && p.request == requestOf(r) }) {
			pr.addRepeat(&probe{request: requestOf(r), isRepeat: true, isPartial: isPartial(r)})
		}
	}
}

// isPartial reports whether one success does not settle a pending request.
func isPartial(r availability.Request) bool { return r.Partial && r.Failures >= partialFailuresMin }

// choose returns the pending requests that need a repeat. Only its first call samples the earlier
// ones.
func (pr *probing) choose(pending []availability.Request) (chosen []availability.Request) {
	var earlier []availability.Request
	for _, r := range pending {
		switch result, isClosed := pr.closed[requestOf(r)]; {
		case r.FailedAt < pr.since || slices.Contains(pr.faulty, r.Node):
		case isClosed && (result == workloads.ProbeImpossible || !isPartial(r)):
		case r.FailedAt < pr.began:
			earlier = append(earlier, r)
		case r.FailedAt <= pr.coveredAt || isPartial(r):
			chosen = append(chosen, r)
		}
	}
	pr.since = pr.began
	n := min(len(earlier), earlierRepeatsMax)
	latestFirst := func(a, b availability.Request) int { return cmp.Compare(b.FailedAt, a.FailedAt) }
	slices.SortStableFunc(earlier[n:], latestFirst)
	return append(chosen, earlier[:min(len(earlier), 2*n)]...)
}

// addRepeat gives a repeat to each lane that can send it, ahead of the cover. The order is the same
// in all lanes, so their clients soon try the same request through all nodes.
func (pr *probing) addRepeat(p *probe) {
	lanes := xslices.Filter(pr.lanes, func(l *lane) bool {
		return l.traffic.Load.Name == p.workload && (p.node == 0 || p.node == l.node)
	})
	for _, l := range lanes {
		repeats := xslices.Count(l.waiting, func(p *probe) bool { return p.isRepeat })
		l.waiting = slices.Insert(l.waiting, repeats, p)
	}
	if len(lanes) > 0 {
		pr.open = append(pr.open, p)
	}
}

// note records the result of an attempt.
func (pr *probing) note(p *probe, result workloads.ProbeResult) {
	p.hasFailed = p.hasFailed || result == workloads.ProbeFailed
	if result == workloads.ProbeServed {
		p.successes++
	} else {
		p.successes = 0
	}
	switch {
	case !p.isRepeat:
		p.settled = true
	case result == workloads.ProbeFailed:
		// The client keeps repeating it.
	case result == workloads.ProbeServed && p.isPartial && p.successes < availability.SuccessesToSettle:
		// A single success does not end a partial outage.
	default:
		p.settled = true
		pr.closed[p.request] = result
	}
}

// unsettled returns the first probe that is not settled, or nil.
func (pr *probing) unsettled() *probe {
	return xslices.Find(pr.open, func(p *probe) bool { return !p.settled })
}

// hasServedAll reports whether all open probes have been sent, and none has failed.
func (pr *probing) hasServedAll() bool {
	return !slices.ContainsFunc(pr.open, func(p *probe) bool { return !p.settled || p.hasFailed })
}

// laneOf returns the lane of a client.
func (pr *probing) laneOf(t *traffic, client int) *lane {
	return xslices.Find(pr.lanes, func(l *lane) bool { return l.traffic == t && slices.Contains(l.clients, client) })
}

// take removes and returns the first probe that is due, or nil if there is none.
func (l *lane) take() *probe {
	l.waiting = slices.DeleteFunc(l.waiting, func(p *probe) bool { return p.settled })
	i := slices.IndexFunc(l.waiting, func(p *probe) bool { return p.after == nil || p.after.settled })
	if i < 0 {
		return nil
	}
	next := l.waiting[i]
	l.waiting = slices.Delete(l.waiting, i, i+1)
	return next
}

// prober implements workloads.Prober for one client.
type prober struct {
	clients *clients
	traffic *traffic
	client  int
	// current is the probe that the client has taken, or nil.
	current *probe
}

// IsProbing implements workloads.Prober.
func (p *prober) IsProbing() bool { return p.clients.probing != nil }

// HasProbe implements workloads.Prober.
func (p *prober) HasProbe() bool {
	if !p.IsProbing() {
		return false
	}
	l := p.clients.probing.laneOf(p.traffic, p.client)
	if p.current == nil || p.current.settled {
		p.current = l.take()
	}
	return p.current != nil || len(l.waiting) > 0
}

// Send implements workloads.Prober.
func (p *prober) Send(c *workloads.Ctx) {
	pr, current := p.clients.probing, p.current
	if pr == nil || current == nil {
		c.Proc.Sleep(probePollInterval)
		return
	}
	due := c.Proc.Now().Add(pr.interval)
	if current.isPartial {
		due = c.Proc.Now().Add(pr.interval / partialSpeedup)
	}
	result := p.traffic.Load.SendProbe(c, current.Probe)
	pr.note(current, result)
	for result == workloads.ProbeFailed && !current.settled && c.Proc.Now() < due {
		c.Proc.Sleep(probePollInterval)
	}
}

// probeKeys returns the keys that cover some regions of a sharded system, or any other system.
func (cl *clients) probeKeys(t *traffic, regions []target.Region) []string {
	shards := xslices.Map(regions, func(r target.Region) workloads.Spot { return scopeOf(keysOf(cl.env.target, r)) })
	used := t.Keys
	if cl.probeGeneration > 0 {
		used = nil // their data may have been lost by design
	}
	return t.Load.ProbeKeys(t.client, cl.knobs, shards, cl.probeGeneration, used)
}

// probeUntilDecided lets the running clients send the probes, and repeat the pending requests. wait
// lets a little time pass, and locked provides the run's lock. The result is that of a check, which
// is unfinished if a request is still undecided after limit.
func (j *judge) probeUntilDecided(pr *probing, limit time.Duration, wait func(), locked func(func())) (err error) {
	end := j.env.Now().Add(limit + time.Duration(len(pr.open))*coverTimePerProbe)
	roundLength := pr.interval * attemptsPerLimit / roundsPerLimit
	nextRound := j.env.Now().Add(roundLength)
	locked(func() { j.clients.setProbing(pr) })
	defer locked(func() { j.clients.setProbing(nil) })
	for done := false; !done; {
		wait()
		locked(func() {
			if pr.endsIfServed && pr.hasServedAll() {
				done = true
			} else if now := j.env.Now(); pr.unsettled() == nil || now >= nextRound {
				pr.endsIfServed = false
				nextRound = now.Add(roundLength)
				done, err = j.playRound(pr, now >= end)
			}
		})
	}
	return err
}

// playRound checks the record so far, and passes the pending requests to the clients. If the
// probing is done, it returns its result.
func (j *judge) playRound(pr *probing, isLast bool) (done bool, err error) {
	result := j.checkSoFar()
	pr.repeat(result.Pending, j.env.Now())
	switch p := pr.unsettled(); {
	case j.hasReported:
		return true, ErrViolated
	case len(pr.faulty) > 0 && errors.Is(result.Unexercised, availability.ErrUndeclared):
		return true, Inapplicable(availability.ErrUndeclared.Error())
	case p == nil:
		return true, nil
	case isLast || j.verdict.violated():
		j.undecided = fmt.Errorf("the probes have not shown in time whether the system serves %s of %q", p.Kind, p.Key)
		return true, j.undecided
	}
	j.clients.setProbing(pr)
	return false, nil
}

// setProbing makes the clients send the probes of pr, which may be nil, and wakes them.
func (cl *clients) setProbing(pr *probing) {
	if cl.probing != nil && cl.probing != pr {
		for _, p := range cl.probing.open {
			p.settled = true
		}
	}
	cl.probing = pr
	if pr != nil && cl.targeted != nil {
		cl.targeted.wake()
	}
}

// errClientsActive is the result of a check that needs the clients, whose earlier calls have not
// returned.
var errClientsActive = errors.New("the earlier clients have not stopped")

// probeQuietSystem probes a healed system whose final reads have ended. Its result is that of a
// check.
func (j *judge) probeQuietSystem() error {
	cl := j.clients
	if j.verdict.muted {
		return Inapplicable("only the history is checked")
	}
	pending := j.checkSoFar().Pending
	switch {
	case j.hasReported:
		return ErrViolated
	case j.verdict.violated():
		return Inapplicable("the run has already failed")
	case cl.cfg.Unprobed:
		return Inapplicable("shrinking has removed the probes")
	case cl.activeProcs > 0:
		return errClientsActive
	}
	var since world.Time
	if cl.probeGeneration > 0 {
		since = j.env.Now() // earlier keys may have been lost by design
	}
	pr := cl.newProbing(j.declared().Promise.Limit, since, nil /* faulty */)
	for _, t := range j.record.traffic {
		if cl.probeGeneration > 0 || !t.Load.HasFixedKeys() { // the final reads have just covered fixed keys
			pr.cover(t, cl.probeKeys(t, regionsOf(j.env.target)))
		}
	}
	cl.probeGeneration++
	pr.repeat(pending, j.env.Now())
	return j.sendProbes(pr)
}

// sendProbes starts clients for a probing, and returns its result once they have stopped. No other
// clients may be running.
func (j *judge) sendProbes(pr *probing) error {
	if pr.unsettled() == nil {
		return nil
	}
	stop := j.clients.startProbers(pr)
	defer stop()
	wait := func() { j.env.waitWhile(func() bool { return true }, probePollInterval) }
	return j.probeUntilDecided(pr, probingLimits*j.outageMax(), wait, func(f func()) { f() })
}

// startProbers starts clients that only send probes, until stop is called. One for each node
// suffices.
func (cl *clients) startProbers(pr *probing) (stop func()) {
	stopping := false
	for _, l := range pr.lanes {
		if l.node != 0 {
			l.clients = l.clients[:1]
		}
		for _, i := range l.clients {
			cl.startClient(l.traffic, i, func(c *workloads.Ctx) {
				pin(c)
				for p := (&prober{clients: cl, traffic: l.traffic, client: i}); !stopping; {
					if p.HasProbe() {
						p.Send(c)
					} else {
						c.Proc.Sleep(probePollInterval)
					}
				}
			})
		}
	}
	return func() {
		stopping = true
		cl.env.waitWhile(func() bool { return cl.activeProcs > 0 }, drainTimeout)
	}
}
