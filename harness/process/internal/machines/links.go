package machines

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ordeal/harness/internal/network"
	"ordeal/nemesis"
	"ordeal/world"
)

// links implements the nemesis capabilities for links. Different faults may cut, degrade and delay
// a link at the same time; links combines them into one world.Link for the network.
//
// Only DegradeLinks can return the network's errors. If another change fails, its fault is left
// without evidence.
type links struct {
	net network.Network
	// nodes includes the node that stands for all clients.
	nodes []nemesis.Node

	// mu guards the fields below, and is held during calls of net.Set.
	mu sync.Mutex
	// cut is the set of links that partitions have cut.
	cut map[directedLink]bool
	// latency holds the delays that Delay has added.
	latency map[directedLink]time.Duration
	// lateSince is the network's Late count before the first of these delays.
	lateSince uint64
	// degraded is ordered oldest first. The newest fault on either end of a link applies.
	degraded []degradation
	// sites lists the clients whose processes have links of their own. They also have the faults of the node
	// that stands for all clients.
	sites []world.NodeID
	// clientFaults holds the faults of single clients, oldest first.
	clientFaults []siteFault
	// applied is the state that the network has.
	applied map[directedLink]world.Link
}

// directedLink is one direction between two nodes. The other direction has its own faults.
type directedLink struct{ from, to world.NodeID }

// degradation is a fault that one family has injected into all links of a node.
type degradation struct {
	// family is the name of the fault's family. A family has at most one degradation per node.
	family string
	node   world.NodeID
	fault  world.LinkFault
	// since holds the network's counts when the fault began.
	since world.LinkEffects
}

// siteFault is the fault of one client.
type siteFault struct {
	world.ClientFault
	site world.NodeID
	// since holds the network's counts when the fault began.
	since world.LinkEffects
}

func newLinks(net network.Network, nodes []nemesis.Node) *links {
	return &links{
		net:     net,
		nodes:   nodes,
		cut:     map[directedLink]bool{},
		latency: map[directedLink]time.Duration{},
		applied: map[directedLink]world.Link{},
	}
}

// change calls edit with s.mu held, and passes each link that has changed to the network.
func (s *links) change(edit func()) (errs error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	edit()
	apply := func(l directedLink, link world.Link) {
		if l.from == l.to || link == s.applied[l] {
			return
		}
		s.applied[l] = link
		if err := s.net.Set(int(l.from), int(l.to), link); err != nil {
			errs = errors.Join(errs, fmt.Errorf("set link from node %d to %d: %w", l.from, l.to, err))
		}
	}
	for _, from := range s.nodes {
		for _, to := range s.nodes {
			l := directedLink{from: from.ID, to: to.ID}
			apply(l, s.combined(l))
		}
	}
	for _, site := range s.sites {
		for _, n := range s.nodes {
			if n.ID != clientsNode {
				requests, responses := s.linksOf(site, n.ID)
				apply(directedLink{from: site, to: n.ID}, requests)
				apply(directedLink{from: n.ID, to: site}, responses)
			}
		}
	}
	return errs
}

// linksOf returns both links between a client's processes and a node. s.mu must be held.
func (s *links) linksOf(site, n world.NodeID) (requests, responses world.Link) {
	requests = s.combined(directedLink{from: clientsNode, to: n})
	responses = s.combined(directedLink{from: n, to: clientsNode})
	for _, f := range s.clientFaults {
		switch {
		case f.site != site:
		case f.Kind == world.ClientCut:
			requests.Cut, responses.Cut = true, true
		case f.Kind == world.ClientLateRequest:
			requests.Interruption = world.Interruption{Segment: f.Nth}
		case f.Kind == world.ClientLostResponse:
			responses.Interruption = world.Interruption{Segment: f.Nth, Reset: true}
		}
	}
	return requests, responses
}

// attach gives the links of a client's processes their faults, from now on.
func (s *links) attach(site world.NodeID) {
	_ = s.change(func() {
		if site != clientsNode && !slices.Contains(s.sites, site) {
			s.sites = append(s.sites, site)
		}
	})
}

// disturbClient applies a fault to the links of a client's processes, including those that start later.
func (s *links) disturbClient(site world.NodeID, f world.ClientFault) error {
	return s.change(func() {
		s.clientFaults = append(s.clientFaults, siteFault{ClientFault: f, site: site, since: s.net.Effects()})
	})
}

// healClients ends the faults of a kind on these links, and returns their effects since the oldest began. They
// may include those of other faults, because the network counts all together.
func (s *links) healClients(kind world.ClientFaultKind) (affected uint64) {
	ends := func(f siteFault) bool { return f.Kind == kind }
	_ = s.change(func() {
		i := slices.IndexFunc(s.clientFaults, func(f siteFault) bool { return ends(f) && slices.Contains(s.sites, f.site) })
		switch {
		case i < 0:
		case kind == world.ClientCut:
			affected = s.net.Effects().Cut - s.clientFaults[i].since.Cut
		case kind == world.ClientLateRequest, kind == world.ClientLostResponse:
			affected = s.net.Effects().Interrupted - s.clientFaults[i].since.Interrupted
		}
		s.clientFaults = slices.DeleteFunc(s.clientFaults, ends)
	})
	return affected
}

// combined returns the effect of all faults on a link. s.mu must be held.
func (s *links) combined(l directedLink) world.Link {
	link := world.Link{Cut: s.cut[l], Latency: s.latency[l]}
	for _, d := range s.degraded {
		if d.node == l.from || d.node == l.to {
			link.LinkFault = d.fault
		}
	}
	link.Replay = 0 // unsupported: it must not make a link count as faulty
	return link
}

// Cut implements nemesis.Links.
func (s *links) Cut(from, to world.NodeID) {
	_ = s.change(func() { s.cut[directedLink{from: from, to: to}] = true })
}

// Uncut implements nemesis.Links.
func (s *links) Uncut(from, to world.NodeID) {
	_ = s.change(func() { delete(s.cut, directedLink{from: from, to: to}) })
}

// HealNetwork implements nemesis.Links.
func (s *links) HealNetwork() {
	_ = s.change(func() { clear(s.cut) })
}

// MessagesCut implements nemesis.Links. It counts packets, or segments of a stream.
func (s *links) MessagesCut() uint64 { return s.net.Effects().Cut }

// DegradeLinks implements nemesis.LinkQuality.
func (s *links) DegradeLinks(family string, n world.NodeID, f world.LinkFault) error {
	return s.change(func() {
		replaced := func(d degradation) bool { return d.family == family && d.node == n }
		s.degraded = slices.DeleteFunc(s.degraded, replaced)
		s.degraded = append(s.degraded, degradation{family: family, node: n, fault: f, since: s.net.Effects()})
	})
}

// RestoreLinks implements nemesis.LinkQuality. It returns the effects since the family's oldest
// fault began. They include those of other families, because the network counts all together.
func (s *links) RestoreLinks(family string) world.LinkEffects {
	var since, now world.LinkEffects
	ends := func(d degradation) bool { return d.family == family }
	_ = s.change(func() {
		if i := slices.IndexFunc(s.degraded, ends); i >= 0 {
			since = s.degraded[i].since
			now = s.net.Effects()
		}
		s.degraded = slices.DeleteFunc(s.degraded, ends)
	})
	return world.LinkEffects{
		Lost:       now.Lost - since.Lost,
		Duplicated: now.Duplicated - since.Duplicated,
		Reordered:  now.Reordered - since.Reordered,
		Delayed:    now.Delayed - since.Delayed,
	}
}

// Delay implements nemesis.Latencies.
func (s *links) Delay(from, to world.NodeID, late time.Duration) {
	_ = s.change(func() {
		if len(s.latency) == 0 {
			s.lateSince = s.net.Effects().Late
		}
		s.latency[directedLink{from: from, to: to}] = late
	})
}

// EndDelays implements nemesis.Latencies. It returns the network's Late count since the first
// delay, or 0 if there was none.
func (s *links) EndDelays() (late uint64) {
	_ = s.change(func() {
		if len(s.latency) > 0 {
			late = s.net.Effects().Late - s.lateSince
		}
		clear(s.latency)
	})
	return late
}

// isCut reports whether a partition has cut a link.
func (s *links) isCut(from, to world.NodeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cut[directedLink{from: from, to: to}]
}
