package generate

import (
	"cmp"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

var clientFaultKinds = []world.ClientFaultKind{
	world.ClientCut, world.ClientPause, world.ClientKill, world.ClientLateRequest, world.ClientLostResponse,
}

const (
	// Without leases, one in clientFaultOdds runs of servers has faults of clients, and one in
	// simulatedClientFaultOdds of any other system, whose clients are part of the harness.
	clientFaultOdds          = 2
	simulatedClientFaultOdds = 8
	// A run with such faults has each kind in one of clientKindOdds cases. A run with leases always has the
	// kinds that disturb a live client: cuts and late requests.
	clientKindOdds = 2
	// clientFaultsMax bounds the faults of one kind.
	clientFaultsMax = 40
	// longRunClientFaults is about the number of times that a long run without leases has each kind.
	longRunClientFaults = 3
	// A client is absent for between a lease divided by belowLease, and a lease multiplied by aboveLease.
	// Half of the absences outlast the lease.
	belowLease = 8
	aboveLease = 3
	// One in bystanderOdds absences ignores who holds a lock, and one in bystanderOdds interruptions prefers a holder.
	bystanderOdds = 4
	// A request is late by between latenessMin and latenessMax. Clients rarely wait for less or for more.
	latenessMin = 100 * time.Millisecond
	latenessMax = 3 * time.Second
	// disturbedClientsMax bounds the clients that have a kind of fault at once. Without leases, only one is absent.
	disturbedClientsMax = 4
	// generatedNthMax bounds the generated ClientFault.Nth. An operation seldom has more requests.
	generatedNthMax = 4
)

// clientFaults generates the faults of single clients for the whole run. They belong to no episode, because they
// leave the nodes alone. If isCertain is false, most runs without leases have none.
func (g *generator) clientFaults(enabled []fault.Variant, isCertain bool) (s nemesis.Schedule) {
	odds := simulatedClientFaultOdds
	if g.Options.Supports(fault.NeedProcesses) {
		odds = clientFaultOdds
	}
	kinds := xslices.Filter(clientFaultKinds, func(kind world.ClientFaultKind) bool {
		f := catalog.ClientFault{Kind: kind}
		// A target that can hold its clients at chosen steps has more precise interruptions.
		isRedundant := fault.VariantOf(f) == catalog.ClientInterruptions.Name &&
			nemesis.Includes(enabled, catalog.Interruptions.Name)
		return g.allows(f) && !isRedundant
	})
	if len(kinds) == 0 || (!isCertain && g.Options.Lease == 0 && !xrand.OneIn(g.Rand, odds)) {
		return nil
	}
	certain := g.Rand.IntN(len(kinds))
	for i, kind := range kinds {
		testsLeases := g.Options.Lease > 0 && (kind == world.ClientCut || kind == world.ClientLateRequest)
		if i == certain || testsLeases || xrand.OneIn(g.Rand, clientKindOdds) {
			s = append(s, g.clientFaultsOf(kind)...)
		}
	}
	return s
}

// clientFaultsOf generates faults of one kind. Several clients may have one at the same time.
func (g *generator) clientFaultsOf(kind world.ClientFaultKind) (s nemesis.Schedule) {
	isInterruption := fault.VariantOf(catalog.ClientFault{Kind: kind}) == catalog.ClientInterruptions.Name
	lease := cmp.Or(g.Options.Lease, g.Election()) // a server may give its sessions a lease
	gap := max(lease, g.End/clientFaultsMax)
	if isInterruption {
		gap = max(latenessMin, g.End/clientFaultsMax)
	}
	if g.Options.Lease == 0 && g.isLongRun() {
		gap = g.End / longRunClientFaults
	}
	for at := min(g.gap(gap), g.End/2).Truncate(time.Millisecond); at < g.End && len(s) < clientFaultsMax; {
		clients := uint64(1)
		if g.Options.Lease > 0 {
			clients = g.Between(1, disturbedClientsMax)
		}
		length := g.LogUniform(lease/belowLease, lease)
		switch {
		case isInterruption:
			clients = g.Between(1, disturbedClientsMax)
			length = g.LogUniform(latenessMin, latenessMax)
		case xrand.OneIn(g.Rand, 2):
			length = g.LogUniform(lease, aboveLease*lease)
		}
		length = min(length, g.End-at)
		for range clients {
			f := catalog.ClientFault{Kind: kind, Client: g.Ordinal()}
			if g.Options.Lease > 0 {
				f.Holder = !isInterruption
				if xrand.OneIn(g.Rand, bystanderOdds) {
					f.Holder = !f.Holder
				}
			}
			if isInterruption {
				f.Nth = 1 + g.Rand.Uint64N(generatedNthMax)
			}
			s = append(s, fault.Entry{At: at, For: length, Fault: f})
		}
		at += length + g.gap(gap)
	}
	return s
}

const (
	interruptionGapDefault = 500 * time.Millisecond
	// interruptionSkew is the factor by which a run's mean gap may differ from that option.
	interruptionSkew = 2
	// One run in uninterruptedOdds has no interruptions, unless few variants are enabled.
	uninterruptedOdds = 5
	// interruptionsMax bounds the interruptions of a schedule.
	interruptionsMax = nemesis.GeneratedMax / 8
)

// interruptions generates the interruptions of clients for the whole run. They belong to no episode:
// they neither block the runner nor stop a store, so they fit every pattern.
func (g *generator) interruptions() (s nemesis.Schedule) {
	gap := cmp.Or(g.Options.InterruptionGap, interruptionGapDefault)
	gap = g.LogUniform(gap/interruptionSkew, gap*interruptionSkew)
	gap = max(gap, 2*g.End/interruptionsMax) // so that they last until the end
	first := min(g.gap(gap), g.End/2).Truncate(time.Millisecond)
	for at := first; at < g.End && len(s) < interruptionsMax; at += g.gap(gap) {
		f := catalog.RandomInterruption(g.Dice).(fault.When)
		f.Within = min(f.Within, g.End-at)
		s = append(s, fault.Entry{At: at, Fault: f})
	}
	return s
}
