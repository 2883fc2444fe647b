package catalog

import (
	"fmt"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var delayedLeaders = fault.Variant{
	Name:      "deposed-leader/delayed",
	About:     "a leader is deposed while it still receives delayed responses from its followers",
	StoresMin: 3,
	Traits:    fault.TakesAll,
	Needs:     []fault.Requirement{needLatencies, fault.NeedLeader},
	Generate:  RandomDelayedLeader,
	Lasts:     true,
	Forms: []fault.Form{{
		Text: fmt.Sprintf("delayed-leader first({First}) others({Others}) heard({Heard}) times({Times:1..%d})",
			delayRoundsMax),
		Prototype: DelayedLeader{},
		About: "repeatedly adds three message delays: a short one from one follower to the leader, a " +
			"longer one from the other followers, and one from the leader that is long enough to " +
			"trigger an election. The old leader keeps receiving stale responses and may still act as " +
			"leader. Its clients wait for other clients to write, and then read the written keys",
		Step: "delays the messages from the leader by {Heard}, those from one follower by {First}, and " +
			"those from the others by {Others}, {Times}×",
	}},
}

// DelayedLeader deposes a leader while that leader keeps receiving responses to old requests. The
// leader's messages are delayed for so long that the followers elect a new leader. The followers'
// earlier responses also arrive late, one at a time. An old leader that mistakes these responses
// for confirmations of a later read returns stale data.
//
// To expose this bug, the old leader's clients must stay idle until the new leader has accepted a
// write, and must then read the written key. A harness that can control its clients in this way
// implements [target.Clients].
type DelayedLeader struct {
	// First is the delay from one follower to the leader.
	First time.Duration
	// Others is the delay from the remaining followers to the leader.
	Others time.Duration
	// Heard is the delay from the leader to its followers.
	Heard time.Duration
	// Times is the number of rounds. Each round waits for the system to be healthy, and applies the
	// delay in First to a different follower. The last round lasts until the fault ends, and each
	// other round lasts three quarters of Heard.
	Times uint64
}

const (
	// delayRoundsMax bounds the number of rounds, and thus the delay of the next fault.
	delayRoundsMax = 20
	// clientDrainTime is how long the leader's clients are suspended before a round, so that
	// pending requests finish.
	clientDrainTime = 200 * time.Millisecond
	// delayOnsetGap is the time between delaying messages to the leader and delaying messages from
	// it. Requests sent in that window reach the followers, and their responses become the stale
	// ones.
	delayOnsetGap = 10 * time.Millisecond
	// idleLinkDelay is the delay between rounds. Starting or ending a delay breaks connections,
	// which would lose the responses that should arrive late, so the delay never drops to zero.
	idleLinkDelay = time.Millisecond
	// reconnectTime is the time that broken connections need to reconnect.
	reconnectTime = time.Second
	// recoveryElections bounds the wait for recovery before a round, in election times.
	recoveryElections = 3
)

// Round returns the length of a round. It ends before the followers hear from the old leader.
func (f DelayedLeader) Round() time.Duration { return (f.Heard * 3 / 4).Truncate(time.Millisecond) }

// Inject runs all rounds and returns with the last leader still delayed.
func (f DelayedLeader) Inject(s *fault.Scope) (fault.Evidence, error) {
	_, why := awaitHealthy(s)
	s.SkipFor(why)
	s.MarkBegin()

	// Break the connections now, rather than during the first round; see idleLinkDelay.
	fault.ForEachPair(target.StoresOf(s.Target), target.StoresOf(s.Target), func(a, b world.NodeID) {
		s.DelayLink(a, b, idleLinkDelay)
	})
	s.Sleep(reconnectTime)

	var evidence fault.Evidence
	for i := range f.Times {
		r, why := awaitHealthy(s)
		if why != "" {
			return evidence.Merge(fault.WithoutEffect("%s", why)), nil
		}
		evidence = evidence.Merge(fault.WithoutEffect("%s delayed", s.Name(r.Leader)))
		f.delay(s, r, i)
		if i+1 < f.Times {
			s.Sleep(f.Round())
			flushDelayed(s, r)
			resumed := s.Undo(func(sub fault.Subject) bool { return sub == heldClients })
			evidence = evidence.Merge(resumed)
		}
	}
	return evidence, nil
}

// flushDelayed immediately delivers all delayed messages to and from the leader, without breaking
// connections.
func flushDelayed(s *fault.Scope, r target.Region) {
	flush := func(from, to []world.NodeID) {
		fault.ForEachPair(from, to, func(a, b world.NodeID) { s.DelayLink(a, b, 0) })
		s.Sleep(delayOnsetGap)
		fault.ForEachPair(from, to, func(a, b world.NodeID) { s.DelayLink(a, b, idleLinkDelay) })
	}
	leader := []world.NodeID{r.Leader}
	followers := r.Followers()
	flush(leader, followers)
	flush(followers, leader)
}

// awaitHealthy waits until the region has a leader and all stores are serving, and returns the
// region. After a timeout, it also accepts stores that are up but not serving. If the system
// is still not healthy by then, it returns the reason.
func awaitHealthy(s *fault.Scope) (r target.Region, why string) {
	for end := s.Now().Add(reconnectTime + recoveryElections*target.ElectionOf(s.Target)); ; s.Sleep(ServingPoll) {
		r, led := target.RegionWithLeader(s.Target, 0)
		down := FirstNotServing(s, s.Target)
		hasTwoFollowers := len(target.ElectableFollowers(s.Target, r)) >= 2
		switch {
		case led && down == 0 && hasTwoFollowers:
			return r, ""
		case s.Now() < end:
			// Keep waiting. The remaining cases apply after the timeout.
		case !led:
			return r, "no known leader"
		case down != 0 && !s.Target.Up(down):
			return r, s.Name(down) + " is down"
		case hasTwoFollowers:
			return r, "" // a store is responding slowly; proceed anyway
		default:
			return r, "the leader has fewer than two followers"
		}
	}
}

// delay delays the leader's messages, applying First to the k-th follower.
func (f DelayedLeader) delay(s *fault.Scope, r target.Region, k uint64) {
	followers := r.Followers()
	clients, ok := target.As[target.Clients](s.Target)
	controlsClients := ok && clients.CanHold()
	if controlsClients {
		holdClients(s, clients, r.Leader)
		s.Sleep(clientDrainTime)
	}

	// The responses are delayed before the requests; see delayOnsetGap.
	for _, n := range followers {
		late := f.Others
		if n == xslices.Nth(target.ElectableFollowers(s.Target, r), k) {
			late = f.First
		}
		s.DelayLink(n, r.Leader, late)
	}
	s.Sleep(delayOnsetGap)
	fault.ForEachPair([]world.NodeID{r.Leader}, followers, func(a, b world.NodeID) { s.DelayLink(a, b, f.Heard) })

	if controlsClients {
		clients.Follow()
	}
}

// heldClients is the subject of holdClients.
var heldClients = fault.Subject{Aspect: "held clients"}

// holdClients suspends the clients of a node. There is only one such hold, which the latest fault aims.
func holdClients(s *fault.Scope, clients target.Clients, of world.NodeID) {
	_ = s.ShareSwitch(heldClients, fault.NoChange, func(isLast bool) fault.Evidence {
		if !isLast {
			return fault.Evidence{}
		}
		reads := clients.Release()
		return fault.WithoutEffect("%s of keys written by other clients",
			phrase.Plural(reads, "read")).OnlyIf(reads > 0)
	})
	clients.Hold(of)
}

// StartDelay returns the time until the last round starts.
func (f DelayedLeader) StartDelay() time.Duration {
	recovery := f.Round() / 2 // an estimate
	round := f.Round() + recovery.Truncate(time.Millisecond) + clientDrainTime + delayOnsetGap
	return reconnectTime + time.Duration(max(f.Times, 1)-1)*round
}

// Fit implements DelayedFault. It drops rounds until they fit, but always keeps one.
func (f DelayedLeader) Fit(_ *fault.Dice, room time.Duration) (fault.Fault, bool) {
	for f.Times > 1 && f.StartDelay()+f.Round() > room {
		f.Times--
	}
	return f, true
}

const (
	// delayRoundsMixed is the maximum number of rounds if other families participate.
	delayRoundsMixed = 4
	// delayRoundsAlone is the number of rounds otherwise.
	delayRoundsAlone = 10
	// One in freeDelaysOdds faults has arbitrary delays.
	freeDelaysOdds = 3
)

// RandomDelayedLeader usually chooses delays at the edge of the shortest election timeout, which is
// half of the election time. The first responses then arrive just before the leader would step down,
// and the others after the election but before the news of it. Arbitrary delays rarely do both.
func RandomDelayedLeader(d *fault.Dice) fault.Fault {
	f := DelayedLeader{Times: 1 + d.Rand.Uint64N(delayRoundsMixed)}
	if d.SingleVariant {
		// No other fault is waiting, so avoid the gaps between separate faults.
		f.Times = delayRoundsAlone
	}
	if xrand.OneIn(d.Rand, freeDelaysOdds) {
		f.First = d.AroundElection()
		f.Others = f.First + d.AroundElection()
		f.Heard = d.LogUniform(d.Election(), fault.AboveElection*d.Election())
		return f
	}
	timeout := d.Election() / 2
	f.First = d.LogUniform(timeout*5/6, timeout)
	f.Others = f.First + d.LogUniform(timeout/2, timeout*3/4)
	f.Heard = d.LogUniform(3*timeout, 4*timeout)
	return f
}
