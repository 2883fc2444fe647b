package nemesis

import (
	"math/rand/v2"
	"slices"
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
// Independently, the successor may get the leader's messages so late that the leader has given up on it.

const (
	// handoverElections is how long the links stay slow after the last message could have arrived, in
	// election times.
	handoverElections = 1
	// The leader's messages are late by at least an election time divided by leaderLagDivisor, and by at
	// most half of one, so that it keeps its quorum.
	leaderLagDivisor = 16
	// successorLagElectionsMax bounds the delay of the leader's messages to its successor, in
	// election times. The delay is long enough for the leader to give up a transfer, and to serve again.
	successorLagElectionsMax = 2
	// In one of lateSuccessorOdds transfers, the successor's messages are late.
	lateSuccessorOdds = 2
	// The clients use the region for an election time divided by handoverLeadDivisor before the faults.
	handoverLeadDivisor = 8
	// deposedElections is the duration of a fault that deposes the leader by itself, in election times.
	deposedElections = 2
	// deafElectionsMax bounds the time for which a leader hears no news at all. It lets the requests time out
	// that this leader has replicated, and that the others have committed.
	deafElectionsMax = 10
)

// GenerateHandover generates faults that take the keys of the region with the given index from its leader,
// which learns of that late. It returns nil if the variants cannot do that. The other arguments are those
// of GenerateRace.
func GenerateHandover(rng *rand.Rand, selection Selection, region uint64, stores int, opts Options) Schedule {
	g := newStepGenerator(rng, selection, stores, opts)
	g.pinnedRegion = &region
	variants := g.idleVariants()
	election := g.election()
	at := (election / handoverLeadDivisor).Truncate(time.Millisecond)

	cause := g.handoverCause(variants, region)
	if cause == nil {
		return nil
	}
	if hasDuration(cause) {
		length := deposedElections * election
		if _, isDeaf := cause.(Partition); isDeaf {
			length = g.logUniform(length, deafElectionsMax*election)
		}
		return g.plannedEntry(variants, cause, at, length)
	}

	lag := g.logUniform(election/leaderLagDivisor, election/2)
	// Responses then arrive at their usual rate again, and a heartbeat has been sent.
	start := at + max(2*lag, (election/2).Truncate(time.Millisecond))
	end := start + lag + handoverElections*election
	var successor Schedule
	if _, isTransfer := cause.(transferLeaderFault); isTransfer && xrand.OneIn(g.rng, lateSuccessorOdds) {
		late := slowLinks{From: leaderSelector(region), Nodes: Selector{Kind: SelectFollower, N: region}}
		late.By = g.logUniform(election+2*lag, successorLagElectionsMax*election+lag)
		end += late.By
		successor = g.overlappingEntry(variants, late, at, end)
	}
	s := g.overlappingEntry(variants, slowLinks{From: everyStore, Nodes: leaderSelector(region), By: lag}, at, end)
	return append(append(s, successor...), Entry{At: start, Fault: cause})
}

// overlappingEntry returns the entry of a fault that may overlap others of its variant, or nil if the fault
// is not possible.
func (g *generator) overlappingEntry(variants []Variant, f Fault, from, to time.Duration) Schedule {
	if !includes(variants, VariantOf(f)) || !g.allows(f) {
		return nil
	}
	return Schedule{{At: from, For: to - from, Fault: f}}
}

// handoverCause returns a fault that takes keys from the leader of a region, or nil.
func (g *generator) handoverCause(variants []Variant, region uint64) Fault {
	// The index of the successor is that which the selector of a follower uses.
	transfer := transferLeaderFault{Region: region, To: region}
	forgetful := deposedLeader{Region: region, Clients: ^uint64(0), After: g.logUniform(g.election(), 2*g.election())}
	deafness := Partition{First: rest, Second: leaderSelector(region), OneWay: true, PD: SideBoth, Clients: SideBoth}
	options := filter([]option[Fault]{
		weighted[Fault](6, transfer),
		weighted[Fault](1, Merge{Region: region, Right: xrand.OneIn(g.rng, 2)}),
		weighted[Fault](1, splitFault{Region: region}),
		weighted[Fault](3, deposedLeader{Region: region, Merge: true, Right: xrand.OneIn(g.rng, 2)}),
		weighted[Fault](4, forgetful),
		weighted[Fault](3, deafness),
		weighted[Fault](1, inheritedRemoval{Region: region, On: region}),
		weighted(1, g.cause(deposedLeaders.Name)),
	}, func(o option[Fault]) bool {
		return o.value != nil && includes(variants, VariantOf(o.value)) && g.allows(o.value)
	})
	if len(options) == 0 {
		return nil
	}
	return choose(g, options...)
}

// FavorsStraggler reports whether the schedule keeps the log from a follower that should then be elected.
// Any write meanwhile would make that follower ineligible.
func (s Schedule) FavorsStraggler() bool {
	return slices.ContainsFunc(s, func(e Entry) bool {
		switch f := e.Fault.(type) {
		case slowLinks:
			return f.From != everyStore
		case deposedLeader:
			return f.After > 0 && !f.Merge
		}
		return false
	})
}
