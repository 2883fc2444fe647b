package machines

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers/internal/network"
	"ordeal/world"
)

// links implements the nemesis capabilities for links. Different faults may cut, degrade and delay
// a link at the same time; links combines them into one world.Link for the network.
//
// Only DegradeLinks and slowDown can return the network's errors. If another change fails, its fault is left
// without evidence.
type links struct {
	net network.Network
	// nodes includes the node that stands for all clients.
	nodes []target.Node

	// mu guards the fields below, and is held during calls of net.Set.
	mu sync.Mutex
	// cut is the set of links that partitions have cut.
	cut map[directedLink]bool
	// latency holds the delays that Delay has added.
	latency map[directedLink]time.Duration
	// slowness holds the limit of the delays of the packets that each node sends to other nodes.
	slowness map[world.NodeID]time.Duration
	// holds holds the arguments of HoldConnection.
	holds map[directedLink]world.Interruption
	// degraded is ordered oldest first. The faults on both ends of a link combine.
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

// degradation is a fault that one owner has injected into all links of a node.
type degradation struct {
	// owner has at most one degradation per node.
	owner string
	node  world.NodeID
	fault world.LinkFault
	// since holds the counts of the affected links when the fault began.
	since world.LinkEffects
}

// siteFault is the fault of one client.
type siteFault struct {
	world.ClientFault
	site world.NodeID
	// since holds the counts of the affected links when the fault began.
	since world.LinkEffects
}

func newLinks(net network.Network, nodes []target.Node) *links {
	return &links{
		net:      net,
		nodes:    nodes,
		cut:      map[directedLink]bool{},
		latency:  map[directedLink]time.Duration{},
		slowness: map[world.NodeID]time.Duration{},
		holds:    map[directedLink]world.Interruption{},
		applied:  map[directedLink]world.Link{},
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
		s.clientFaults = append(s.clientFaults, siteFault{ClientFault: f, site: site, since: s.effectsAround(site)})
	})
}

// healClient ends the fault of a kind on these links, and returns the number of its effects.
func (s *links) healClient(site world.NodeID, kind world.ClientFaultKind) (affected uint64) {
	_ = s.change(func() {
		f := xslices.Find(s.clientFaults, func(f siteFault) bool { return f.site == site && f.Kind == kind })
		switch kind {
		case world.ClientCut:
			affected = s.effectsAround(site).Cut - f.since.Cut
		case world.ClientLateRequest, world.ClientLostResponse:
			affected = s.effectsAround(site).Interrupted - f.since.Interrupted
		}
		s.clientFaults = xslices.Without(s.clientFaults, f)
	})
	return affected
}

// effects returns the counts of a link so far. The links of all clients include those of their
// processes. s.mu must be held.
func (s *links) effects(from, to world.NodeID) world.LinkEffects {
	sum := s.net.Effects(int(from), int(to))
	for _, site := range s.sites {
		switch clientsNode {
		case from:
			sum.Add(s.net.Effects(int(site), int(to)))
		case to:
			sum.Add(s.net.Effects(int(from), int(site)))
		}
	}
	return sum
}

// effectsAround returns the counts of the links from and to a node, except for those that it shares
// with the excluded nodes. s.mu must be held.
func (s *links) effectsAround(n world.NodeID, excluded ...world.NodeID) (sum world.LinkEffects) {
	if n > clientsNode && !slices.Contains(s.sites, n) {
		return sum // the client has had no process
	}
	for _, peer := range s.nodes {
		if peer.ID != n && !slices.Contains(excluded, peer.ID) {
			sum.Add(s.effects(n, peer.ID))
			sum.Add(s.effects(peer.ID, n))
		}
	}
	return sum
}

// combined returns the effect of all faults on a link. s.mu must be held.
func (s *links) combined(l directedLink) world.Link {
	link := world.Link{Cut: s.cut[l], Latency: s.latency[l], Interruption: s.holds[l]}
	if l.to != clientsNode {
		link.Slowness = s.slowness[l.from]
	}
	for _, d := range s.degraded {
		if d.node == l.from || d.node == l.to {
			link.LinkFault = link.With(d.fault)
		}
	}
	link.Replay = 0 // unsupported: it must not make a link count as faulty
	return link
}

// Cut implements target.Links.
func (s *links) Cut(from, to world.NodeID) {
	_ = s.change(func() { s.cut[directedLink{from: from, to: to}] = true })
}

// Uncut implements target.Links.
func (s *links) Uncut(from, to world.NodeID) {
	_ = s.change(func() { delete(s.cut, directedLink{from: from, to: to}) })
}

// MessagesCut implements target.Links. It counts packets, or segments of a stream.
func (s *links) MessagesCut(from, to world.NodeID) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.effects(from, to).Cut
}

// DegradeLinks implements target.Links.
func (s *links) DegradeLinks(owner string, n world.NodeID, f world.LinkFault) error {
	return s.change(func() {
		var earlier []world.NodeID
		for i, d := range s.degraded {
			if d.owner == owner && d.node == n {
				s.degraded[i].fault = f
				return
			}
			if d.owner == owner {
				earlier = append(earlier, d.node)
			}
		}
		since := s.effectsAround(n, earlier...) // each link counts once
		s.degraded = append(s.degraded, degradation{owner: owner, node: n, fault: f, since: since})
	})
}

// RestoreLinks implements target.Links. It returns the effects on the owner's links, including
// those of other faults of the same links.
func (s *links) RestoreLinks(owner string) world.LinkEffects {
	var since, now world.LinkEffects
	ends := func(d degradation) bool { return d.owner == owner }
	_ = s.change(func() {
		var earlier []world.NodeID
		for _, d := range xslices.Filter(s.degraded, ends) {
			since.Add(d.since)
			now.Add(s.effectsAround(d.node, earlier...))
			earlier = append(earlier, d.node)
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

// Delay implements target.Latencies.
func (s *links) Delay(from, to world.NodeID, late time.Duration) {
	_ = s.change(func() { s.latency[directedLink{from: from, to: to}] = late })
}

// MessagesDelayed implements target.Latencies.
func (s *links) MessagesDelayed(from, to world.NodeID) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.effects(from, to).Late
}

// slowDown sets the slowness of the links from a node to the other nodes.
func (s *links) slowDown(n world.NodeID, limit time.Duration) error {
	return s.change(func() { s.slowness[n] = limit })
}

// HoldConnection implements target.ConnectionHolds.
func (s *links) HoldConnection(from, to world.NodeID, i world.Interruption) (release func() (world.Ports, bool)) {
	l := directedLink{from: from, to: to}
	var isTaken bool
	var before world.LinkEffects
	_ = s.change(func() {
		if _, isTaken = s.holds[l]; !isTaken {
			before = s.effects(from, to)
			s.holds[l] = i
		}
	})
	if isTaken {
		return nil
	}
	return func() (world.Ports, bool) {
		var after world.LinkEffects
		_ = s.change(func() {
			after = s.effects(from, to)
			delete(s.holds, l)
		})
		return after.LastInterrupted, after.Interrupted > before.Interrupted
	}
}

// isCut reports whether a partition has cut a link.
func (s *links) isCut(from, to world.NodeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cut[directedLink{from: from, to: to}]
}
