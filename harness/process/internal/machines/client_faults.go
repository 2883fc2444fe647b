package machines

import (
	"sync"

	"ordeal/harness/internal/network"
	"ordeal/harness/process/internal/live"
	"ordeal/world"
)

// clientFaults implements target.ClientFaults.
type clientFaults struct {
	cluster *Cluster

	// mu guards clients.
	mu sync.Mutex
	// clients is indexed by live.Client.Index.
	clients []*live.Client
}

// client returns the state of a client. Those of all workloads with the same index share it.
func (s *clientFaults) client(i int) *live.Client {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.clients) <= i {
		site := world.NodeID(network.Client(len(s.clients)))
		s.clients = append(s.clients, &live.Client{Index: len(s.clients), Attach: func() { s.cluster.links.attach(site) }})
	}
	return s.clients[i]
}

// DisturbClient implements target.ClientFaults.
func (s *clientFaults) DisturbClient(i int, f world.ClientFault) error {
	s.client(i).Disturb(f)
	return s.cluster.links.disturbClient(world.NodeID(network.Client(i)), f)
}

// HealClient implements target.ClientFaults.
func (s *clientFaults) HealClient(i int, kind world.ClientFaultKind) (affected uint64) {
	return s.client(i).Heal(kind) + s.cluster.links.healClient(world.NodeID(network.Client(i)), kind)
}

// end releases the clients and the connections that faults still hold at the end of the run.
func (s *clientFaults) end() {
	for _, c := range s.clients {
		c.Heal(world.ClientPause)
		c.Disturb(world.ClientFault{Kind: world.ClientKill})
	}
}
