package nemesis

import (
	"math/rand/v2"
	"time"

	"ordeal/internal/xrand"
)

// When keys change their owner, the old owner usually learns of it within a millisecond, which is before
// the new one has acknowledged a write. Whatever the old owner does wrong meanwhile, no client can see. A
// handover widens that gap: it makes the news reach the leader late, and then takes the keys from it. For
// example:
//
//	+0.050s for 0.900s net slow to leader(3) by 0.080s
//	+0.200s transfer-leader region(3) to(3)
//
// Independently, the successor may get its own messages so late that the leader has given up on it.

const (
	// handoverElections is how long the links stay slow after the last message could have arrived, in
	// election times.
	handoverElections = 1
	// The leader's messages are late by at least an election time divided by leaderLagDivisor, and by at
	// most half of one, so that it keeps its quorum.
	leaderLagDivisor = 16
	// successorLagElectionsMax bounds the delay of the successor's messages, in election times. The
	// delay is at least one.
	successorLagElectionsMax = 2
	// In one of lateSuccessorOdds transfers, the successor's messages are late.
	lateSuccessorOdds = 2
	// The clients use the region for an election time divided by handoverLeadDivisor before the faults.
	handoverLeadDivisor = 8
	// deposedElections is the duration of a fault that deposes the leader by itself, in election times.
	deposedElections = 2
)

// GenerateHandover generates faults that take the keys of the region with the given index from its leader,
// which learns of that late. It returns nil if the families cannot do that. The other arguments are those
// of GenerateRace.
func GenerateHandover(rng *rand.Rand, families []Family, region uint64, stores int, opts Options) Schedule {
	g := newStepGenerator(rng, stores, opts)
	g.pinnedRegion = &region
	families = g.idleFamilies(families)
	election := g.election()
	at := (election / handoverLeadDivisor).Truncate(time.Millisecond)

	cause := g.handoverCause(families, region)
	if cause == nil {
		return nil
	}
	if hasDuration(cause) {
		return g.plannedEntry(families, cause, at, deposedElections*election)
	}

	lag := g.logUniform(election/leaderLagDivisor, election/2)
	start := at + 2*lag // responses then arrive at their usual rate again
	end := start + lag + handoverElections*election
	var successor Schedule
	if _, isTransfer := cause.(transferLeaderFault); isTransfer && xrand.OneIn(g.rng, lateSuccessorOdds) {
		late := slowLinks{Nodes: Selector{Kind: SelectFollower, N: region}, By: g.logUniform(election, successorLagElectionsMax*election)}
		end += late.By
		successor = g.overlappingEntry(families, late, start, end)
	}
	s := g.overlappingEntry(families, slowLinks{Nodes: leaderSelector(region), By: lag}, at, end)
	return append(append(s, successor...), Entry{At: start, Fault: cause})
}

// overlappingEntry returns the entry of a fault that may overlap others of its family, or nil if the fault
// is not possible.
func (g *generator) overlappingEntry(families []Family, f Fault, from, to time.Duration) Schedule {
	if !includes(families, FamilyOf(f)) || !g.allows(f) {
		return nil
	}
	return Schedule{{At: from, For: to - from, Fault: f}}
}

// handoverCause returns a fault that takes keys from the leader of a region, or nil.
func (g *generator) handoverCause(families []Family, region uint64) Fault {
	// The index of the successor is that which the selector of a follower uses.
	transfer := transferLeaderFault{Region: region, To: region}
	forgetful := deposedLeader{Region: region, Clients: ^uint64(0), After: g.logUniform(g.election(), 2*g.election())}
	options := filter([]option[Fault]{
		weighted[Fault](6, transfer),
		weighted[Fault](2, Merge{Region: region, Right: xrand.OneIn(g.rng, 2)}),
		weighted[Fault](1, splitFault{Region: region}),
		weighted[Fault](3, forgetful),
		weighted(1, g.cause(deposedLeaders.Name)),
	}, func(o option[Fault]) bool {
		return o.value != nil && includes(families, FamilyOf(o.value)) && g.allows(o.value)
	})
	if len(options) == 0 {
		return nil
	}
	return choose(g, options...)
}
