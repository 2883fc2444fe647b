package catalog

import (
	"fmt"

	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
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

var needClientFaults = fault.Requires[target.ClientFaults]("faults of single clients")

// clientSelector is the part of a form that selects a client.
const clientSelector = "{Holder:client|holder}({Client})"

// clientVariant returns the variant of a family whose forms affect one client.
func clientVariant(name, about string, forms ...fault.Form) fault.Variant {
	return fault.Variant{
		Name:      name,
		About:     about,
		StoresMin: 1,
		Lasts:     true,
		Traits:    fault.HitsClients,
		Needs:     []fault.Requirement{needClientFaults},
		Forms:     forms,
	}
}

// The variants for clients.
var (
	clientPartitions = clientVariant("partition/client", "one client is cut off", fault.Form{
		Text:      "partition " + clientSelector,
		Prototype: ClientFault{Kind: world.ClientCut},
		About: "cuts one client off from all nodes. CLIENT is an index into the clients or, with `holder`, " +
			"into those that hold a lock or a leadership",
		Step: "cuts {Client} off from all nodes",
	})
	clientPauses = clientVariant("pause/client", "one client is paused", fault.Form{
		Text:      "pause " + clientSelector,
		Prototype: ClientFault{Kind: world.ClientPause},
		About:     "pauses one client while its clock keeps running",
		Step:      "pauses {Client}, while time continues",
	})
	clientKills = clientVariant("kill/client", "one client is killed", fault.Form{
		Text:      "kill " + clientSelector,
		Prototype: ClientFault{Kind: world.ClientKill},
		About: "kills the process of a client program, and restarts it when the fault ends. Any other client " +
			"loses its connections, and cannot make a request until then",
		Step: "kills {Client}, and restarts it when the fault ends",
	})
	ClientInterruptions = clientVariant("net/client", "the requests of one client are late, or its responses are lost",
		fault.Form{
			Text:      fmt.Sprintf("interrupt %s late-request({Nth:1..%d})", clientSelector, nthMax),
			Prototype: ClientFault{Kind: world.ClientLateRequest},
			About: "holds back the client's next request to each node, or a later one, until the fault ends. " +
				"The client may give up meanwhile, and continue on another connection",
			Step: "delays request {Nth} from {Client} to each node until the fault ends",
		},
		fault.Form{
			Text:      fmt.Sprintf("interrupt %s lose-response({Nth:1..%d})", clientSelector, nthMax),
			Prototype: ClientFault{Kind: world.ClientLostResponse},
			About:     "loses the next response of each node to the client, or a later one, and resets its connection",
			Step:      "loses response {Nth} of each node to {Client}, and resets its connection",
		},
	)
)

// nthMax bounds ClientFault.Nth.
const nthMax = 100

// ClientFault disturbs a single client.
type ClientFault struct {
	Kind world.ClientFaultKind
	// Client is an index into the clients.
	Client uint64
	// Holder restricts these to the clients that hold a lock. The fault is skipped if there is none.
	Holder bool
	// Nth is that of world.ClientFault.
	Nth uint64
}

// Inject injects the fault. Its heal has the evidence.
func (f ClientFault) Inject(s *fault.Scope) (fault.Evidence, error) {
	roster, ok := target.As[target.Clients](s.Target)
	if !ok || roster.ClientCount() == 0 {
		s.Skipf("no recorded client is running")
	}
	client := int(f.Client % uint64(roster.ClientCount()))
	var evidence fault.Evidence
	if f.Holder {
		holders := roster.Holders()
		if len(holders) == 0 {
			s.Skipf("no client holds a lock")
		}
		client = xslices.Nth(holders, f.Client)
		evidence = fault.WithoutEffect("c%d held a lock", client)
	}
	s.Note("Client", fmt.Sprintf("c%d", client))
	sub := fault.Subject{Kind: world.ClientImpaired, Client: client, Halts: f.Kind == world.ClientPause, Aspect: f.Kind}
	if fault.VariantOf(f) == ClientInterruptions.Name && s.IsAffected(sub) {
		s.Skipf("c%d already has such an interruption", client) // the target counts for only one
	}
	clients := s.Capability[target.ClientFaults]()
	disturb := func() error { return clients.DisturbClient(client, world.ClientFault{Kind: f.Kind, Nth: f.Nth}) }
	heal := func(isLast bool) fault.Evidence {
		if !isLast {
			return fault.WithEffect("another fault continues this one, and has the evidence of both")
		}
		s.Count(clientUnits[f.Kind], clients.HealClient(client, f.Kind))
		return fault.Evidence{}
	}
	return evidence, s.ShareSwitch(sub, disturb, heal)
}

// clientUnits holds the evidence of each kind.
var clientUnits = map[world.ClientFaultKind]fault.Unit{
	world.ClientCut:          {Noun: "message", Verb: "dropped or held back"},
	world.ClientPause:        {Noun: "client", Verb: "resumed"},
	world.ClientKill:         {Noun: "client", Verb: "restarted"},
	world.ClientLateRequest:  {Noun: "request", Verb: "delivered late"},
	world.ClientLostResponse: {Noun: "response", Verb: "lost"},
}
