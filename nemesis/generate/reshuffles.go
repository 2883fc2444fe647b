package generate

import (
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

// A round of reshuffles gives each of many short terms its own cuts and restarts. Candidates then meet voters with
// all combinations of what those have heard, and of what they have kept on their disks. Each harmful combination is
// rare, but a term costs little, because the clients are nearly idle.

const (
	// reshuffledRunShare is the share of the long runs that consist of such rounds alone.
	reshuffledRunShare = 0.25
	// reshufflesMax bounds the terms of a round.
	reshufflesMax = 8
	// One in lateTermOdds terms has late connections instead, for which it lasts about twice as long.
	lateTermOdds = 5
)

// reshuffles generates such a round.
func (r *round) reshuffles() {
	for range r.Between(reshufflesMax/2, reshufflesMax) {
		// A leader that is only deaf may stay, and the remaining terms would then never begin.
		leader := fault.MatchedStore
		isolation := catalog.Isolate(leader)
		absence := r.pick(isolation, isolation, catalog.OneWayCut(leader, fault.Rest), r.crash(leader))
		if xrand.OneIn(r.Rand, lateTermOdds) && r.deposeLate(absence) {
			continue
		}
		if xrand.OneIn(r.Rand, 2) {
			r.add(0, faultDurationMin, r.inTerm(0, r.crash(r.voters())))
		} else {
			r.disturbTerm()
		}
		reign := time.Millisecond + r.soon()
		if r.sometimes() {
			reign += r.upTo(r.Election() / backlogDivisor)
		}
		if !r.sometimes() || !r.contest(reign) {
			r.deposeBy(absence, reign, r.soon())
		}
	}
	// An election time is an upper bound, and the terms for which the round lacks time are only skipped.
	r.length /= 2
	r.widen()
}

// contest ends the current term with a brief crash of its leader, while two followers cannot hear each other. Both
// then ask the same voters. contest reports whether the round may have those faults.
func (r *round) contest(reign time.Duration) bool {
	one := r.follower()
	other := fault.Selector{Kind: fault.SelectFollower, N: one.N + 1}
	crash := r.crash(fault.MatchedStore)
	if crash == nil || !r.can(catalog.OneWayCut(one, other)) {
		return false
	}
	until := target.Condition{State: target.Elected, After: r.soon().Truncate(time.Millisecond)}
	for _, cut := range []fault.Fault{catalog.OneWayCut(one, other), catalog.OneWayCut(other, one)} {
		r.add(0, absenceElections*r.Election(), fault.When{Cond: r.termCondition(0), Until: until, Fault: cut})
	}
	r.add(0, faultDurationMin, r.inTerm(reign, crash))
	r.length += reign + r.Election()
	r.term++
	return true
}
