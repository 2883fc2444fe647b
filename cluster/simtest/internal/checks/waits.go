package checks

import (
	"context"
	"errors"
	"slices"
	"time"

	"ordeal/checker/health"
	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/simrpc"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/sim"
)

// A healthy cluster makes progress by messages and syncs alone, even while its regions change. A request
// that takes longer than those can explain has waited for a timer: an election, a periodic heartbeat
// or a long backoff. The bound follows from the latencies of the simulated network and disks, and from
// no setting of the store or the client.

var checkWait = state.LivenessCheck("request waits needlessly",
	"While a region's leader, its majority and PD are healthy, a request waits only for messages and syncs.")

const (
	// waitRounds is the number of rounds that a request may need, besides one for each other client
	// that is ahead of it. A round is a message, a sync and a response, each at its slowest.
	waitRounds = 16
	// waitSpikes is the number of the network's rare long delays that a request may meet.
	waitSpikes = 4
	// changeRounds is the number of further rounds for each transfer, split or merge that a request meets
	// after its first. Each of those may also meet a spike.
	changeRounds = 8
	// attemptRounds is the number of rounds within which a node that has not held an attempt responds. The
	// client may first have to query PD.
	attemptRounds = 4
	// freshAttemptsMax is the number of attempts that may have failed during a fault. After more, the
	// client rightly backs off for long, so the rest of its wait is not judged.
	freshAttemptsMax = 2
	// changesShown is the number of steps of changes that a violation lists.
	changesShown = 3
)

// Waits checks how long the requests of clients take. A request is what an operation needs from one
// region, or from PD, with all its attempts. A transaction's wait for a lock is no part of it.
type Waits struct {
	state.Script
	// record shows which nodes each request has needed.
	record *regionRecord
	// slow lists the requests that have outlasted the bound, and were not judged yet.
	slow []*request
	// measured lists the successful requests for keys whose attempts have had no excuse.
	measured []measuredRequest
	// writing holds, by region, the latest period in which it has executed writes without a pause.
	writing map[uint64]busyPeriod
	// isStopped is set once the requests are to be ignored.
	isStopped bool
}

// busyPeriod is the time from one write until another.
type busyPeriod struct{ from, to world.Time }

// request is a request with its attempts so far.
type request struct {
	client   world.NodeID
	attempts []attempt
	// isIgnored is set if the request has begun after Waits.Stop, or on a stream that breaks and stalls.
	isIgnored bool
	// isSlow is set once the request is in Waits.slow.
	isSlow bool
}

// measuredRequest is a request that has succeeded.
type measuredRequest struct {
	// key is encoded like a boundary.
	key      string
	from, to world.Time
	// nodes lists the nodes of its attempts.
	nodes []world.NodeID
}

// attempt is an attempt with its times.
type attempt struct {
	kvclient.Attempt
	from, to world.Time
	// isExcused is set if the client has cut the attempt short, if it may have waited for a lock or behind other
	// writes, if no node was running at the address, or if the store was busy. The table of refusals demands a
	// cause for the last.
	isExcused bool
}

// Watch starts to record the states of the regions. It must precede the start of the cluster.
func (w *Waits) Watch() {
	w.record, w.writing = watchRegions(w.Script), map[uint64]busyPeriod{}
	event.On(&w.Observer.Stores.WriteReplied, func(e event.WriteReplied) {
		if e.RegionError != nil {
			return
		}
		period, now := w.writing[e.Region], w.World.Now()
		if now.Sub(period.to) > attemptRounds*w.round() {
			period.from = now
		}
		period.to = now
		w.writing[e.Region] = period
	})
}

// wasQueued reports whether an attempt has timed out early while its region was executing writes without a
// pause. The store also executes abandoned attempts, so such retries lengthen its queue without bound.
func (w *Waits) wasQueued(key []byte, from, now world.Time) bool {
	if key == nil || now.Sub(from) > w.bound(0 /* changes */) {
		return false
	}
	pause := attemptRounds * w.round()
	for p := range w.record.during(now, now) {
		period := w.writing[p.region.GetId()]
		if region.Contains(p.region, key) && period.from.Sub(from) <= pause && now.Sub(period.to) <= pause {
			return true
		}
	}
	return false
}

// Stop judges the requests so far, and ignores later ones. It precedes the steps that overload the
// cluster or destroy its data.
func (w *Waits) Stop() {
	w.Check()
	w.isStopped = true
}

// TracerOf returns the tracer for a client that runs on a node. usesStreams is set if it has TiKV's
// protocol.
func (w *Waits) TracerOf(client world.NodeID, usesStreams bool) kvclient.Tracer {
	hasFaultyStreams := usesStreams && w.Knobs.RPCFaults != simrpc.Faults{}
	return &tracer{Waits: w, current: &request{client: client}, hasFaultyStreams: hasFaultyStreams}
}

// VisitNewRegions gives the check requests to judge in each part of a split, since the workload's keys may
// all lie in one. A new client reads an unused key there, unless one is still waiting, because the retries
// of several could overload the region. That continues until stop is called, which waits for those clients.
func (w *Waits) VisitNewRegions() (stop func()) {
	var running []func(time.Duration) bool
	isVisited := map[string]bool{}
	cancel := w.Cluster.WatchChanges(func(c target.Change) {
		if !c.Done || c.Kind != world.RegionSplit {
			return
		}
		starts := xslices.Map(c.Parts, func(p target.Part) string { return p.Start })
		for _, start := range xslices.SortedSet(append(starts, c.Keys.Start)) {
			if isVisited[start] {
				continue
			}
			isVisited[start] = true
			running = append(running, w.SpawnOverlapping(cluster.ProbeNode, "visitor", 1, func(p world.Proc, _ int) {
				kv := w.Cluster.TracedKV(p, w.TracerOf(cluster.ProbeNode, false /* usesStreams */))
				_, _ = kv.Get(context.Background(), start+unusedSuffix) // only the wait matters
				delete(isVisited, start)
			}))
		}
	})
	return func() {
		cancel()
		for _, wait := range running {
			wait(state.DrainTimeout)
		}
	}
}

// unusedSuffix turns the start of a region into one of its keys that no workload uses.
const unusedSuffix = "\x00\x00visit"

// tracer implements kvclient.Tracer for one client.
type tracer struct {
	*Waits
	current *request
	// began is the start of the current attempt.
	began world.Time
	// hasFaultyStreams is set if the client's connections break and stall while the workload runs.
	hasFaultyStreams bool
}

// BeginAttempt implements kvclient.Tracer.
func (t *tracer) BeginAttempt(isFirst bool) {
	t.began = t.World.Now()
	if !isFirst {
		return
	}
	if t.current.isSlow {
		t.current = &request{client: t.current.client}
	}
	t.current.attempts = t.current.attempts[:0]
	t.current.isIgnored = t.isStopped || (t.hasFaultyStreams && !t.Handle.Stopped())
}

// EndAttempt implements kvclient.Tracer.
func (t *tracer) EndAttempt(a kvclient.Attempt) {
	r, now := t.current, t.World.Now()
	if r.isIgnored {
		return
	}
	isExcused := a.IsBusy || errors.Is(a.Err, world.ErrRefused)
	if errors.Is(a.Err, world.ErrTimeout) {
		hadShortDeadline := t.Knobs.Impatience > 0 && now.Sub(t.began) < t.Knobs.Client.CallTimeout
		isExcused = hadShortDeadline || !t.World.Up(a.To.Node) || t.wasQueued(a.Key, t.began, now)
	}
	r.attempts = append(r.attempts, attempt{Attempt: a, from: t.began, to: now, isExcused: isExcused || a.MayQueue})
	if a.Err == nil && a.Key != nil && !slices.ContainsFunc(r.attempts, func(a attempt) bool { return a.isExcused }) {
		nodes := xslices.Map(r.attempts, func(a attempt) world.NodeID { return a.To.Node })
		t.measured = append(t.measured, measuredRequest{key: string(a.Key), from: r.attempts[0].from, to: now, nodes: nodes})
	}
	switch {
	case r.isSlow:
	case now.Sub(r.attempts[0].from) > t.bound(0 /* changes */):
		r.isSlow = true
		t.slow = append(t.slow, r)
	case a.Err == nil:
		t.CountChecks(checkWait, 1)
	}
}

// Requests implements harness.Availability.Requests. It returns those whose whole wait the check judges.
func (w *Waits) Requests() (owed []harness.Request) {
	needs := w.needs()
	for _, r := range w.measured {
		key := []byte(r.key)
		isImpaired := func(n world.NodeID) bool { return needs.isImpaired(n, key, r.from, r.to) }
		if needs.lastExcuse(key, r.from, r.to) == 0 && !slices.ContainsFunc(r.nodes, isImpaired) {
			owed = append(owed, harness.Request{Key: w.Cluster.KeysBetween(key, nil).Start, From: r.from, To: r.to})
		}
	}
	return owed
}

// needs returns the needs of the requests in the run so far.
func (w *Waits) needs() *needs {
	return &needs{regionRecord: w.record, prompt: w.Handle.Health().Timeline(health.Prompt)}
}

// round returns the longest usual time for a message, a sync and a response.
func (w *Waits) round() time.Duration {
	return 2*(sim.ReliableNet().LatencyMax+w.Knobs.TurnDelay) + w.Knobs.Disk.SyncMax
}

// bound returns the time that messages and syncs can explain, for a request that meets some changes.
func (w *Waits) bound(changes int) time.Duration {
	further := max(changes-1, 0)
	rounds := time.Duration(waitRounds + w.Config.Clients + further*changeRounds)
	bound := rounds*w.round() + time.Duration(waitSpikes+further)*sim.ReliableNet().LatencyTail
	if disk := w.Knobs.Disk; disk.Stall > 0 {
		bound += disk.StallMax
	}
	return bound
}

// Check judges the slow requests so far. It reports the first needless wait, unless the run has already
// failed.
func (w *Waits) Check() {
	slow := w.slow
	w.slow = nil
	if len(slow) == 0 || w.HasViolation() {
		return
	}
	needs := w.needs()
	for _, r := range slow {
		owed, waited := w.owedPart(r, needs)
		if len(owed) == 0 {
			continue
		}
		w.CountChecks(checkWait, 1)
		last := owed[len(owed)-1]
		changes := w.record.changesOf(last.Key, last.to.Add(-waited), last.to)
		if bound := w.bound(xslices.Count(changes, regionChange.isRequested)); waited > bound {
			w.report(r, owed, waited, bound)
			return
		}
	}
}

// owedPart returns the attempts of a request that ended after its last excuse, and the time that they
// have waited for healthy nodes.
func (w *Waits) owedPart(r *request, needs *needs) (owed []attempt, waited time.Duration) {
	first, last := r.attempts[0], r.attempts[len(r.attempts)-1]
	since := max(first.from, needs.lastExcuse(last.Key, first.from, last.to))
	for _, a := range r.attempts {
		if a.isExcused || (a.to.Sub(a.from) > attemptRounds*w.round() && needs.isImpaired(a.To.Node, a.Key, a.from, a.to)) {
			since = max(since, a.to)
		}
	}
	excused := slices.IndexFunc(r.attempts, func(a attempt) bool { return a.to > since })
	if excused < 0 || excused > freshAttemptsMax {
		return nil, 0
	}

	// An impaired node that has responded promptly excuses only that attempt, and not the backoff after it.
	owed = r.attempts[excused:]
	waited = last.to.Sub(max(owed[0].from, since))
	for _, a := range owed {
		if needs.isImpaired(a.To.Node, a.Key, a.from, a.to) {
			waited -= a.to.Sub(max(a.from, since))
		}
	}
	return owed, waited
}

// report fails the run with a request, the responses to its attempts, and the changes of its region.
func (w *Waits) report(r *request, owed []attempt, waited, bound time.Duration) {
	last := owed[len(owed)-1]
	subject := phrase.Format("%q", last.Label)
	if last.Key != nil {
		subject = phrase.Format("%s for %s", subject, phrase.Key(w.Cluster.KeysBetween(last.Key, nil).Start))
	}
	text := phrase.Format("the request %s of %s waited %v until %.3f s for a healthy cluster, whose latencies explain %v; %s",
		subject, w.Mention(r.client), waited, last.to.Seconds(), bound, w.describeAttempts(owed))
	changes := w.record.changesOf(last.Key, 0 /* from */, last.to)
	if len(changes) > 0 {
		recent := changes[max(0, len(changes)-changesShown):]
		text = phrase.Format("%s; %s", text, phrase.Join(xslices.Map(recent, regionChange.describe), "; "))
	}
	v := checkWait.Violation("%s", text)
	v.At = last.to
	w.Handle.Violate(v)
}

// describeAttempts returns a clause about the attempt that took longest, with the backoff before it, and
// about the failure that was most frequent.
func (w *Waits) describeAttempts(attempts []attempt) phrase.Text {
	took := func(a attempt) time.Duration { return a.to.Sub(a.from) }
	longest := slices.MaxFunc(attempts, func(a, b attempt) int { return int(took(a) - took(b)) })
	backoffs := attempts[len(attempts)-1].to.Sub(attempts[0].from) - xslices.Sum(attempts, took)
	if took(longest) > backoffs {
		return phrase.Format("%s held it for %v", w.Mention(longest.To.Node), took(longest))
	}
	counts := map[string]int{}
	frequent := ""
	for _, a := range attempts {
		if a.Err != nil {
			if counts[a.Err.Error()]++; counts[a.Err.Error()] >= counts[frequent] {
				frequent = a.Err.Error()
			}
		}
	}
	return phrase.Format("it made %d attempts and backed off for %v, most often after %q", len(attempts), backoffs, frequent)
}
