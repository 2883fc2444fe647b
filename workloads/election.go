package workloads

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ordeal/checker"
	"ordeal/internal/xrand"
	"ordeal/world"
)

// A candidate is polled for its current period of leadership. If two polls return the same period, it has
// led from the end of the first until the start of the second. The history has these intervals, as those in
// which a lock is held. They need no clock of the candidate, and no report of one that is killed.

const (
	// candidatesPerElection is the number of clients that compete for one leadership.
	candidatesPerElection = 3
	// campaignPollInterval is the pause between two polls. A shorter overlap of two periods may be missed.
	campaignPollInterval = 40 * time.Millisecond
	// campaignMax is the time after which a call gives up waiting for its election.
	campaignMax = 10 * lockTTL
	// A leader resigns after between leadMin and leadMax. Short periods make the leadership change often, and
	// long ones let a fault outlast the lease.
	leadMin = 200 * time.Millisecond
	leadMax = 8 * lockTTL
	// leadSlackMax is the largest sum of pauses and jumps of clocks during which a leader is still checked.
	leadSlackMax = lockTTL - lockValidity
)

func electionWorkload() Workload {
	return Workload{
		Name:   "election",
		Client: elections,
		Final:  finalElection,
		Model:  "mutex",
		Lease:  lockTTL,
		Paced:  true,
		domain: electionDomain,
		needs:  []capability{electionsCapability},
		probes: probesOf(probeElection, checker.Acquire).on(named()),
	}
}

// elections lets three clients campaign for each leadership, with a library that renews its lease of 2 s by
// itself. A leader resigns after a while. No two periods of leadership may overlap.
//
// A client cannot notice that its lease has expired while it is paused, or if a server's clock has jumped. Such
// faults excuse an overlap of their own size. If they add up to more than 0.2 s, the leadership is not checked
// while they last, nor for one lease afterward.
func elections(c *Ctx) {
	name := fmt.Sprint("election-", c.ID%max(1, c.Clients/candidatesPerElection))
	c.loop(func() { c.lead(name, xrand.LogBetween(c.Rand, leadMin, leadMax), false /* isFinal */) })
}

// finalElection checks that a leader can be elected after all faults.
func finalElection(c *Ctx, name string) bool { return c.lead(name, 0, true /* isFinal */) }

// candidate is the view of a client that its polls give.
type candidate struct {
	*Ctx
	name string
	// period is the result of the latest poll, or "" if that has failed.
	period string
	// sent and returned are the times of that poll.
	sent, returned world.Time
	// isExcused is set if that poll has found a leader that may have been unable to notice the end of its
	// lease.
	isExcused bool
	// ledUntil is the time until which that leader has certainly led, unless it is excused.
	ledUntil world.Time
}

// poll updates the view. A late response excuses nothing, because the elector itself may have blocked.
func (v *candidate) poll() {
	v.sent = v.Proc.Now()
	period, err := request(v.Ctx, reading, func(ctx context.Context, e Elections) (string, error) {
		return e.Campaign(ctx, v.name, lockTTL)
	})
	if err != nil {
		period = ""
	}
	v.period, v.returned = period, v.Proc.Now()
	v.isExcused = false
	if period == "" {
		return
	}
	since := v.sent.Add(-lockTTL)
	slack, isExcused := v.Excuse("poll of a leader", since, leadSlackMax, ClientPause, ClockFault, MachineStall)
	v.isExcused, v.ledUntil = isExcused, v.sent.Add(-slack)
}

func (v *candidate) pollAgain() {
	v.Proc.Sleep(campaignPollInterval)
	v.poll()
}

// lead campaigns, leads for some time, and resigns. It reports whether the client was elected. Unless isFinal is
// set, it returns soon after Stop, and leaves a campaign without success running.
func (c *Ctx) lead(name string, hold time.Duration, isFinal bool) (elected bool) {
	defer c.endCall(c.beginCall(Call{Kind: callLead, Key: name, For: hold}))
	c.Keys.use(name)
	v := &candidate{Ctx: c, name: name}
	isStopped := func() bool { return !isFinal && c.Stop() }
	giveUp := c.Proc.Now().Add(campaignMax)
	nextRecord := c.Proc.Now().Add(lockTTL) // an earlier lease may last until then
	v.poll()
	for v.period == "" && c.Proc.Now() < giveUp && !isStopped() {
		v.pollAgain()
		if isFinal && v.period == "" && v.sent >= nextRecord {
			v.recordDefeat()
			nextRecord = v.sent.Add(lockRenewEvery)
		}
	}
	elected = v.period != ""
	if elected {
		v.follow(hold, isStopped)
	}
	if elected || isFinal {
		// If this fails, the next call finds the campaign running.
		_ = write(c, func(ctx context.Context, e Elections) error { return e.Resign(ctx, name) })
	}
	return elected
}

// recordDefeat records that the latest poll has not found the client elected. That matters only after the
// faults, when no leader keeps its role.
func (v *candidate) recordDefeat() {
	v.endAs(v.Rec.Begin(checker.Op{Kind: checker.Acquire, Key: v.name}, v.sent), errNotElected)
}

var errNotElected = NoEffect(errors.New("not elected"))

// follow records the period that the latest poll has returned, until it ends or has lasted for hold.
func (v *candidate) follow(hold time.Duration, isStopped func() bool) {
	first := *v
	continues := func() bool {
		return v.period == first.period && v.returned.Sub(first.returned) < hold && !isStopped()
	}
	for {
		if v.isExcused {
			v.pollAgain()
		} else {
			v.recordUntilExcused(continues)
		}
		if !continues() {
			return
		}
	}
}

// recordUntilExcused records the current period from the latest poll on, as long as it needs no excuse and
// continues returns true.
func (v *candidate) recordUntilExcused(continues func() bool) {
	first := *v
	var release *checker.Op
	for more := true; more; more = continues() {
		v.pollAgain()
		if v.period != first.period || v.isExcused {
			break
		}
		if v.ledUntil < first.returned {
			continue
		}
		if release == nil {
			acquire := v.Rec.Begin(checker.Op{Kind: checker.Acquire, Key: v.name}, first.sent)
			v.Rec.End(acquire, checker.Ok, first.returned)
			release = v.Rec.Begin(checker.Op{Kind: checker.Release, Key: v.name}, v.ledUntil)
		}
		release.Invoke = max(release.Invoke, v.ledUntil) // the run may end at any time
	}
	if release != nil {
		v.describeResponse(func() string {
			return fmt.Sprintf("elected; led from %s until at least %s",
				checker.Clock(first.returned), checker.Clock(release.Invoke))
		})
		v.Rec.End(release, checker.Ok, v.Proc.Now())
	}
}
