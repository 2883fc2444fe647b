package nemesis

import (
	"cmp"
	"fmt"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// For a library of locks, elections or queues, the clients are the distributed system, and one server is
// enough to break it. The families partition, pause, kill and net therefore each have a variant that
// affects a single client.
//
// Some runs with leases leave the nodes alone, because no client can take over a lease while the
// server is down.
//
// No fault duplicates a client's request. No real transport does, and a client may rely on that
// when it reports that a commit had no effect.

var needClientFaults = requirementOf[target.ClientFaults]("faults of single clients")

// clientSelector is the part of a form that selects a client.
const clientSelector = "{Holder:client|holder}({Client})"

// clientVariant returns the variant of a family whose forms affect one client.
func clientVariant(name, about string, forms ...form) Variant {
	return Variant{
		Name:      name,
		About:     about,
		storesMin: 1,
		lasts:     true,
		traits:    hitsClients,
		needs:     []requirement{needClientFaults},
		forms:     forms,
	}
}

// The variants for clients.
var (
	clientPartitions = clientVariant("partition/client", "one client is cut off", form{
		text:      "partition " + clientSelector,
		prototype: clientFault{Kind: world.ClientCut},
		about: "cuts one client off from all nodes. CLIENT is an index into the clients or, with `holder`, " +
			"into those that hold a lock or a leadership",
		step: "cuts {Client} off from all nodes",
	})
	clientPauses = clientVariant("pause/client", "one client is paused", form{
		text:      "pause " + clientSelector,
		prototype: clientFault{Kind: world.ClientPause},
		about:     "pauses one client while its clock keeps running",
		step:      "pauses {Client}, while time continues",
	})
	clientKills = clientVariant("kill/client", "one client is killed", form{
		text:      "kill " + clientSelector,
		prototype: clientFault{Kind: world.ClientKill},
		about: "kills the process of a client program, and restarts it when the fault ends. Any other client " +
			"loses its connections, and cannot make a request until then",
		step: "kills {Client}, and restarts it when the fault ends",
	})
	clientInterruptions = clientVariant("net/client", "the requests of one client are late, or its responses are lost",
		form{
			text:      fmt.Sprintf("interrupt %s late-request({Nth:1..%d})", clientSelector, nthMax),
			prototype: clientFault{Kind: world.ClientLateRequest},
			about: "holds back the client's next request to each node, or a later one, until the fault ends. " +
				"The client may give up meanwhile, and continue on another connection",
			step: "delays request {Nth} from {Client} to each node until the fault ends",
		},
		form{
			text:      fmt.Sprintf("interrupt %s lose-response({Nth:1..%d})", clientSelector, nthMax),
			prototype: clientFault{Kind: world.ClientLostResponse},
			about:     "loses the next response of each node to the client, or a later one, and resets its connection",
			step:      "loses response {Nth} of each node to {Client}, and resets its connection",
		},
	)
)

// nthMax bounds clientFault.Nth.
const nthMax = 100

type clientFault struct {
	Kind world.ClientFaultKind
	// Client is an index into the clients.
	Client uint64
	// Holder restricts these to the clients that hold a lock. The fault is skipped if there is none.
	Holder bool
	// Nth is that of world.ClientFault.
	Nth uint64
}

// Inject injects the fault. Its heal has the evidence.
func (f clientFault) Inject(s *Scope) (Evidence, error) {
	roster, ok := target.As[target.Clients](s.Target)
	if !ok || roster.ClientCount() == 0 {
		s.Skipf("no recorded client is running")
	}
	client := int(f.Client % uint64(roster.ClientCount()))
	var evidence Evidence
	if f.Holder {
		holders := roster.Holders()
		if len(holders) == 0 {
			s.Skipf("no client holds a lock")
		}
		client = xslices.Nth(holders, f.Client)
		evidence = withoutEffect("c%d held a lock", client)
	}
	s.Note("Client", fmt.Sprintf("c%d", client))
	sub := subject{kind: world.ClientImpaired, client: client, halts: f.Kind == world.ClientPause, aspect: f.Kind}
	if VariantOf(f) == clientInterruptions.Name && s.IsAffected(sub) {
		s.Skipf("c%d already has such an interruption", client) // the target counts for only one
	}
	clients := s.Capability[target.ClientFaults]()
	disturb := func() error { return clients.DisturbClient(client, world.ClientFault{Kind: f.Kind, Nth: f.Nth}) }
	heal := func(isLast bool) Evidence {
		if !isLast {
			return withEffect("another fault continues this one, and has the evidence of both")
		}
		s.Count(clientUnits[f.Kind], clients.HealClient(client, f.Kind))
		return Evidence{}
	}
	return evidence, s.ShareSwitch(sub, disturb, heal)
}

// clientUnits holds the evidence of each kind.
var clientUnits = map[world.ClientFaultKind]unit{
	world.ClientCut:          {"message", "dropped or held back"},
	world.ClientPause:        {"client", "resumed"},
	world.ClientKill:         {"client", "restarted"},
	world.ClientLateRequest:  {"request", "delivered late"},
	world.ClientLostResponse: {"response", "lost"},
}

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
	// generatedNthMax bounds the generated clientFault.Nth. An operation seldom has more requests.
	generatedNthMax = 4
)

// clientFaults generates the faults of single clients for the whole run. They belong to no episode, because they
// leave the nodes alone. If isCertain is false, most runs without leases have none.
func (g *generator) clientFaults(enabled []Variant, isCertain bool) (s Schedule) {
	odds := simulatedClientFaultOdds
	if g.opts.supports(needProcesses) {
		odds = clientFaultOdds
	}
	kinds := xslices.Filter(clientFaultKinds, func(kind world.ClientFaultKind) bool {
		f := clientFault{Kind: kind}
		// A target that can hold its clients at chosen steps has more precise interruptions.
		isRedundant := VariantOf(f) == clientInterruptions.Name && includes(enabled, interruptions.Name)
		return g.allows(f) && !isRedundant
	})
	if len(kinds) == 0 || (!isCertain && g.opts.Lease == 0 && !xrand.OneIn(g.rng, odds)) {
		return nil
	}
	certain := g.rng.IntN(len(kinds))
	for i, kind := range kinds {
		testsLeases := g.opts.Lease > 0 && (kind == world.ClientCut || kind == world.ClientLateRequest)
		if i == certain || testsLeases || xrand.OneIn(g.rng, clientKindOdds) {
			s = append(s, g.clientFaultsOf(kind)...)
		}
	}
	return s
}

// clientFaultsOf generates faults of one kind. Several clients may have one at the same time.
func (g *generator) clientFaultsOf(kind world.ClientFaultKind) (s Schedule) {
	isInterruption := VariantOf(clientFault{Kind: kind}) == clientInterruptions.Name
	lease := cmp.Or(g.opts.Lease, g.election()) // a server may give its sessions a lease
	gap := max(lease, g.end/clientFaultsMax)
	if isInterruption {
		gap = max(latenessMin, g.end/clientFaultsMax)
	}
	if g.opts.Lease == 0 && g.isLongRun() {
		gap = g.end / longRunClientFaults
	}
	for at := min(g.gap(gap), g.end/2).Truncate(time.Millisecond); at < g.end && len(s) < clientFaultsMax; {
		clients := uint64(1)
		if g.opts.Lease > 0 {
			clients = g.between(1, disturbedClientsMax)
		}
		length := g.logUniform(lease/belowLease, lease)
		switch {
		case isInterruption:
			clients = g.between(1, disturbedClientsMax)
			length = g.logUniform(latenessMin, latenessMax)
		case xrand.OneIn(g.rng, 2):
			length = g.logUniform(lease, aboveLease*lease)
		}
		length = min(length, g.end-at)
		for range clients {
			f := clientFault{Kind: kind, Client: g.ordinal()}
			if g.opts.Lease > 0 {
				f.Holder = !isInterruption
				if xrand.OneIn(g.rng, bystanderOdds) {
					f.Holder = !f.Holder
				}
			}
			if isInterruption {
				f.Nth = 1 + g.rng.Uint64N(generatedNthMax)
			}
			s = append(s, Entry{At: at, For: length, Fault: f})
		}
		at += length + g.gap(gap)
	}
	return s
}
